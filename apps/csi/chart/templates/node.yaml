{{- $labels := include "sheepdog.labels" "node" }}
{{- $kubelet := clean .Values.node.kubeletDirectory }}
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: sheepdog-node, labels: {{ $labels }}}
spec:
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      # The connections and supervisors of devices must outlive this pod.
      hostNetwork: true
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      # In a graceful shutdown, the kubelet then stops the plugin after the pods that need it.
      priorityClassName: system-node-critical
      automountServiceAccountToken: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") .Values.node.nodeSelector | toJson }}
      tolerations: [{operator: Exists}]
      containers:
        - name: plugin
          image: {{ include "sheepdog.image" . }}
          args:
            - --node-name=$(NODE_NAME)
            {{- include "sheepdog.driverArgs" . | nindent 12 }}
          env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          securityContext: {privileged: true}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: kubelet, mountPath: {{ quote $kubelet }}, mountPropagation: Bidirectional}
            - {name: mappings, mountPath: /run/sheepdog-map}
            - {name: devices, mountPath: /dev}
            - {name: modules, mountPath: /lib/modules, readOnly: true}
        - name: registrar
          image: {{ quote .Values.sidecars.registrar }}
          args:
            - --csi-address=/csi/csi.sock
            - {{ printf "--kubelet-registration-path=%s/plugins/sheepdog.csi/csi.sock" $kubelet | quote }}
            - --timeout=30s
          securityContext: {{ include "sheepdog.unprivileged" . }}
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}, {name: registration, mountPath: /registration}]
      volumes:
        - {{ include "sheepdog.keys" . }}
        - {name: socket, hostPath: {path: {{ print $kubelet "/plugins/sheepdog.csi" | quote }}, type: DirectoryOrCreate}}
        - {name: registration, hostPath: {path: {{ print $kubelet "/plugins_registry" | quote }}, type: Directory}}
        - {name: kubelet, hostPath: {path: {{ quote $kubelet }}, type: Directory}}
        - {name: mappings, hostPath: {path: /run/sheepdog-map, type: DirectoryOrCreate}}
        - {name: devices, hostPath: {path: /dev}}
        - {name: modules, hostPath: {path: /lib/modules}}
