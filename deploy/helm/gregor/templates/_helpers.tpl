{{/* The name of the StatefulSet. It leaves room for the suffixes of pods and Services. */}}
{{- define "gregor.name" -}}
{{- $name := .Release.Name -}}
{{- if not (contains "gregor" $name) }}{{ $name = printf "%s-gregor" $name }}{{ end -}}
{{- $name = replace "." "-" $name -}}
{{- if not (regexMatch "^[a-z]" $name) }}{{ $name = printf "gregor-%s" $name }}{{ end -}}
{{- if gt (len $name) 48 }}{{ $name = printf "%s-%s" (trunc 41 $name | trimSuffix "-") (sha256sum $name | trunc 6) }}{{ end -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end }}

{{- define "gregor.selectorLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "gregor.labels" -}}
{{ include "gregor.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | quote }}
{{- end }}

{{/* The domain in which the pods' names resolve. */}}
{{- define "gregor.domain" -}}
{{ include "gregor.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "gregor.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end -}}
{{- end }}

{{/*
The cluster ID depends only on names, so every rendering gives the same one. 16 hexadecimal digits are the 16 bytes of
a UUID, and their base64 has no character that the URL alphabet lacks.
*/}}
{{- define "gregor.clusterId" -}}
{{- .Values.clusterId | default (printf "%s/%s" .Release.Namespace (include "gregor.name" .) | sha256sum | trunc 16 | b64enc | trimSuffix "==") -}}
{{- end }}

{{/*
The URL scheme of the schema registry, or nothing if it is off. The value can be missing, because helm upgrade --reuse-values
does not add the defaults of a newer chart.
*/}}
{{- define "gregor.registryScheme" -}}
{{ if (.Values.registry | default dict).enabled }}http{{ if hasSuffix "SSL" (include "gregor.security" . | fromYaml).protocol }}s{{ end }}{{ end }}
{{- end }}

{{/* A host as it is written before a port. */}}
{{- define "gregor.bracketed" -}}
{{ if contains ":" . }}[{{ . }}]{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* The host:port at which clients outside reach a node. The argument is (list ROOT ID). */}}
{{- define "gregor.externalAddress" -}}
{{- $root := index . 0 }}{{ $id := index . 1 }}{{ $external := $root.Values.external }}{{ $known := kindIs "int" $id -}}
{{- if $external.domain }}{{ include "gregor.name" $root }}-{{ $id }}.{{ $external.domain }}
{{- else if not $external.hosts }}${env:HOST_IP}
{{- else if $known }}{{ include "gregor.bracketed" (index $external.hosts $id) }}
{{- else }}{host}
{{- end }}:
{{- if ne $external.type "NodePort" }}{{ int $external.port }}
{{- else if $known }}{{ add $external.firstNodePort $id }}
{{- else }}{{ printf "{%d+id}" (int $external.firstNodePort) }}
{{- end }}
{{- end }}
