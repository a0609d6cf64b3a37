package config

import (
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// A Channel is the configuration as seen by one listener, by one SASL mechanism of a listener, or by a client. A key
// with the listener's prefix overrides the plain key. Methods take keys without a prefix. (Kafka:
// AbstractConfig.valuesWithPrefixOverride.)
type Channel struct {
	b        *Broker
	prefixes []string // highest precedence first; empty for a client
	hints    []string
}

// Channel returns the view of a listener.
func (b *Broker) Channel(listener string) Channel {
	return Channel{b: b, prefixes: []string{"listener.name." + strings.ToLower(listener) + "."}}
}

// ParseClient reads a Kafka client properties file, as given to --command-config. It validates the ssl.* and sasl.*
// keys that brokers also have. Other keys, such as security.protocol, are available through Get.
func ParseClient(text io.Reader, source string) (Channel, error) {
	r := &Report{}
	r.read(Input{Text: text, Source: source})
	return r.client()
}

// NewClient is ParseClient for properties that are already parsed. It applies no config providers, so the values may come from
// a request. source names them in errors.
func NewClient(values map[string]string, source string) (Channel, error) {
	r := &Report{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name]
		r.settings = append(r.settings, setting{name: name, readings: readings{value, value}, raw: value, source: source})
	}
	return r.client()
}

// ParseRegistryClient is ParseClient for the client of a schema registry. Keys may have the prefix "schema.registry.", as in
// the file of a Kafka client. The ssl.* keys without it are then the Kafka client's, and do not count.
func ParseRegistryClient(text io.Reader, source string) (Channel, error) {
	r := &Report{}
	r.read(Input{Text: text, Source: source})
	var own settings
	for _, s := range r.settings {
		if name, ok := strings.CutPrefix(s.name, "schema.registry."); ok && name != "url" {
			s.name = name
			own = append(own, s)
		}
	}
	if len(own) > 0 {
		r.settings = append(slices.DeleteFunc(r.settings, func(s setting) bool {
			return strings.HasPrefix(s.name, "ssl.") || own.find(s.name) != nil
		}), own...)
	}
	return r.client()
}

func (r *Report) client() (Channel, error) {
	b := &Broker{static: map[string]string{}}
	protocol := strings.ToUpper(trim(r.settings.value("security.protocol")))
	for i := range r.settings {
		s := &r.settings[i]
		b.static[s.name] = s.value
		if k, known := Lookup(ScopeBroker, s.name); known && !s.invalid && (strings.HasPrefix(k.Name, "ssl.") || strings.HasPrefix(k.Name, "sasl.")) {
			b.static[s.name], _ = r.check(s)
		}
		if !s.invalid && (!strings.HasPrefix(s.name, "ssl.") || !strings.HasSuffix(protocol, "PLAINTEXT")) {
			r.checkClientSpelling(s)
		}
	}
	return Channel{b: b, hints: r.hints()}, r.Err()
}

// Hints returns the client settings that may not mean what their author intended, such as a password in quotes. They
// are possible causes of a failed authentication, and never contain a secret.
func (c Channel) Hints() []string { return c.hints }

// OfMechanism returns the view of one SASL mechanism of a listener. For a client, which has only one mechanism, it
// returns c.
func (c Channel) OfMechanism(mechanism string) Channel {
	if c.IsClient() {
		return c
	}
	listener := c.prefixes[len(c.prefixes)-1]
	return Channel{b: c.b, prefixes: []string{listener + strings.ToLower(mechanism) + ".", listener}}
}

// Listener returns the name of the listener in lower case, or "" for a client.
func (c Channel) Listener() string {
	if c.IsClient() {
		return ""
	}
	return strings.TrimSuffix(strings.TrimPrefix(c.prefixes[len(c.prefixes)-1], "listener.name."), ".")
}

// IsClient reports whether these are the properties of a client.
func (c Channel) IsClient() bool { return len(c.prefixes) == 0 }

// Name returns the full name under which a key is set, for use in error messages.
func (c Channel) Name(key string) string {
	for _, prefix := range c.prefixes {
		if c.b.IsSet(prefix + key) {
			return prefix + key
		}
	}
	return key
}

// FullName returns the key with the most specific prefix.
func (c Channel) FullName(key string) string {
	if c.IsClient() {
		return key
	}
	return c.prefixes[0] + key
}

// Static returns the view without dynamic values. Use it for settings that only server.properties may control.
func (c Channel) Static() Channel {
	return Channel{b: &Broker{static: c.b.static}, prefixes: c.prefixes}
}

// Get, IsSet, Bool, Int, Double, Milliseconds, String and List work like the methods of Broker.

func (c Channel) Get(key string) (string, bool)         { return c.b.Get(c.Name(key)) }
func (c Channel) IsSet(key string) bool                 { return c.b.IsSet(c.Name(key)) }
func (c Channel) Bool(key string) bool                  { return c.b.Bool(c.Name(key)) }
func (c Channel) Int(key string) int                    { return c.b.Int(c.Name(key)) }
func (c Channel) Double(key string) float64             { return c.b.Double(c.Name(key)) }
func (c Channel) Milliseconds(key string) time.Duration { return c.b.Milliseconds(c.Name(key)) }
func (c Channel) String(key string) string              { return c.b.String(c.Name(key)) }
func (c Channel) List(key string) []string              { return c.b.List(c.Name(key)) }
