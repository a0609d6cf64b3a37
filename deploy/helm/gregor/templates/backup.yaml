{{- /* The value can be missing, because helm upgrade --reuse-values does not add the defaults of a newer chart. */ -}}
{{- $backup := .Values.backup | default dict -}}
{{- if $backup.schedule -}}
{{- if not $backup.url }}{{ fail "backup.schedule needs backup.url" }}{{ end -}}
{{- if and (not (hasPrefix "s3://" $backup.url)) (not (and $backup.claimName (regexMatch "^/backups/[^.]" $backup.url))) -}}
{{- fail "backup.url must start with s3://, or be a folder below /backups/ together with backup.claimName" -}}
{{- end -}}
{{- $files := pick (include "gregor.files" . | fromJson) "pod.sh" "admin.properties" | merge (dict "backup.sh" (.Files.Get "files/backup.sh")) -}}
{{- $args := concat (list $backup.url (toString (int $backup.keep))) ($backup.args | default list) -}}
{{- $pod := include "gregor.commandPod" (list . "backup" $files $args "Never") | fromYaml -}}
{{- $container := first $pod.spec.containers -}}
{{- $_ := set $container "command" (list "/bin/bash" "/etc/gregor/config/backup.sh") -}}
{{- $_ := set $pod.spec "terminationGracePeriodSeconds" 15 -}}
{{- with $backup.envSecretName }}{{ $_ := set $container "envFrom" (list (dict "secretRef" (dict "name" .))) }}{{ end -}}
{{- with $backup.keySecretName -}}
{{- $_ := set $container "volumeMounts" (append $container.volumeMounts (dict "name" "backup-key" "mountPath" "/etc/gregor/backup" "readOnly" true)) -}}
{{- $secret := dict "secretName" . "defaultMode" 288 "items" (list (dict "key" "key.pem" "path" "key.pem")) -}}
{{- $_ := set $pod.spec "volumes" (append $pod.spec.volumes (dict "name" "backup-key" "secret" $secret)) -}}
{{- end -}}
{{- with $backup.claimName -}}
{{- $_ := set $container "volumeMounts" (append $container.volumeMounts (dict "name" "backups" "mountPath" "/backups")) -}}
{{- $_ := set $pod.spec "volumes" (append $pod.spec.volumes (dict "name" "backups" "persistentVolumeClaim" (dict "claimName" .))) -}}
{{- end -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "gregor.name" . | trunc 45 | trimSuffix "-" }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # Only one backup reports a loss, so a retry would hide it. Interruptions and timeouts have other exit codes.
      podFailurePolicy:
        rules:
          - action: FailJob
            onExitCodes: {operator: In, values: [1]}
            onPodConditions: []  # the schema of Kubernetes 1.27 requires it
      template: {{- toYaml $pod | nindent 8 }}
{{- end }}
