{{/* The values here can be missing, because helm upgrade --reuse-values does not add the defaults of a newer chart. */}}

{{/* The security protocol that the Secrets give the listeners. */}}
{{- define "gregor.protocol" -}}
{{ if .Values.auth.secretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* Not empty if a line of config or nodeConfig matches a pattern. The argument is (list ROOT PATTERN). */}}
{{- define "gregor.configHas" -}}
{{- $values := (index . 0).Values }}{{ $pattern := index . 1 -}}
{{- range $own := append ($values.nodeConfig | default dict | values) $values.config -}}
{{- range $key, $value := $own -}}
{{- if and $value (regexMatch $pattern (printf "%s=%v" $key $value)) }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Not empty if any listener may require client certificates. */}}
{{- define "gregor.requiresCertificates" -}}
{{ if .Values.tls.secretName }}{{ include "gregor.configHas" (list . `(?i)ssl\.client\.auth=\s*required`) }}{{ end }}
{{- end }}

{{/* The Secret with gregor.http.token. Nodes without authentication or ACLs serve their metrics to anyone, and get none by default. */}}
{{- define "gregor.tokenSecret" -}}
{{- $own := (.Values.http | default dict).tokenSecretName -}}
{{- $hasAuthorizer := include "gregor.configHas" (list . `^authorizer\.class\.name=`) -}}
{{- if $own }}{{ $own }}
{{- else if or .Values.auth.secretName (include "gregor.requiresCertificates" .) $hasAuthorizer }}{{ include "gregor.name" . }}-http-token
{{- end -}}
{{- end }}

{{/* The users of the nodes, separated by spaces. */}}
{{- define "gregor.nodeUsers" -}}
{{ .Values.auth.nodeUsers | default (list "node") | join " " }}
{{- end }}

{{/*
How the listeners are secured and used, as YAML. A listener cannot change its protocol while other nodes connect to it. During a
securityChange, each therefore has a temporary twin with the new protocol, a 2 after its name, and a port that is higher by 100.

	step  usual listeners  nodes and commands connect to
	1     old protocol     the usual listeners
	2     old protocol     the twins
	3     new protocol     the twins
	4     new protocol     the usual listeners
*/}}
{{- define "gregor.security" -}}
{{- $change := .Values.securityChange | default dict }}{{ $step := int $change.step -}}
{{- $old := $change.from | default "PLAINTEXT" }}{{ $new := include "gregor.protocol" . -}}
{{- $usual := has $step (list 1 2) | ternary $old $new }}{{ $useTwins := has $step (list 2 3) -}}
{{- $dropsSASL := and (hasPrefix "SASL_" $old) (not .Values.auth.secretName) }}{{ $dropsTLS := and (eq $old "SSL") (not .Values.tls.secretName) -}}
{{- if and $step (or (eq $old $new) $dropsSASL $dropsTLS) -}}
{{- fail (printf "securityChange: the change from %s to %s must add TLS or authentication, and remove neither; set tls.secretName or auth.secretName" $old $new) -}}
{{- end -}}
protocol: {{ $usual }}
hasTwins: {{ gt $step 0 }}
usedSuffix: {{ $useTwins | ternary "2" "" | quote }}
usedOffset: {{ $useTwins | ternary 100 0 }}
usedProtocol: {{ $useTwins | ternary $new $usual }}
{{- /* In step 3, the nodes of step 2 still forward the requests of anonymous clients. */}}
anonymous: {{ and (has $step (list 1 2 3)) (not (hasPrefix "SASL_" $old)) }}
{{- end }}

{{/* The port at which the commands of the chart connect. */}}
{{- define "gregor.commandPort" -}}
{{ add 9092 (include "gregor.security" . | fromYaml).usedOffset }}
{{- end }}

{{/* The configs of a node's listeners, as YAML. The argument is (list ROOT ID IS-CONTROLLER). */}}
{{- define "gregor.listenerConfig" -}}
{{- $root := index . 0 }}{{ $id := index . 1 }}{{ $values := $root.Values -}}
{{- $name := include "gregor.name" $root }}{{ $domain := include "gregor.domain" $root }}{{ $security := include "gregor.security" $root | fromYaml -}}
{{- $sets := list (dict "suffix" "" "offset" 0 "protocol" $security.protocol) -}}
{{- if $security.hasTwins }}{{ $sets = append $sets (dict "suffix" "2" "offset" 100 "protocol" (include "gregor.protocol" $root)) }}{{ end -}}
{{- $isController := index . 2 }}{{ $listeners := list }}{{ $advertised := list }}{{ $protocols := list -}}
{{- $controllerNames := list (printf "CONTROLLER%s" $security.usedSuffix) -}}
{{- range $set := $sets -}}
{{- $controllerNames = append $controllerNames (printf "CONTROLLER%s" $set.suffix) | uniq -}}
{{- range list (list "CLIENT" 9092) (list "INTERNAL" 9094) (list "CONTROLLER" 9093) -}}
{{- $listener := printf "%s%s" (first .) $set.suffix }}{{ $port := add (last .) $set.offset -}}
{{- $protocols = append $protocols (printf "%s:%s" $listener $set.protocol) -}}
{{- if or $isController (ne (first .) "CONTROLLER") -}}
{{- $listeners = append $listeners (printf "%s://:%d" $listener $port) -}}
{{- $advertised = append $advertised (printf "%s://%s-%v.%s:%d" $listener $name $id $domain $port) -}}
{{- end -}}
{{- end -}}
{{- if hasPrefix "SASL_" $set.protocol }}
listener.name.internal{{ $set.suffix }}.sasl.enabled.mechanisms: SCRAM-SHA-512
listener.name.internal{{ $set.suffix }}.scram-sha-512.sasl.jaas.config: ${dir:/run/gregor:node.jaas}
{{- /* SCRAM users are stored in the metadata, which is not available until the controllers have connected. */}}
listener.name.controller{{ $set.suffix }}.sasl.enabled.mechanisms: PLAIN
listener.name.controller{{ $set.suffix }}.plain.sasl.jaas.config: ${dir:/run/gregor:controller.jaas}
{{- end -}}
{{- end -}}
{{- if $values.external.type -}}
{{- $listeners = append $listeners "EXTERNAL://:9095" }}{{ $protocols = append $protocols (printf "EXTERNAL:%s" $security.protocol) -}}
{{- $advertised = append $advertised (printf "EXTERNAL://%s" (include "gregor.externalAddress" .)) -}}
{{- end }}
listeners: {{ toJson $listeners }}
advertised.listeners: {{ toJson $advertised }}
listener.security.protocol.map: {{ toJson $protocols }}
inter.broker.listener.name: INTERNAL{{ $security.usedSuffix }}
controller.listener.names: {{ toJson $controllerNames }}
{{- /* A new cluster forms only if all of these are empty, so a node that has lost its volume joins the others. */}}
controller.quorum.bootstrap.servers:
  {{- range until (int (min 3 $values.replicas)) }}
  - {{ $name }}-{{ . }}.{{ $domain }}:{{ add 9093 $security.usedOffset }}
  {{- end }}
{{- if hasPrefix "SASL_" $security.usedProtocol }}
sasl.mechanism.inter.broker.protocol: SCRAM-SHA-512
sasl.mechanism.controller.protocol: PLAIN
{{- end }}
{{- end }}
