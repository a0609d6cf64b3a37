package envconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// collect keeps the variables that concern a broker.
func (t *translation) collect(environment []string) {
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		base := strings.TrimSuffix(name, "_FILE")
		switch {
		case isServiceLink(name, value):
		case strings.HasPrefix(name, "KAFKA_") || strings.HasPrefix(name, "CONFLUENT_") || isImageVariable(base) || isCommandOfOtherImage(name) || isRegistryLevel(name):
			t.variables[name] = value
			t.bitnami = t.bitnami || strings.HasPrefix(name, bitnamiPrefix) || isBitnamiVariable(name) || isBitnamiVariable(base)
		case value != "" && !t.rejectPrefixTypo(name):
			if meant := withCorrectPrefix(name); meant != "" {
				t.warn(name, "unknown variable, ignored (did you mean %s?)", meant)
			}
		}
	}
}

// withCorrectPrefix returns the variable that a name with a misspelled KAFKA_ stands for, or "".
func withCorrectPrefix(name string) string {
	name = strings.ToUpper(strings.TrimSpace(name))
	if strings.NewReplacer("_", "", "-", "", ".", "").Replace(name) == "CLUSTERID" {
		return "CLUSTER_ID"
	}
	prefix, rest, _ := strings.Cut(name, "_")
	if _, near := human.Nearest(prefix, []string{"KAFKA"}); near && (isKey(keyOf("KAFKA_"+rest)) || isImageVariable("KAFKA_"+rest)) {
		return "KAFKA_" + rest
	}
	return ""
}

// isCommandOfOtherImage reports whether wurstmeister/kafka would run a variable to get the value of a setting.
func isCommandOfOtherImage(name string) bool {
	return name == "HOSTNAME_COMMAND" || name == "PORT_COMMAND" || name == "RACK_COMMAND"
}

func (t *translation) names() []string { return slices.Sorted(maps.Keys(t.variables)) }

// isServiceLink reports whether Kubernetes injects a variable for a service. For a service named kafka-0, those are
// KAFKA_0_SERVICE_HOST, KAFKA_0_SERVICE_PORT[_NAME], KAFKA_0_PORT=tcp://... and KAFKA_0_PORT_9092_TCP[_ADDR|_PORT|_PROTO].
func isServiceLink(name, value string) bool {
	if strings.HasSuffix(name, "_SERVICE_HOST") || strings.Contains(name+"_", "_SERVICE_PORT_") {
		return true
	}
	isProtocol := func(word string) bool { return word == "TCP" || word == "UDP" || word == "SCTP" }
	words := strings.Split(name, "_")
	for i := range len(words) - 2 {
		if words[i] == "PORT" && strings.Trim(words[i+1], "0123456789") == "" && isProtocol(words[i+2]) {
			return true
		}
	}
	scheme, _, isURL := strings.Cut(value, "://")
	return strings.HasSuffix(name, "_PORT") && isURL && isProtocol(strings.ToUpper(scheme))
}

// bitnamiVariables lists the variables that only Bitnami's image has, and that are not keys.
func bitnamiVariables() []string {
	return []string{
		"KAFKA_KRAFT_CLUSTER_ID", "KAFKA_INITIAL_CONTROLLERS", "KAFKA_MOUNTED_CONF_DIR",
		"KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_BROKER_USER", "KAFKA_BROKER_PASSWORD",
		"KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD",
		"KAFKA_TLS_TYPE", "KAFKA_TLS_CLIENT_AUTH", "KAFKA_TLS_TRUSTSTORE_FILE", "KAFKA_CERTIFICATE_PASSWORD",
		"KAFKA_NODE_ID_COMMAND", "KAFKA_BROKER_ID_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND",
		"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND", "KAFKA_INITIAL_CONTROLLERS_COMMAND",

		// These configure the image's scripts and client files, and need no counterpart.
		"ALLOW_PLAINTEXT_LISTENER", "KAFKA_ENABLE_KRAFT", "KAFKA_SKIP_KRAFT_STORAGE_INIT", "KAFKA_KRAFT_VERSION",
		"KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS", "KAFKA_CLIENT_LISTENER_NAME", "KAFKA_CLIENT_LISTENER", "KAFKA_CLIENT_SASL_MECHANISM",
		"KAFKA_CFG_MAX_REQUEST_SIZE", "KAFKA_CFG_MAX_PARTITION_FETCH_BYTES", "KAFKA_VOLUME_DIR", "KAFKA_DAEMON_USER", "KAFKA_DAEMON_GROUP",
	}
}

func isBitnamiVariable(name string) bool {
	return slices.Contains(bitnamiVariables(), name) || strings.HasPrefix(name, "KAFKA_TLS_") && strings.HasSuffix(name, "_CLIENT_AUTH")
}

// RootLevelVariable sets the log level in the images of Apache and Confluent.
const RootLevelVariable = "KAFKA_LOG4J_ROOT_LOGLEVEL"

// commonVariables lists the other variables that are not keys.
func commonVariables() []string {
	return []string{
		"CLUSTER_ID", "KAFKA_CLUSTER_ID", "BROKER_ID_COMMAND", jaas.OptionsVariable, RootLevelVariable, "KAFKA_VERSION", "KAFKA_HOME",
		"KAFKA_SSL_KEYSTORE_FILENAME", "KAFKA_SSL_KEYSTORE_CREDENTIALS", "KAFKA_SSL_KEY_CREDENTIALS",
		"KAFKA_SSL_TRUSTSTORE_FILENAME", "KAFKA_SSL_TRUSTSTORE_CREDENTIALS",
	}
}

func isImageVariable(name string) bool {
	return isBitnamiVariable(name) || slices.Contains(commonVariables(), name)
}

// whyIgnored returns the reason why gregor does not use a variable, or "".
func whyIgnored(name string) (config.Severity, string) {
	if isCommandOfOtherImage(name) {
		return config.SeverityWarning, "gregor runs no commands from variables"
	}
	switch name {
	case "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS", "KAFKA_JMX_OPTS", "KAFKA_JMX_HOSTNAME", "KAFKA_DEBUG",
		"KAFKA_LOG4J_OPTS", "KAFKA_LOG4J_LOGGERS", "KAFKA_TOOLS_LOG4J_LOGLEVEL":
		return config.SeverityInfo, "gregor has no JVM and no Log4j"
	case "KAFKA_JMX_PORT":
		return config.SeverityWarning, "gregor has no JMX; set KAFKA_GREGOR_HTTP_LISTENER=:9404 for Prometheus metrics"
	case "KAFKA_CREATE_TOPICS", "KAFKA_CREATE_TOPICS_SEPARATOR":
		return config.SeverityWarning, "list the topics in a YAML file, and name it in GREGOR_APPLY (docs/configuration.md#apply-a-file)"
	}
	name = strings.TrimPrefix(strings.TrimPrefix(name, "KAFKA_"), "CFG_")
	switch {
	case strings.HasPrefix(name, "CONFLUENT_SUPPORT_"):
		return config.SeverityInfo, "gregor sends no support metrics"
	case strings.HasPrefix(name, "CONFLUENT_"):
		return config.SeverityWarning, "gregor does not have the features of Confluent Server"
	case strings.HasPrefix(name, "REST_"):
		return config.SeverityWarning, "gregor has no REST proxy"
	}
	return "", ""
}

// imageVariables holds the variables that are not keys, by name.
type imageVariables map[string]string

// first returns the first of several variables that is not empty.
func (v imageVariables) first(names ...string) (name, value string) {
	for _, name := range names {
		if v[name] != "" {
			return name, v[name]
		}
	}
	return "", ""
}

// takeImageVariables consumes the variables that are not keys. It reports those that gregor does not use, one line per
// reason, and returns the others.
func (t *translation) takeImageVariables() imageVariables {
	own := imageVariables{}
	var ignored []problem
	for _, name := range t.names() {
		severity, reason := whyIgnored(name)
		value := t.variables[name]
		switch message := "no effect, because " + reason; {
		case isImageVariable(name):
			own[name] = value
		case reason == "":
			continue
		case value != "":
			if i := slices.IndexFunc(ignored, func(p problem) bool { return p.message == message }); i >= 0 {
				ignored[i].source += ", " + name
			} else {
				ignored = append(ignored, problem{severity, name, message})
			}
		}
		delete(t.variables, name)
	}
	t.problems = append(t.problems, ignored...)
	if strings.Contains(own[jaas.OptionsVariable], "-javaagent:") {
		t.warn(t.nameOf(jaas.OptionsVariable), "-javaagent has no effect, because gregor has no JVM; to replace a JMX exporter, set %s=:PORT", t.variableOf("gregor.http.listener"))
	}
	if level := own[RootLevelVariable]; level != "" && LogLevel(level) == "" {
		t.warn(RootLevelVariable, "%q is not a log level: want TRACE, DEBUG, INFO, WARN, ERROR, FATAL or OFF", level)
	}
	return own
}

// LogLevel returns gregor's log level for one of Log4j, or "" if there is none.
func LogLevel(log4j string) string {
	switch level := strings.ToLower(strings.TrimSpace(log4j)); level {
	case "all", "trace":
		return "debug"
	case "debug", "info", "warn", "error":
		return level
	case "fatal", "off":
		return "error"
	}
	return ""
}

// rejectCommands reports variables that hold a shell command. To continue without its result would give the node a
// wrong identity.
func (t *translation) rejectCommands(own imageVariables) {
	for _, c := range [][2]string{
		{"KAFKA_NODE_ID_COMMAND", "node.id"}, {"KAFKA_BROKER_ID_COMMAND", "node.id"}, {"BROKER_ID_COMMAND", "node.id"},
		{"KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", votersKey},
		{"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND", bootstrapKey}, {"KAFKA_INITIAL_CONTROLLERS_COMMAND", bootstrapKey},
	} {
		if name, key := c[0], c[1]; own[name] != "" {
			t.fail(name, "gregor runs no commands from variables; remove it, and export the command's result as %s before gregor starts", t.variableOf(key))
		}
	}
}
