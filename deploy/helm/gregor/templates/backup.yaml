{{- /* The value can be missing, because helm upgrade --reuse-values does not add the defaults of a newer chart. */ -}}
{{- $backup := .Values.backup | default dict -}}
{{- if $backup.schedule -}}
{{- if not $backup.url }}{{ fail "backup.schedule needs backup.url" }}{{ end -}}
{{- $access := include "gregor.backupAccess" (list . $backup.url false) | fromYaml -}}
{{- $name := printf "%s-backup" (include "gregor.name" . | trunc 45 | trimSuffix "-") }}{{ $keep := list -}}
{{- range $key := list "keep" "keepDaily" "keepWeekly" "keepMonthly" -}}
{{- with get $backup $key | int }}{{ $keep = append $keep (printf "--%s=%d" (kebabcase $key) .) }}{{ end -}}
{{- end -}}
{{- $files := pick (include "gregor.files" . | fromJson) "pod.sh" "admin.properties" | merge (dict "backup.sh" (.Files.Get "files/backup.sh")) -}}
{{- $args := concat (list $backup.url (join " " $keep)) ($backup.args | default list) -}}
{{- $pod := include "gregor.commandPod" (list . "backup" $files $args "Never") | fromYaml -}}
{{- $container := first $pod.spec.containers -}}
{{- $_ := set $container "command" (list "/bin/bash" "/etc/gregor/config/backup.sh") -}}
{{- $_ := set $pod.spec "terminationGracePeriodSeconds" 15 -}}
{{- $_ := set $container "envFrom" $access.envFrom -}}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts $access.volumeMounts) -}}
{{- $_ := set $pod.spec "volumes" (concat $pod.spec.volumes $access.volumes) -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # Only one backup reports a loss, so a retry would hide it. Interruptions and outages have other exit codes.
      podFailurePolicy:
        rules:
          - action: FailJob
            onExitCodes: {operator: In, values: [1]}
            onPodConditions: []  # the schema of Kubernetes 1.27 requires it
      template: {{- toYaml $pod | nindent 8 }}
{{- with $backup.alertAfterHours | int }}
{{- $job := printf "{namespace=%q, cronjob=%q}" $.Release.Namespace $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- merge ($.Values.serviceMonitor.labels | default dict | deepCopy) (include "gregor.labels" $ | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    - name: gregor-backup
      rules:
        - alert: GregorBackupTooOld
          # It also fires if no backup has ever succeeded, and if the metrics are missing.
          expr: >-
            time() - (max(kube_cronjob_status_last_successful_time{{ $job }})
            or max(kube_cronjob_created{{ $job }}) or vector(0)) > {{ . }} * 3600
          for: 15m
          labels: {severity: warning, namespace: {{ quote $.Release.Namespace }}, cronjob: {{ $name }}}
          annotations:
            summary: No backup has been complete for {{ . }} hours.
            description: Read the log of the last Job of the CronJob {{ $name }}, which names what a partial backup lacks. If that has succeeded, check kube-state-metrics.
{{- end }}
{{- end }}
