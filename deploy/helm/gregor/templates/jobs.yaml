{{- $name := include "gregor.name" . }}{{ $replicas := int .Values.replicas | toString -}}
{{- $jobs := dict -}}
{{- if or .Values.checkBeforeUpgrade (not (hasKey .Values "checkBeforeUpgrade")) -}}
{{- $_ := set $jobs "check" (dict "hook" "pre-upgrade" "args" (list "check" $replicas)) -}}
{{- end -}}
{{- if .Values.apply -}}
{{- $_ := set $jobs "apply" (dict "hook" "post-install,post-upgrade" "args" (list "apply" $replicas "/etc/gregor/apply/apply.yaml")) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-apply
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
data: {{- dict "apply.yaml" .Values.apply | toYaml | nindent 2 }}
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
  template:
    metadata:
      labels:
        # The Services and the disruption budget must not select this pod.
        app.kubernetes.io/name: {{ $.Chart.Name }}-{{ $kind }}
        app.kubernetes.io/instance: {{ $.Release.Name | quote }}
        {{- with $.Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations: {{- include "gregor.podAnnotations" $ | nindent 8 }}
    spec:
      {{- include "gregor.podSettings" $ | nindent 6 }}
      restartPolicy: Never
      {{- with ($.Values.affinity | default dict).nodeAffinity }}
      affinity: {{- dict "nodeAffinity" . | toYaml | nindent 8 }}
      {{- end }}
      containers:
        - name: gregor
          {{- include "gregor.containerSettings" $ | nindent 10 }}
          args: {{ toJson $job.args }}
          env:
            {{- if $.Values.rack.podLabel }}
            - {name: RACK, value: any}
            {{- end }}
            {{- include "gregor.env" (list $ (printf "%s.%s.svc.%s:9092" $name $.Release.Namespace $.Values.clusterDomain)) | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            {{- with ($.Values.resources | default dict).limits }}
            limits: {{- toYaml . | nindent 14 }}
            {{- end }}
          volumeMounts:
            {{- if eq $kind "apply" }}
            - {name: apply, mountPath: /etc/gregor/apply, readOnly: true}
            {{- end }}
            {{- include "gregor.volumeMounts" $ | nindent 12 }}
      volumes:
        - {name: data, emptyDir: {}}
        {{- if eq $kind "apply" }}
        - {name: apply, configMap: {name: {{ $name }}-apply}}
        {{- end }}
        {{- include "gregor.volumes" $ | nindent 8 }}
{{- end }}
