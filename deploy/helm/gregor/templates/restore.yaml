{{- if (.Values.restore | default dict).backup -}}
# The pod template does not have the nodes, so that adding one restarts no other.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "gregor.name" . }}-restore
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
data:
  nodes: {{ until (int .Values.replicas) | join "," | quote }}
{{- end }}
