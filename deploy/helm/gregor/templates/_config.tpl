{{/* A config's value as text. Helm reads numbers as floats, which only JSON prints without an exponent. */}}
{{- define "gregor.text" -}}
{{- if kindIs "slice" . -}}
{{- range $i, $item := . }}{{ if $i }},{{ end }}{{ include "gregor.text" $item }}{{ end -}}
{{- else if kindIs "string" . }}{{ . }}
{{- else }}{{ toJson . }}
{{- end -}}
{{- end }}

{{/* A value in the syntax of Java's properties. */}}
{{- define "gregor.escaped" -}}
{{- $text := include "gregor.text" . | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" | replace "\t" "\\t" | replace "\f" "\\f" -}}
{{ if hasPrefix " " $text }}\{{ end }}{{ $text }}
{{- end }}

{{/* A map in the syntax of Java's properties. */}}
{{- define "gregor.properties" -}}
{{- range $key, $value := . -}}
{{ $key }}={{ include "gregor.escaped" $value }}
{{ end -}}
{{- end }}

{{/* The configs that nodes and the command line share, as YAML. */}}
{{- define "gregor.sharedConfig" -}}
config.providers: env,dir,file
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.file.class: org.apache.kafka.common.config.provider.FileConfigProvider
{{- if .Values.tls.secretName }}
ssl.keystore.type: PEM
ssl.keystore.location: /etc/gregor/tls
ssl.truststore.type: PEM
ssl.truststore.location: /etc/gregor/tls/ca.crt
{{- end }}
{{- end }}

{{/*
The configs of a node that the rest of the chart depends on, as YAML. The argument is (list ROOT ID). Here and below, the
ID can be the text {id}, which stands for any node that is not a controller. pod.sh replaces the words in braces.
*/}}
{{- define "gregor.fixedConfig" -}}
{{- $root := index . 0 }}{{ $id := index . 1 }}{{ $values := $root.Values -}}
{{- $controllers := int (min 3 $values.replicas) }}{{ $isController := and (kindIs "int" $id) (lt $id $controllers) -}}
{{ include "gregor.sharedConfig" $root }}
node.id: {{ quote $id }}
process.roles: broker{{ if $isController }},controller{{ end }}
{{- /* The root of a volume can have a directory lost+found. */}}
log.dirs: /var/lib/kafka/data/gregor
gregor.http.listener: ":9644"
{{- with include "gregor.registryScheme" $root }}
gregor.registry.listener: ":8081"
gregor.registry.tls: {{ eq . "https" }}
{{- with $root.Values.registry.compatibilityLevel }}
gregor.registry.compatibility.level: {{ . }}
{{- end }}
{{- end }}
{{ include "gregor.listenerConfig" (list $root $id $isController) }}
{{- with $values.rack.names }}
broker.rack: {{ if kindIs "int" $id }}{{ index . (mod $id (len .)) | toJson }}{{ else }}"{rack}"{{ end }}
{{- end }}
{{- if $values.rack.podLabel }}
broker.rack: ${env:RACK}
{{- end }}
{{- if and $values.auth.secretName $values.auth.acls }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- end }}

{{/* The configs that the values config and nodeConfig can override, as YAML. The argument is (list ROOT ID). */}}
{{- define "gregor.defaultConfig" -}}
{{- $values := (index . 0).Values }}
{{- /* A node that exits for lack of a quorum would return only after Kubernetes' backoff of up to five minutes. */}}
initial.broker.registration.timeout.ms: "2147483647"
{{- if and (kindIs "int" (index . 1)) (lt (index . 1) 3) }}
controller.quorum.auto.join.enable: true
{{- end }}
{{- if $values.auth.secretName }}
sasl.enabled.mechanisms: SCRAM-SHA-512,SCRAM-SHA-256
{{- end }}
{{- /* The twins of a securityChange would make the registry require credentials before the port 9092 does. */}}
{{- $root := index . 0 }}{{ $security := include "gregor.security" $root | fromYaml }}
{{- $isOpen := or (eq $security.protocol "PLAINTEXT") (and (eq $security.protocol "SSL") (not (include "gregor.requiresCertificates" $root))) }}
{{- if and $security.hasTwins $isOpen (include "gregor.registryScheme" $root) }}
gregor.registry.anonymous: true
{{- end }}
{{- end }}

{{/* The server.properties of a node. The argument is (list ROOT ID). */}}
{{- define "gregor.serverProperties" -}}
{{- $root := index . 0 }}{{ $values := $root.Values -}}
{{- $config := include "gregor.defaultConfig" . | fromYaml }}{{ $fixed := include "gregor.fixedConfig" . | fromYaml -}}
{{- range $own := list $values.config (get ($values.nodeConfig | default dict) (toString (index . 1)) | default dict) -}}
{{- range $key, $value := $own -}}
{{- if not (kindIs "invalid" $value) -}}
{{- include "gregor.checkConfig" (list $root $key (include "gregor.text" $value) $fixed) -}}
{{- $_ := set $config $key $value -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and $values.auth.secretName $values.auth.acls -}}
{{- $super := list "User:admin" -}}
{{- range include "gregor.nodeUsers" $root | splitList " " }}{{ $super = append $super (printf "User:%s" .) }}{{ end -}}
{{- if (include "gregor.security" $root | fromYaml).anonymous }}{{ $super = append $super "User:ANONYMOUS" }}{{ end -}}
{{- $_ := set $config "super.users" (append $super (get $config "super.users") | compact | join ";") -}}
{{- end -}}
{{- range $key, $value := $fixed }}{{ $_ := set $config $key $value }}{{ end -}}
{{- include "gregor.checkExternal" (list $root $config) -}}
{{- include "gregor.properties" $config -}}
{{- end }}

{{/* The SCRAM mechanism that the listener CLIENT offers. */}}
{{- define "gregor.clientMechanism" -}}
{{- $config := .Values.config | default dict -}}
{{- $enabled := coalesce (get $config "listener.name.client.sasl.enabled.mechanisms") (get $config "sasl.enabled.mechanisms") "" | toString -}}
SCRAM-SHA-{{ and (contains "SCRAM-SHA-256" $enabled) (not (contains "SCRAM-SHA-512" $enabled)) | ternary 256 512 }}
{{- end }}

{{/* The client properties of the command line in a pod. */}}
{{- define "gregor.adminProperties" -}}
{{- $config := include "gregor.sharedConfig" . | fromYaml -}}
{{- $protocol := (include "gregor.security" . | fromYaml).usedProtocol -}}
{{- $_ := set $config "security.protocol" $protocol -}}
{{- if hasPrefix "SASL_" $protocol -}}
{{- $_ := set $config "sasl.mechanism" (include "gregor.clientMechanism" .) -}}
{{- $_ := set $config "sasl.jaas.config" "${dir:/run/gregor:admin.jaas}" -}}
{{- end -}}
{{- include "gregor.properties" $config -}}
{{- end }}

{{/*
The files of /etc/gregor/config, as JSON. They are annotations of the pod template, so that each revision keeps its own,
and a failed upgrade changes none. They do not depend on the number of brokers, so adding one restarts no other.
*/}}
{{- define "gregor.files" -}}
{{- $files := dict "pod.sh" (.Files.Get "files/pod.sh") "admin.properties" (include "gregor.adminProperties" .) -}}
{{- $_ := set $files "broker.properties" (include "gregor.serverProperties" (list . "{id}")) -}}
{{- range $id := until (int .Values.replicas) -}}
{{- if or (lt $id 3) (hasKey ($.Values.nodeConfig | default dict) (toString $id)) -}}
{{- $_ := set $files (printf "node-%d.properties" $id) (include "gregor.serverProperties" (list $ $id)) -}}
{{- end -}}
{{- end -}}
{{- range .Values.rack.names -}}
{{- $_ := set $files "racks" (printf "%s%s\n" (get $files "racks") (include "gregor.escaped" .)) -}}
{{- end -}}
{{- range .Values.external.hosts -}}
{{- $_ := set $files "hosts" (printf "%s%s\n" (get $files "hosts") (include "gregor.bracketed" .)) -}}
{{- end -}}
{{- toJson $files -}}
{{- end }}
