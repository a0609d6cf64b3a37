{{/* What the pods of the nodes and of the Jobs have in common. */}}

{{- define "gregor.podAnnotations" -}}
{{- $annotations := .Values.podAnnotations | default dict | deepCopy -}}
{{- range $file, $text := include "gregor.files" . | fromJson -}}
{{- $_ := set $annotations (printf "gregor.config/%s" $file) $text -}}
{{- end -}}
{{- toYaml $annotations -}}
{{- end }}

{{- define "gregor.podSettings" -}}
enableServiceLinks: false
automountServiceAccountToken: false
{{- with .Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key := list "serviceAccountName" "priorityClassName" "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}{{ dict $key . | toYaml | nindent 0 }}{{ end }}
{{- end }}
{{- end }}

{{- define "gregor.containerSettings" -}}
image: {{ include "gregor.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [/bin/bash, /etc/gregor/config/pod.sh]
terminationMessagePolicy: FallbackToLogsOnError
{{- with .Values.securityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The argument is (list ROOT BOOTSTRAP-SERVER). */}}
{{- define "gregor.env" -}}
{{- $root := index . 0 -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: POD_IP
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
- name: HOST_IP
  valueFrom: {fieldRef: {fieldPath: status.hostIP}}
- {name: CHART_NAME, value: {{ include "gregor.name" $root | quote }}}
- {name: CHART_DOMAIN, value: {{ include "gregor.domain" $root | quote }}}
- {name: CHART_LOG_FORMAT, value: {{ $root.Values.log.format }}}
# These two let "kubectl exec POD -- gregor ..." connect as the administrator.
- {name: GREGOR_BROKER, value: {{ index . 1 | quote }}}
- {name: GREGOR_COMMAND_CONFIG, value: /etc/gregor/config/admin.properties}
{{- with $root.Values.extraEnv }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{- define "gregor.volumeMounts" -}}
- {name: data, mountPath: /var/lib/kafka/data}
- {name: config, mountPath: /etc/gregor/config, readOnly: true}
- {name: credentials, mountPath: /run/gregor}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/gregor/tls, readOnly: true}
{{- end }}
{{- if .Values.auth.secretName }}
- {name: users, mountPath: /etc/gregor/users, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{/* All volumes but data. */}}
{{- define "gregor.volumes" -}}
- name: config
  downwardAPI:
    items:
      {{- range $file, $_ := include "gregor.files" . | fromJson }}
      - {path: {{ $file }}, fieldRef: {fieldPath: "metadata.annotations['gregor.config/{{ $file }}']"}}
      {{- end }}
- name: credentials
  emptyDir: {medium: Memory, sizeLimit: 4Mi}
{{- with .Values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
{{- end }}
{{- with .Values.auth.secretName }}
- name: users
  secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
{{- end }}
{{- with .Values.extraVolumes }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}
