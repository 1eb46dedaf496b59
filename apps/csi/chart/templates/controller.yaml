{{- $labels := include "sheepdog.labels" "controller" }}
{{- $sidecars := dict "provisioner" list "attacher" list "resizer" (list "--handle-volume-inuse-error=false") }}
{{- if include "sheepdog.hasSnapshots" . }}
{{- $gate := printf "--feature-gates=CSIVolumeGroupSnapshot=%t" (include "sheepdog.hasGroups" . | empty | not) }}
{{- $_ := set $sidecars "snapshotter" (list $gate) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: sheepdog-controller, labels: {{ $labels }}}
spec:
  replicas: {{ .Values.controller.replicas }}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      serviceAccountName: sheepdog-controller
      priorityClassName: system-cluster-critical
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.controller.nodeSelector }}
      tolerations: {{ toJson .Values.controller.tolerations }}
      # Volumes can leave a dead node only while a controller runs elsewhere.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ $labels }}}}
      securityContext: {runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: plugin
          image: {{ include "sheepdog.image" . }}
          args:
            - --controller
            {{- include "sheepdog.driverArgs" . | nindent 12 }}
          securityContext: {{ include "sheepdog.unprivileged" . }}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}, {name: keys, mountPath: /keys, readOnly: true}]
        {{- range $name, $args := $sidecars }}
        - name: {{ $name }}
          image: {{ get $.Values.sidecars $name | quote }}
          args: {{ concat (list "--csi-address=/csi/csi.sock" "--leader-election" "--timeout=60s") $args | toJson }}
          securityContext: {{ include "sheepdog.unprivileged" $ }}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}]
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - {{ include "sheepdog.keys" . }}
