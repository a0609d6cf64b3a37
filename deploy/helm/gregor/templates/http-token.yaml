{{- /* Nodes read the token at their startup, so an upgrade keeps it. Tools that render without lookup need http.tokenSecretName. */ -}}
{{- $name := include "gregor.tokenSecret" . -}}
{{- if and $name (not (.Values.http | default dict).tokenSecretName) -}}
{{- $token := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "token" "" -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
data:
  token: {{ $token | default (randAlphaNum 40 | b64enc) | quote }}
{{- end }}
