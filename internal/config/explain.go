package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// An Explanation describes a key in one scope.
type Explanation struct {
	Key         string  `json:"key"`
	Scope       string  `json:"scope"` // broker, topic, group or client-metrics
	Description string  `json:"description"`
	Type        string  `json:"type"`
	Default     *string `json:"default"` // nil if the key has no value by default
	Allowed     string  `json:"allowed"` // the allowed values in words
	Dynamic     string  `json:"dynamic"` // no, per broker, cluster-wide, or yes for keys of other scopes
	Used        bool    `json:"used"`    // the key has an effect in gregor
	Reason      string  `json:"reason,omitempty"`

	BrokerKey  string   `json:"brokerKey,omitempty"`  // supplies the default of a topic or group key
	TopicKey   string   `json:"topicKey,omitempty"`   // overrides a broker key for one topic
	Precedence []string `json:"precedence,omitempty"` // the keys of the same setting, of which the first that is set applies
	LastKafka  string   `json:"lastKafkaRelease,omitempty"`
}

var scopeOrder = []Scope{ScopeBroker, ScopeTopic, ScopeGroup, ScopeClientMetrics}

// Explain describes a key in each scope that has it. If none has it, the error suggests similar keys.
func Explain(name string) (list []Explanation, _ error) {
	for _, scope := range scopeOrder {
		if k, ok := Lookup(scope, name); ok {
			list = append(list, k.explain())
		}
	}
	if list != nil {
		return list, nil
	}
	message := fmt.Sprintf("unknown configuration key %q", name)
	if similar := similarKeys(name); len(similar) > 0 {
		return nil, fmt.Errorf("%s; did you mean %s?", message, strings.Join(similar, ", "))
	}
	return nil, errors.New(message + ": want a key of a broker, topic, group or client metrics subscription")
}

// KeyNames returns the sorted names of the current keys of all scopes.
func KeyNames() (names []string) {
	for _, scope := range scopeOrder {
		for _, k := range Keys(scope) {
			names = append(names, k.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// similarKeys returns the keys that are closest to a misspelled name, or else the shortest ones that contain it. The name
// may be spelled as an environment variable.
func similarKeys(name string) (similar []string) {
	const most = 5
	name, _, _ = strings.Cut(strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(name)), "=")
	name = strings.TrimPrefix(strings.TrimSpace(name), "kafka.")
	for _, scope := range scopeOrder {
		if near, ok := Nearest(scope, name); ok && !slices.Contains(similar, near) {
			similar = append(similar, near)
		}
	}
	if slices.Contains(similar, name) {
		return []string{name}
	}
	if similar == nil && len(name) >= 3 {
		similar = slices.DeleteFunc(KeyNames(), func(key string) bool { return !strings.Contains(key, name) })
		slices.SortStableFunc(similar, func(a, b string) int { return len(a) - len(b) })
	}
	return similar[:min(len(similar), most)]
}

func (k *Key) explain() Explanation {
	e := Explanation{
		Key: k.Name, Scope: nameOf(scopes, k.Scope), Description: k.Doc, Type: nameOf(types, k.Type), Allowed: k.want(),
		Dynamic: k.dynamicWords(), Used: k.Ignored == nil, BrokerKey: k.BrokerKey, LastKafka: k.LastKnown,
	}
	if k.Type == TypePassword {
		e.Allowed = "text"
	}
	if k.HasDefault {
		e.Default = new(k.Default)
	}
	if k.Ignored != nil {
		e.Reason = k.Ignored.Because
	}
	if name, ok := brokerKeyOfGroupKey(k); ok && k.Scope == ScopeGroup {
		e.BrokerKey = name
	}
	if k.Scope != ScopeBroker {
		return e
	}
	for _, d := range NodeDefaults() {
		if value, ok := strings.CutPrefix(d, k.Name+"="); ok {
			e.Default = &value
		}
	}
	names := synonyms(k.Name)
	if len(names) > 1 {
		e.Precedence = names
	}
	if i := slices.IndexFunc(Keys(ScopeTopic), func(t *Key) bool { return t.BrokerKey == names[0] }); i >= 0 {
		e.TopicKey = Keys(ScopeTopic)[i].Name
	}
	return e
}

// dynamicWords says whether a change to a key takes effect on a running gregor node. For a key that gregor ignores, it
// says whether the change is accepted.
func (k *Key) dynamicWords() string {
	switch {
	case k.Scope != ScopeBroker:
		return "yes"
	case k.Dynamic == ReadOnly || restartOnly(k.Name) || k.Ignored == nil && new(Broker).WithoutEffect(k.Scope, k.Name) != "":
		return "no"
	case k.Dynamic == PerBroker:
		return "per broker"
	}
	return "cluster-wide"
}

// restartOnly reports whether a running broker rejects a change to a key that Kafka's table marks as dynamic.
func restartOnly(name string) bool {
	if strings.HasPrefix(name, "ssl.") {
		return !strings.HasPrefix(name, "ssl.keystore.") && !strings.HasPrefix(name, "ssl.truststore.") && name != "ssl.key.password"
	}
	return slices.Contains([]string{
		"listeners", protocolMapKey, "principal.builder.class", "sasl.enabled.mechanisms", "sasl.mechanism.inter.broker.protocol",
		"sasl.kerberos.principal.to.local.rules",
	}, name)
}

func nameOf[T comparable](names map[string]T, value T) string {
	for name, v := range names {
		if v == value {
			return name
		}
	}
	return ""
}
