{{- /*
Pods of earlier versions of the chart read their configuration from this ConfigMap. It stays unchanged while one of them
may still restart, and the upgrade after that deletes it.
*/ -}}
{{- $name := include "gregor.name" . -}}
{{- $map := lookup "v1" "ConfigMap" .Release.Namespace $name -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $mounted := dig "spec" "template" "metadata" "annotations" "gregor.config/pod.sh" "" $set | not -}}
{{- $updating := ne (dig "status" "currentRevision" "" $set) (dig "status" "updateRevision" "" $set) -}}
{{- if and $set (dig "data" "start.sh" "" $map) (or $mounted $updating) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
data: {{- toYaml $map.data | nindent 2 }}
{{- end }}
