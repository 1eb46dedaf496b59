{{- if .Values.sheep.enabled }}
{{- if .Values.keys.certificates }}
{{- fail "sheep.enabled needs a cluster key, because each node would need its own certificate" }}
{{- end }}
{{- range .Values.addresses }}
{{- if not (regexMatch "^([0-9.]+|[0-9a-f]*:[0-9a-f:]*:[0-9a-f]*)$" .) }}
{{- fail "with sheep.enabled, addresses are the INTERNAL-IP values of `kubectl get nodes -o wide`, without ports" }}
{{- end }}
{{- end }}
{{- $labels := include "sheepdog.labels" "sheep" }}
{{- $script := "/usr/share/sheepdog-csi/sheep-pod.sh" }}
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: sheepdog-sheep, labels: {{ $labels }}}
spec:
  selector: {matchLabels: {{ $labels }}}
  # A new pod is ready only when all data is redundant again.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      hostNetwork: true
      priorityClassName: system-node-critical
      automountServiceAccountToken: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: { {{- quote .Values.sheep.nodeLabel }}: "true"}
      tolerations: [{operator: Exists}]
      containers:
        - name: sheep
          image: {{ include "sheepdog.image" . }}
          command: [{{ $script }}, run, --io-flusher]
          args: {{ toJson .Values.sheep.extraArgs }}
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: DRIVES, value: {{ toJson .Values.sheep.drives | quote }}}
            - {name: NODE_ARGS, value: {{ toJson .Values.sheep.nodeArgs | quote }}}
            {{- include "sheepdog.sheepEnv" . | nindent 12 }}
          securityContext: {privileged: true}  # for block devices and io_uring
          resources: {{ toJson .Values.sheep.resources }}
          startupProbe: {tcpSocket: {port: 7000}, periodSeconds: 5, failureThreshold: 720}
          livenessProbe: {exec: {command: [{{ $script }}, alive]}, periodSeconds: 30, timeoutSeconds: 25, failureThreshold: 4}
          readinessProbe: {exec: {command: [{{ $script }}, ready]}, periodSeconds: 10, timeoutSeconds: 25}
          volumeMounts:
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: data, mountPath: /var/lib/sheepdog}
            - {name: devices, mountPath: /dev}
      volumes:
        - {{ include "sheepdog.keys" . }}
        - {name: data, hostPath: {path: {{ quote .Values.sheep.directory }}, type: DirectoryOrCreate}}
        - {name: devices, hostPath: {path: /dev}}
---
# Without this, an update could stop its first node while another is recovering.
apiVersion: batch/v1
kind: Job
metadata:
  name: sheepdog-wait-for-redundancy
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      hostNetwork: true
      automountServiceAccountToken: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      tolerations: {{ toJson .Values.controller.tolerations }}
      containers:
        - name: wait
          image: {{ include "sheepdog.image" . }}
          command: [{{ $script }}, wait, "240"]
          env:
            {{- include "sheepdog.sheepEnv" . | nindent 12 }}
          securityContext: {{ include "sheepdog.unprivileged" . }}
          volumeMounts: [{name: keys, mountPath: /keys, readOnly: true}]
      volumes:
        - {{ include "sheepdog.keys" . }}
{{- end }}
