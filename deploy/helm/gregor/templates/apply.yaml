{{- /*
This is a Deployment, so that at most one pod applies a file at any time. Helm leaves the Jobs of failed revisions running,
and they would overwrite a newer file. A hook that fails after an upgrade would mark a running revision as failed, which the
next --reuse-values then reverts. The pod does not depend on the nodes' number or configuration.
*/ -}}
{{- if .Values.apply -}}
{{- $files := pick (include "gregor.files" . | fromJson) "pod.sh" "admin.properties" | merge (dict "apply.yaml" .Values.apply) -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "gregor.name" . }}-apply
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "gregor.commandLabels" (list . "apply") | nindent 6 }}
  template: {{- include "gregor.commandPod" (list . "apply" $files (list "apply") "Always") | nindent 4 }}
{{- end }}
