{{/* What the pods of the nodes and of the commands have in common. */}}

{{/* The argument is (list ROOT FILES), with the files of /etc/gregor/config by name. */}}
{{- define "gregor.podAnnotations" -}}
{{- $annotations := (index . 0).Values.podAnnotations | default dict | deepCopy -}}
{{- $_ := set $annotations "kubectl.kubernetes.io/default-container" "gregor" -}}
{{- range $file, $text := index . 1 -}}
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
- {name: CHART_DOMAIN, value: {{ include "gregor.domain" $root | quote }}}
- {name: CHART_NODE_USERS, value: {{ include "gregor.nodeUsers" $root | quote }}}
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
{{- if include "gregor.tokenSecret" . }}
- {name: http-token, mountPath: /etc/gregor/http, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{/* All volumes but data. The argument is (list ROOT FILES). */}}
{{- define "gregor.volumes" -}}
{{- $values := (index . 0).Values -}}
- name: config
  downwardAPI:
    items:
      {{- range $file, $_ := index . 1 }}
      - {path: {{ $file }}, fieldRef: {fieldPath: "metadata.annotations['gregor.config/{{ $file }}']"}}
      {{- end }}
- name: credentials
  emptyDir: {medium: Memory, sizeLimit: 4Mi}
{{- with $values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
{{- end }}
{{- with $values.auth.secretName }}
- name: users
  secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
{{- end }}
{{- with include "gregor.tokenSecret" (index . 0) }}
{{- /* The Job that checks an upgrade runs before the chart creates its Secret. A node without a token stays closed. */}}
- name: http-token
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
    items: [{key: token, path: token}]
    optional: {{ not ($values.http | default dict).tokenSecretName }}
{{- end }}
{{- with $values.extraVolumes }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{/*
The template of a pod that runs a command of pod.sh instead of a node. The argument is
(list ROOT COMPONENT FILES ARGUMENTS RESTART-POLICY).
*/}}
{{- define "gregor.commandPod" -}}
{{- $root := index . 0 }}{{ $values := $root.Values }}{{ $files := index . 2 -}}
metadata:
  labels:
    {{- include "gregor.commandLabels" . | nindent 4 }}
    {{- with $values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations: {{- include "gregor.podAnnotations" (list $root $files) | nindent 4 }}
spec:
  {{- include "gregor.podSettings" $root | nindent 2 }}
  restartPolicy: {{ index . 4 }}
  terminationGracePeriodSeconds: 2
  {{- with ($values.affinity | default dict).nodeAffinity }}
  affinity: {{- dict "nodeAffinity" . | toYaml | nindent 4 }}
  {{- end }}
  containers:
    - name: gregor
      {{- include "gregor.containerSettings" $root | nindent 6 }}
      args: {{ toJson (index . 3) }}
      env:
        {{- if $values.rack.podLabel }}
        - {name: RACK, value: any}
        {{- end }}
        {{- include "gregor.env" (list $root (printf "%s.%s.svc.%s:%s" (include "gregor.name" $root) $root.Release.Namespace $values.clusterDomain (include "gregor.commandPort" $root))) | nindent 8 }}
      {{- if eq (index . 1) "apply" }}
      readinessProbe:
        exec: {command: [test, -e, /run/gregor/applied]}
        periodSeconds: 5
        timeoutSeconds: 5
      {{- end }}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        {{- with ($values.resources | default dict).limits }}
        limits: {{- toYaml . | nindent 10 }}
        {{- end }}
      volumeMounts: {{- include "gregor.volumeMounts" $root | nindent 8 }}
  volumes:
    - {name: data, emptyDir: {}}
    {{- include "gregor.volumes" (list $root $files) | nindent 4 }}
{{- end }}

{{/* The Services and the disruption budget must not select these labels. The argument is (list ROOT COMPONENT ...). */}}
{{- define "gregor.commandLabels" -}}
app.kubernetes.io/name: {{ (index . 0).Chart.Name }}-{{ index . 1 }}
app.kubernetes.io/instance: {{ (index . 0).Release.Name | quote }}
{{- end }}
