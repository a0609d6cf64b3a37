{{/* The values backup and restore can be missing, because helm upgrade --reuse-values does not add the defaults of a newer chart. */}}

{{/* What a container needs to reach the backups, as YAML. The argument is (list ROOT URL READ-ONLY). */}}
{{- define "gregor.backupAccess" -}}
{{- $backup := (index . 0).Values.backup | default dict }}{{ $url := index . 1 }}{{ $readOnly := index . 2 -}}
{{- if include "gregor.isSecret" (list "url" $url) -}}
{{- fail "the credentials in backup.url or restore.url would be readable in the pods' arguments; use backup.envSecretName" -}}
{{- end -}}
{{- if and (not (regexMatch "^(s3|azure)://" $url)) (not (and $backup.claimName (regexMatch "^/backups/[^.]" $url))) -}}
{{- fail "backup.url and restore.url must start with s3:// or azure://, or be a folder below /backups/ together with backup.claimName" -}}
{{- end -}}
envFrom: [{{ with $backup.envSecretName }}{secretRef: {name: {{ quote . }}}}{{ end }}]
volumeMounts: [
  {{- if $backup.keySecretName }}{name: backup-key, mountPath: /etc/gregor/backup, readOnly: true},{{ end }}
  {{- if $backup.claimName }}{name: backups, mountPath: /backups, readOnly: {{ $readOnly }}}{{ end }}]
volumes: [
  {{- with $backup.keySecretName }}{name: backup-key, secret: {secretName: {{ quote . }}, defaultMode: 288, items: [{key: key.pem, path: key.pem}]}},{{ end }}
  {{- with $backup.claimName }}{name: backups, persistentVolumeClaim: {claimName: {{ quote . }}, readOnly: {{ $readOnly }}}}{{ end }}]
{{- end }}

{{/* The init container that restores a node, and its volumes, as YAML. It is empty without restore.backup. */}}
{{- define "gregor.restore" -}}
{{- $restore := .Values.restore | default dict -}}
{{- if $restore.backup -}}
{{- $url := $restore.url | default (.Values.backup | default dict).url | required "restore.backup needs backup.url or restore.url" -}}
{{- $access := include "gregor.backupAccess" (list . $url true) | fromYaml -}}
volumes: {{ toJson $access.volumes }}
container:
  name: restore
  {{- omit (include "gregor.containerSettings" . | fromYaml) "command" | toYaml | nindent 2 }}
  command: [/bin/bash, /etc/gregor/config/restore.sh]
  args:
    - {{ quote $url }}
    - --cluster-id={{ include "gregor.clusterId" . }}
    {{- if ne $restore.backup "latest" }}
    - {{ printf "--backup=%s" $restore.backup | quote }}
    {{- end }}
    {{- if not (has "--allow-expiry" ($restore.args | default list)) }}
    - --keep-all
    {{- end }}
    {{- with $restore.args }}{{ toYaml . | nindent 4 }}{{ end }}
  env:
    - name: CHART_NODES
      valueFrom: {configMapKeyRef: {name: {{ include "gregor.name" . }}-restore, key: nodes, optional: true}}
    {{- include "gregor.env" (list . "") | nindent 4 }}
  envFrom: {{ toJson $access.envFrom }}
  resources: {{ .Values.resources | default dict | toJson }}
  volumeMounts: {{ concat (include "gregor.volumeMounts" . | fromYamlArray) $access.volumeMounts | toJson }}
{{- end -}}
{{- end }}
