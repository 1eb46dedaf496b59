apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: sheepdog.csi}
spec: {attachRequired: true, fsGroupPolicy: File}
{{- range $name, $class := .Values.storageClasses }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote $name }}
  annotations: {storageclass.kubernetes.io/is-default-class: {{ $class.default | default false | quote }}}
provisioner: sheepdog.csi
allowVolumeExpansion: true
reclaimPolicy: {{ $class.reclaimPolicy | default "Delete" }}
{{- with $class.mountOptions }}
mountOptions: {{ toJson . }}
{{- end }}
{{- with $class.parameters }}
parameters:
  {{- range $key, $value := . }}
  {{ quote $key }}: {{ ternary $value (int64 $value) (kindIs "string" $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- if include "sheepdog.hasSnapshots" . }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: sheepdog}
driver: sheepdog.csi
deletionPolicy: Delete
{{- end }}
{{- if include "sheepdog.hasGroups" . }}
---
apiVersion: groupsnapshot.storage.k8s.io/v1
kind: VolumeGroupSnapshotClass
metadata: {name: sheepdog}
driver: sheepdog.csi
deletionPolicy: Delete
{{- end }}
