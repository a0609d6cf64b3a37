package config

import (
	"errors"
	"io"
	"strings"
	"time"
)

// A Channel is the configuration as one listener, one SASL mechanism of it, or a client sees it: a key with the prefix of the
// listener wins over the key alone. Methods take keys without prefix. (Kafka: AbstractConfig.valuesWithPrefixOverride.)
type Channel struct {
	b        *Broker
	prefixes []string // the strongest first; none for a client
}

// Channel returns the view of a listener.
func (b *Broker) Channel(listener string) Channel {
	return Channel{b, []string{"listener.name." + strings.ToLower(listener) + "."}}
}

// ParseClient reads the properties of a client of Kafka's, as --command-config names them. Keys that brokers have as well are
// checked; the others, such as security.protocol, are there for Get.
func ParseClient(text io.Reader, source string) (Channel, error) {
	settings, err := readSettings(text, source, nil)
	b := &Broker{static: map[string]string{}}
	problems := []error{err, provide(settings)}
	for _, s := range settings {
		if b.static[s.name] = s.value; strings.HasPrefix(s.name, "ssl.") || strings.HasPrefix(s.name, "sasl.") {
			b.static[s.name], err = new(noEffect).check(s)
			problems = append(problems, err)
		}
	}
	return Channel{b: b}, errors.Join(problems...)
}

// OfMechanism returns the view of one SASL mechanism of a listener. A client has one mechanism, and one view.
func (c Channel) OfMechanism(mechanism string) Channel {
	if c.IsClient() {
		return c
	}
	listener := c.prefixes[len(c.prefixes)-1]
	return Channel{c.b, []string{listener + strings.ToLower(mechanism) + ".", listener}}
}

// IsClient reports whether these are the properties of a client.
func (c Channel) IsClient() bool { return len(c.prefixes) == 0 }

// Name returns the name under which a key was given, for errors.
func (c Channel) Name(key string) string {
	for _, prefix := range c.prefixes {
		if c.b.IsSet(prefix + key) {
			return prefix + key
		}
	}
	return key
}

// FullName returns a key with the strongest prefix.
func (c Channel) FullName(key string) string {
	if c.IsClient() {
		return key
	}
	return c.prefixes[0] + key
}

// Static returns the view without dynamic values, for what only the owner of server.properties may say.
func (c Channel) Static() Channel { return Channel{&Broker{static: c.b.static}, c.prefixes} }

// Get, IsSet, Bool, Int, Double, Milliseconds, String and List are those of Broker.

func (c Channel) Get(key string) (string, bool)         { return c.b.Get(c.Name(key)) }
func (c Channel) IsSet(key string) bool                 { return c.b.IsSet(c.Name(key)) }
func (c Channel) Bool(key string) bool                  { return c.b.Bool(c.Name(key)) }
func (c Channel) Int(key string) int                    { return c.b.Int(c.Name(key)) }
func (c Channel) Double(key string) float64             { return c.b.Double(c.Name(key)) }
func (c Channel) Milliseconds(key string) time.Duration { return c.b.Milliseconds(c.Name(key)) }
func (c Channel) String(key string) string              { return c.b.String(c.Name(key)) }
func (c Channel) List(key string) []string              { return c.b.List(c.Name(key)) }
