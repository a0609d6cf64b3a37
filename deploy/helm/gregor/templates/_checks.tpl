{{/* Rejects the contradictions between values that a JSON schema cannot express, or cannot explain. */}}
{{- define "gregor.checkValues" -}}
{{- $replicas := int .Values.replicas }}{{ $external := .Values.external -}}
{{- if and $external.hosts (lt (len $external.hosts) $replicas) -}}
{{- fail (printf "external.hosts has %d entries, but each of the %d replicas needs one" (len $external.hosts) $replicas) -}}
{{- end -}}
{{- if and (eq $external.type "LoadBalancer") (not $external.hosts) (not $external.domain) -}}
{{- fail "external.type=LoadBalancer needs external.hosts or external.domain, because each node must advertise the address of its load balancer" -}}
{{- end -}}
{{- if and (eq $external.type "NodePort") (gt (add $external.firstNodePort $replicas) 65536) -}}
{{- fail "external.firstNodePort leaves too few ports for the replicas" -}}
{{- end -}}
{{- if ge (int .Values.updatePartition) $replicas -}}
{{- fail (printf "updatePartition=%d would update no pod, because replicas is %d and ordinals start at 0" (int .Values.updatePartition) $replicas) -}}
{{- end -}}
{{- range $id, $_ := .Values.nodeConfig -}}
{{- if ge (int $id) $replicas -}}
{{- fail (printf "nodeConfig.%s: there is no such node, because replicas is %d and node IDs start at 0" $id $replicas) -}}
{{- end -}}
{{- end -}}
{{- range $key, $_ := include "gregor.labels" . | fromYaml -}}
{{- if hasKey ($.Values.podLabels | default dict) $key }}{{ fail (printf "podLabels: the chart sets %s itself" $key) }}{{ end -}}
{{- end -}}
{{- end }}

{{/* Rejects the changes to a running release that Kubernetes would reject with an obscure error, or that no node survives. */}}
{{- define "gregor.checkUpgrade" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "gregor.name" .) -}}
{{- range dig "spec" "volumeClaimTemplates" list $running -}}
{{- $old := .spec.resources.requests.storage }}{{ $new := $.Values.persistence.size -}}
{{- if ne (include "gregor.bytes" $old) (include "gregor.bytes" $new) -}}
{{- fail (printf "persistence.size: a StatefulSet's volume size cannot change from %s to %s in an upgrade; follow \"Enlarge the volumes\" in docs/kubernetes.md" $old $new) -}}
{{- end -}}
{{- $argument := printf "--cluster-id=%s" (include "gregor.clusterId" $) -}}
{{- range (first $running.spec.template.spec.containers).args -}}
{{- if and (hasPrefix "--cluster-id=" .) (ne . $argument) -}}
{{- fail (printf "clusterId: the volumes belong to the cluster %s, whose ID cannot change" (trimPrefix "--cluster-id=" .)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* A size as a number of six significant digits. Kubernetes stores 1024Gi as 1Ti, and a fraction of a byte with the unit m. */}}
{{- define "gregor.bytes" -}}
{{- $unit := regexReplaceAll "^[0-9.]+" . "" }}{{ $bytes := trimSuffix $unit . | float64 -}}
{{- range until (get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (trunc 1 $unit) | int) -}}
{{- $bytes = mulf $bytes (hasSuffix "i" $unit | ternary 1024 1000) -}}
{{- end -}}
{{- printf "%.5e" (divf $bytes (eq $unit "m" | ternary 1000 1)) -}}
{{- end }}

{{/* Rejects an entry of config or nodeConfig. The argument is (list ROOT KEY VALUE FIXED-CONFIGS). */}}
{{- define "gregor.checkConfig" -}}
{{- $replicas := int (index . 0).Values.replicas }}{{ $key := index . 1 }}{{ $value := index . 2 -}}
{{- $conflicting := list "broker.id" "log.dir" "controller.quorum.voters" "security.inter.broker.protocol" "gregor.http.tls" -}}
{{- if eq $key "gregor.http.token" -}}
{{- fail "config: gregor.http.token cannot be set; use the value http.tokenSecretName" -}}
{{- end -}}
{{- if has $key (list "gregor.registry.listener" "gregor.registry.tls") -}}
{{- fail (printf "config: %s cannot be set; use the values registry.enabled and tls.secretName" $key) -}}
{{- end -}}
{{- if or (hasKey (index . 3) $key) (has $key $conflicting) -}}
{{- fail (printf "config: %s cannot be set, because the chart's listeners, probes or other values determine it" $key) -}}
{{- end -}}
{{- if include "gregor.isSecret" (list $key $value) -}}
{{- fail (printf "config: %s would be readable in the pods' annotations; put it in a Secret, and refer to it as ${env:NAME} with extraEnv" $key) -}}
{{- end -}}
{{- if and (regexMatch "(replication\\.factor|min\\.insync\\.replicas|min\\.isr)$" $key) (gt (int $value) $replicas) -}}
{{- fail (printf "config: %s=%s needs more brokers than replicas=%d" $key $value $replicas) -}}
{{- end -}}
{{- end }}

{{/* Rejects a node whose external listener admits anyone by accident. The argument is (list ROOT CONFIGS). */}}
{{- define "gregor.checkExternal" -}}
{{- $root := index . 0 }}{{ $config := index . 1 }}{{ $external := $root.Values.external -}}
{{- $protocol := (include "gregor.security" $root | fromYaml).protocol -}}
{{- $clientAuth := coalesce (get $config "listener.name.external.ssl.client.auth") (get $config "ssl.client.auth") "" | toString | trim | lower -}}
{{- $authenticates := or (hasPrefix "SASL_" $protocol) (and (eq $protocol "SSL") (eq $clientAuth "required")) -}}
{{- if and $external.type (not $authenticates) (not $external.allowAnonymous) -}}
{{- $remedy := $root.Values.auth.secretName | empty | ternary "set auth.secretName" "add the listener at securityChange.step=3" -}}
{{- fail (printf "external.type=%s would admit clients from outside without authentication; %s, or set external.allowAnonymous=true if that is intended" $external.type $remedy) -}}
{{- end -}}
{{- end }}

{{/* Not empty if a setting has a secret outside its references to config providers. The argument is (list KEY VALUE). */}}
{{- define "gregor.isSecret" -}}
{{- $key := index . 0 | lower | replace "_" "." }}{{ $value := index . 1 }}{{ $reference := `\$\{(env|dir|file):[^}]*\}` -}}
{{- /* No secret starts with the character that replaces a reference. */ -}}
{{- $literal := regexReplaceAll `://([^/:@]*:)?&@` (regexReplaceAll $reference $value "&") "://" -}}
{{- $public := or (regexMatch $reference $value) (regexMatch (include "gregor.publicSettings" .) (printf "%s=%s" $key $value)) -}}
{{- if or (regexMatch (include "gregor.secretValues" .) $literal) (and (regexMatch (include "gregor.secretKeys" .) $key) (not $public)) }}true{{ end -}}
{{- end }}
