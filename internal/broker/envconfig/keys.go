package envconfig

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/properties"
)

const (
	bitnamiPrefix  = "KAFKA_CFG_"
	listenerPrefix = "listener.name."

	listenersKey  = "listeners"
	advertisedKey = "advertised.listeners"
	protocolsKey  = "listener.security.protocol.map"
	votersKey     = "controller.quorum.voters"
	bootstrapKey  = "controller.quorum.bootstrap.servers"
)

func isKey(key string) bool {
	_, known := config.Lookup(config.ScopeBroker, key)
	return known || strings.HasPrefix(key, "config.providers") || isPluginKey(key)
}

// isPluginKey reports whether a key has the default prefix of a tiered storage plugin. Only three such keys end in
// .file. In any other, that suffix comes from a variable NAME_FILE.
func isPluginKey(key string) bool {
	base, isFile := strings.CutSuffix(key, ".file")
	return (strings.HasPrefix(key, "rsm.config.") || strings.HasPrefix(key, "rlmm.config.")) &&
		(!isFile || strings.HasSuffix(base, ".public.key") || strings.HasSuffix(base, ".private.key") || strings.HasSuffix(base, ".credentials"))
}

// KeyOf returns the broker key that a variable sets, if there is one.
func KeyOf(name, value string) (key string, ok bool) {
	if !strings.HasPrefix(name, "KAFKA_") && !isRegistryLevel(name) || value == "" || isServiceLink(name, value) {
		return "", false
	}
	key = keyOf(name)
	return key, isKey(key) || strings.HasPrefix(key, listenerPrefix)
}

// keyOf applies the naming rule: _ is a period, __ is an underscore and ___ is a hyphen.
func keyOf(name string) string {
	if isRegistryLevel(name) {
		return config.RegistryLevelKey
	}
	switch name { // older names in Bitnami's image
	case "KAFKA_LOGS_DIRS":
		return "log.dirs"
	case "KAFKA_SEGMENT_BYTES":
		return "log.segment.bytes"
	case "KAFKA_MAX_MESSAGE_BYTES":
		return "message.max.bytes"
	}
	convert := func(name string) string {
		key := strings.ReplaceAll(strings.ToLower(name), "_", ".")
		return strings.ReplaceAll(strings.ReplaceAll(key, "...", "-"), "..", "_")
	}
	key := convert(strings.TrimPrefix(strings.TrimPrefix(name, "KAFKA_"), "CFG_"))
	if other := convert(strings.ReplaceAll(name, "KAFKA_", "")); !isKey(key) && isKey(other) && !strings.HasPrefix(key, listenerPrefix) {
		return other // Apache's wrapper removes every KAFKA_, not only the prefix
	}
	return key
}

// isRegistryLevel reports whether a variable sets the default compatibility level in the image of Confluent's registry.
func isRegistryLevel(name string) bool {
	return name == "SCHEMA_REGISTRY_SCHEMA_COMPATIBILITY_LEVEL" || name == "SCHEMA_REGISTRY_AVRO_COMPATIBILITY_LEVEL"
}

// variableOf returns the variable that sets a key, in the dialect that is in use.
func (t *translation) variableOf(key string) string {
	if t.bitnami {
		return bitnamiPrefix + spell(key)
	}
	return "KAFKA_" + spell(key)
}

// spell reverses the naming rule.
func spell(key string) string {
	return strings.NewReplacer(".", "_", "_", "__", "-", "___").Replace(strings.ToUpper(key))
}

// nameOf returns the variable that the user has set for a name, which may be NAME_FILE.
func (t *translation) nameOf(name string) string {
	if t.fromFile[name] {
		return name + "_FILE"
	}
	return name
}

// translateKeys consumes all variables except those of listeners, which wait for matchListenerKeys, and those of
// ZooKeeper.
func (t *translation) translateKeys() {
	for _, name := range t.names() {
		if key := keyOf(name); !strings.HasPrefix(key, listenerPrefix) && !strings.HasPrefix(key, "zookeeper.") {
			t.translate(name, key)
		}
	}
}

// translate consumes one variable.
func (t *translation) translate(name, key string) {
	raw := t.variables[name]
	delete(t.variables, name)
	v := config.Variable{Key: key, Value: raw, Source: t.nameOf(name)}
	if strings.TrimSpace(raw) == "" && !t.emptyIsValue(key) {
		return
	}
	if !isKey(key) {
		t.unknown = append(t.unknown, v)
		return
	}
	if !t.fromFile[name] && !isWindowsPath(key) {
		var ok bool
		if v.Value, ok = unescape(raw); !ok {
			t.fail(v.Source, `a backslash before u must start an escape of the form \uXXXX; write \\ for a backslash`)
			return
		}
		v.Raw = raw
	}
	if slices.Contains([]string{listenersKey, advertisedKey, votersKey, bootstrapKey}, key) {
		v.Value = strings.Trim(v.Value, ", \t\r\n") // scripts that build these lists leave a comma
	}
	differs := func(other string) bool { return strings.TrimSpace(other) != strings.TrimSpace(v.Value) }
	if inFile, ok := t.file[key]; ok && t.fileWins {
		if differs(inFile) {
			t.warn(v.Source, "no effect, because %s sets %s, and takes precedence as in Bitnami's image", t.fileName, key)
		}
		return
	}
	if other, ok := t.settings[key]; ok {
		conflict := differs(other.Value)
		if strings.HasPrefix(other.Source, bitnamiPrefix) != hasBitnamiAlias(key) || isRegistryLevel(name) {
			v, other = other, v
		}
		if conflict {
			t.warn(v.Source+", "+other.Source, "these variables set %s to different values; using %s", key, v.Source)
		}
	}
	t.settings[key] = v
}

// hasBitnamiAlias reports whether KAFKA_X overrides KAFKA_CFG_X in Bitnami's image. It ignores KAFKA_X for other keys.
func hasBitnamiAlias(key string) bool {
	return slices.Contains([]string{
		advertisedKey, listenersKey, protocolsKey, votersKey, "broker.id", "node.id", "process.roles", "inter.broker.listener.name",
		"auto.create.topics.enable", "default.replication.factor", "delete.topic.enable", "log.dirs", "log.flush.interval.messages",
		"log.flush.interval.ms", "log.message.format.version", "log.retention.bytes", "log.retention.hours", "log.segment.bytes",
		"message.max.bytes", "num.partitions", "num.recovery.threads.per.data.dir",
		"offsets.topic.replication.factor", "socket.receive.buffer.bytes", "socket.request.max.bytes", "socket.send.buffer.bytes",
		"ssl.endpoint.identification.algorithm", "transaction.state.log.min.isr", "transaction.state.log.replication.factor",
	}, key)
}

// emptyIsValue reports whether an empty variable sets its key to the empty text. Otherwise it counts as unset, which is
// what compose files and Testcontainers modules mean by it.
func (t *translation) emptyIsValue(key string) bool {
	k, known := config.Lookup(config.ScopeBroker, key)
	if !known || slices.Contains([]string{listenersKey, protocolsKey, "log.dirs", "log.dir"}, key) {
		return false
	}
	isText := k.Type == config.TypeString || k.Type == config.TypeList || k.Type == config.TypePassword
	return isText && (t.file[key] != "" || k.Name == "ssl.endpoint.identification.algorithm" || k.Type == config.TypeList && k.Default != "")
}

// isWindowsPath reports whether backslashes in the value of a key separate directories. No image defines escapes there.
func isWindowsPath(key string) bool {
	return filepath.Separator == '\\' && slices.Contains([]string{".dir", ".dirs", ".location", ".file"}, filepath.Ext(key))
}

// unescape reads a value as a properties file would, because the images write it to one. Unlike there, a line break
// without a backslash does not end the value.
func unescape(raw string) (value string, ok bool) {
	if !strings.Contains(raw, `\`) {
		return strings.TrimSpace(raw), true
	}
	var text strings.Builder
	for line := range strings.Lines(strings.TrimSpace(raw)) {
		body := strings.TrimRight(line, "\r\n")
		if backslashes := len(body) - len(strings.TrimRight(body, `\`)); body != line && backslashes%2 == 0 {
			line = body + `\n`
		}
		text.WriteString(line)
	}
	for e, err := range properties.ParseText("key=" + text.String()) {
		value, ok = e.Value, err == nil
	}
	return value, ok
}

// suggestion returns a hint at the variable that a misspelled name may mean, or "".
func (t *translation) suggestion(key string) string {
	if k, ok := config.Lookup(config.ScopeTopic, key); ok && k.BrokerKey != "" {
		return " (it names a topic key; did you mean " + t.variableOf(k.BrokerKey) + "?)"
	}
	if strings.HasPrefix(key, listenerPrefix) {
		return t.listenerSuggestion(key)
	}
	variables := map[string]string{} // by key
	for _, name := range slices.Concat(bitnamiVariables(), commonVariables()) {
		variables[keyOf(name)] = cmp.Or(variables[keyOf(name)], name)
	}
	for _, k := range config.Keys(config.ScopeBroker) {
		variables[k.Name] = t.variableOf(k.Name)
	}
	variables["zookeeper.connect"] = t.variableOf("zookeeper.connect")
	candidates := slices.Sorted(maps.Keys(variables))
	if near, ok := human.Nearest(key, candidates); ok {
		return " (did you mean " + variables[near] + "?)"
	}
	if word, rest, _ := strings.Cut(key, "."); len(word) <= len("config") && strings.HasPrefix(word, "c") && isKey(rest) { // a misspelled CFG
		return " (did you mean " + bitnamiPrefix + spell(rest) + "?)"
	}
	return ""
}

// listenerSuggestion is suggestion for a key with the prefix of a listener, and possibly that of a SASL mechanism.
func (t *translation) listenerSuggestion(key string) string {
	words := strings.Split(key, ".")
	for _, n := range []int{3, 4} {
		n = min(n, len(words))
		if near, ok := config.Nearest(config.ScopeBroker, strings.Join(words[n:], ".")); ok {
			return " (did you mean " + t.variableOf(strings.Join(words[:n], ".")+"."+near) + "?)"
		}
	}
	return ""
}

// matchListenerKeys consumes the variables of single listeners. The naming rule turns the single underscores in
// SASL_SSL or SCRAM_SHA_256 into periods, so the names of listeners and mechanisms are restored.
func (t *translation) matchListenerKeys() {
	listeners := append(t.listenerNames(), t.httpsListenerNames()...)
	slices.SortStableFunc(listeners, func(a, b string) int { return len(b) - len(a) })
	dotted := strings.NewReplacer("_", ".", "-", ".")
	for _, name := range t.names() {
		written := strings.TrimPrefix(keyOf(name), listenerPrefix)
		key, matched := listenerPrefix+written, false
		for _, listener := range listeners {
			listener = strings.ToLower(listener) + "."
			if !strings.HasPrefix(dotted.Replace(written), dotted.Replace(listener)) {
				continue
			}
			candidate := listenerPrefix + listener + strings.Replace(written[len(listener):], "scram.sha.", "scram-sha-", 1)
			if !matched || !isKey(key) && isKey(candidate) {
				key, matched = candidate, true
			}
		}
		if !matched && t.variables[name] != "" {
			if !t.rejectTypo(t.nameOf(name), key) {
				t.warn(t.nameOf(name), "no effect, because it names none of the listeners %s", strings.Join(t.listenerNames(), ", "))
			}
			delete(t.variables, name)
			continue
		}
		t.translate(name, key)
	}
}
