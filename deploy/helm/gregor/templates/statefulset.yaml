{{- include "gregor.checkValues" . -}}
{{- include "gregor.checkUpgrade" . -}}
{{- $name := include "gregor.name" . }}{{ $files := include "gregor.files" . | fromJson -}}
{{- /* helm upgrade --reuse-values does not add the defaults of values that the installed chart lacked. */ -}}
{{- $stopTimeout := hasKey .Values "canStopTimeoutSeconds" | ternary .Values.canStopTimeoutSeconds 600 | int -}}
{{- $restore := include "gregor.restore" . | fromYaml -}}
{{- if $restore }}{{ $_ := set $files "restore.sh" (.Files.Get "files/restore.sh") }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gregor.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-headless
  # No node becomes ready without a majority of the controllers, so the pods must not wait for each other.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # The partition is needed even if it is 0. Without it, a pod can return with the old revision during an update, and
    # Kubernetes 1.37 deletes every unready pod of the old revision. Such a pod would be deleted again and again.
    rollingUpdate: {partition: {{ int .Values.updatePartition }}}
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "gregor.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "gregor.selectorLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations: {{- include "gregor.podAnnotations" (list . $files) | nindent 8 }}
    spec:
      {{- include "gregor.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.terminationGracePeriodSeconds $stopTimeout }}
      {{- $selector := dict "matchLabels" (include "gregor.selectorLabels" . | fromYaml) }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ hasKey . "labelSelector" | ternary . (merge (dict "labelSelector" $selector) .) | toYaml | nindent 10 | trim }}
        {{- end }}
      {{- end }}
      {{- if or .Values.affinity (ne .Values.podAntiAffinity "none") }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- if ne .Values.podAntiAffinity "none" }}
        podAntiAffinity:
          {{- if eq .Values.podAntiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {{- toYaml $selector | nindent 16 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector: {{- toYaml $selector | nindent 18 }}
            {{- end }}
        {{- end }}
      {{- end }}
      {{- if $restore }}
      initContainers: {{- list $restore.container | toYaml | nindent 8 }}
      {{- end }}
      containers:
        - name: gregor
          {{- include "gregor.containerSettings" . | nindent 10 }}
          args:
            - serve
            - --cluster-id={{ include "gregor.clusterId" . }}
            - --log-level={{ .Values.log.level }}
            - --log-format={{ .Values.log.format }}
          env:
            {{- with .Values.rack.podLabel }}
            - name: RACK
              valueFrom: {fieldRef: {fieldPath: {{ printf "metadata.labels['%s']" . | quote }}}}
            {{- end }}
            {{- include "gregor.env" (list . (printf "$(POD_NAME).%s:%s" (include "gregor.domain" .) (include "gregor.commandPort" .))) | nindent 12 }}
          ports:
            - {name: client, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: internal, containerPort: 9094}
            {{- if .Values.external.type }}
            - {name: external, containerPort: 9095}
            {{- end }}
            - {name: http, containerPort: 9644}
            {{- if include "gregor.registryScheme" . }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          {{- range $probe, $path := dict "startupProbe" "/health/live" "livenessProbe" "/health/live" "readinessProbe" "/health/rejoined" }}
          {{ $probe }}:
            httpGet: {path: {{ $path }}, port: http}
            {{- with get $.Values $probe }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- end }}
          {{- if $stopTimeout }}
          lifecycle:
            preStop:
              exec: {command: [/bin/bash, /etc/gregor/config/pod.sh, await_stop, {{ quote $stopTimeout }}]}
          {{- end }}
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts: {{- include "gregor.volumeMounts" . | nindent 12 }}
      volumes:
        {{- if not .Values.persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- end }}
        {{- include "gregor.volumes" (list . $files) | nindent 8 }}
        {{- with $restore.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        # Kubernetes rejects changes to this template, so it has no label with a version.
        labels: {{- include "gregor.selectorLabels" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ quote .Values.persistence.size }}}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
