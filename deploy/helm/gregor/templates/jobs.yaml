{{- $name := include "gregor.name" . }}{{ $replicas := int .Values.replicas | toString }}{{ $file := "/etc/gregor/apply/apply.yaml" -}}
{{- $jobs := dict -}}
{{- $checks := or .Values.checkBeforeUpgrade (not (hasKey .Values "checkBeforeUpgrade")) -}}
{{- if $checks -}}
{{- $_ := set $jobs (printf "%s-check" $name) (dict "component" "check" "hook" "pre-upgrade,pre-rollback" "args" (list "check" $replicas)) -}}
{{- end -}}

{{- if .Values.apply -}}
{{- /*
This Job is not a hook. If a hook fails after the upgrade, Helm marks the revision as failed although it runs, and the next
--reuse-values reverts it. A Job cannot change, so its name does.
*/ -}}
{{- $id := list .Values .Chart (.Files.Get "files/pod.sh") | toJson | sha256sum | trunc 8 -}}
{{- $_ := set $jobs (printf "%s-apply-%s" $name $id) (dict "component" "apply" "hasFile" true "args" (list "apply" $replicas $file)) -}}

{{- /* The running cluster judges a new file, unless the upgrade adds brokers that the file may need. */ -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $isNew := ne (dig "metadata" "annotations" "gregor.config/apply-checksum" "" $running) (sha256sum .Values.apply) -}}
{{- if and $checks $isNew (ge (dig "spec" "replicas" 0 $running | int) (int $replicas)) -}}
{{- $_ := set $jobs (printf "%s-check-file" $name) (dict "component" "check" "hook" "pre-upgrade" "hasFile" true "args" (list "check_file" $file)) -}}
{{- end -}}
{{- end -}}

{{- range $jobName, $job := $jobs }}
{{- if $job.hasFile }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $jobName }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "gregor.labels" $ | nindent 4 }}
  {{- with $job.hook }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  {{- end }}
data: {{- dict "apply.yaml" $.Values.apply | toYaml | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $jobName }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "gregor.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $job.component }}
  {{- with $job.hook }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
  {{- end }}
spec:
  {{- if $job.hook }}
  backoffLimit: 0
  # A pod whose image or Secret is missing never starts. This is less than Helm's default timeout.
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 86400
  {{- else }}
  backoffLimit: 2 # for evictions; the pod itself tries for an hour
  {{- end }}
  template:
    metadata:
      labels:
        # The Services and the disruption budget must not select this pod.
        app.kubernetes.io/name: {{ $.Chart.Name }}-{{ $job.component }}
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
            {{- if $job.hasFile }}
            - {name: apply, mountPath: /etc/gregor/apply, readOnly: true}
            {{- end }}
            {{- include "gregor.volumeMounts" $ | nindent 12 }}
      volumes:
        - {name: data, emptyDir: {}}
        {{- if $job.hasFile }}
        - {name: apply, configMap: {name: {{ $jobName }}}}
        {{- end }}
        {{- include "gregor.volumes" $ | nindent 8 }}
{{- end }}
