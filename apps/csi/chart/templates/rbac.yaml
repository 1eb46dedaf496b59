# Only the controller's sidecars use the API. They can read neither Secrets nor pods.
apiVersion: v1
kind: ServiceAccount
metadata: {name: sheepdog-controller}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sheepdog-controller}
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list, watch, patch]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments/status], verbs: [patch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots], verbs: [get, list, watch, update]}
  {{- range $kind := list "snapshot" "groupsnapshot" }}
  - {apiGroups: [{{ $kind }}.storage.k8s.io], resources: [volume{{ $kind }}classes], verbs: [get, list, watch]}
  - {apiGroups: [{{ $kind }}.storage.k8s.io], resources: [volume{{ $kind }}contents], verbs: [get, list, watch, update, patch]}
  - {apiGroups: [{{ $kind }}.storage.k8s.io], resources: [volume{{ $kind }}contents/status], verbs: [update, patch]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sheepdog-controller}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
{{- range $role := list "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $role }}Binding
metadata: {name: sheepdog-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $role }}, name: sheepdog-controller}
subjects:
  - {kind: ServiceAccount, name: sheepdog-controller, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
