{{- define "sheepdog.image" -}}
{{ required "set image to where you have pushed the result of scripts/image.sh" .Values.image | quote }}
{{- end }}

{{- define "sheepdog.addresses" -}}
{{ join "," .Values.addresses | required "set addresses to the nodes of the Sheepdog cluster" | quote }}
{{- end }}

{{- define "sheepdog.labels" -}}
{app.kubernetes.io/name: sheepdog, app.kubernetes.io/component: {{ . }}}
{{- end }}

{{- define "sheepdog.driverArgs" -}}
- --endpoint=unix:///csi/csi.sock
- --address
- {{ include "sheepdog.addresses" . }}
{{- if .Values.keys.secret }}
- {{ ternary "--tls-certificates=/keys" "--cluster-key=/keys/cluster.key" .Values.keys.certificates }}
{{- end }}
{{- end }}

{{- define "sheepdog.keys" -}}
{{- if .Values.keys.secret -}}
{name: keys, secret: {secretName: {{ quote .Values.keys.secret }}, defaultMode: 0440}}
{{- else -}}
{name: keys, emptyDir: {}}
{{- end }}
{{- end }}

{{- define "sheepdog.sheepEnv" -}}
- {name: ADDRESSES, value: {{ include "sheepdog.addresses" . }}}
{{- if .Values.keys.secret }}
- {name: SHEEPDOG_CLUSTER_KEY, value: /keys/cluster.key}
{{- end }}
{{- end }}

{{- define "sheepdog.unprivileged" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* These are empty unless the cluster has the custom resources. */}}
{{- define "sheepdog.hasSnapshots" }}{{ if .Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1" }}yes{{ end }}{{ end }}
{{- define "sheepdog.hasGroups" }}{{ if .Capabilities.APIVersions.Has "groupsnapshot.storage.k8s.io/v1" }}yes{{ end }}{{ end }}
