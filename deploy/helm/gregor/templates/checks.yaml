{{- if or .Values.checkBeforeUpgrade (not (hasKey .Values "checkBeforeUpgrade")) -}}
{{- $name := include "gregor.name" . }}{{ $replicas := int .Values.replicas }}{{ $files := include "gregor.files" . | fromJson -}}
{{- $nodes := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}{{ $running := dig "spec" "replicas" 0 $nodes | int -}}
{{- $jobs := dict "check" (dict "hook" "pre-upgrade,pre-rollback" "files" $files "args" (list "check" (toString $replicas) (toString $running) $name)) -}}

{{- /* The running cluster judges a new file, unless the upgrade changes the cluster in a way that the file may need. */ -}}
{{- if .Values.apply -}}
{{- $applier := lookup "apps/v1" "Deployment" .Release.Namespace (printf "%s-apply" $name) -}}
{{- $newFile := ne (dig "spec" "template" "metadata" "annotations" "gregor.config/apply.yaml" "" $applier) .Values.apply -}}
{{- $sameConfig := eq (dig "spec" "template" "metadata" "annotations" "gregor.config/node-0.properties" "" $nodes) (get $files "node-0.properties") -}}
{{- if and $newFile $sameConfig (ge $running $replicas) -}}
{{- $own := pick $files "pod.sh" "admin.properties" | merge (dict "apply.yaml" .Values.apply) -}}
{{- $_ := set $jobs "check-file" (dict "hook" "pre-upgrade" "files" $own "args" (list "check_file")) -}}
{{- end -}}
{{- end -}}

{{- range $kind, $job := $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $kind }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "gregor.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $job.hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # A pod whose image or Secret is missing never starts. This is less than Helm's default timeout.
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 86400
  template: {{- include "gregor.commandPod" (list $ $kind $job.files $job.args "Never") | nindent 4 }}
{{- end }}
{{- end }}
