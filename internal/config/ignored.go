package config

import (
	"errors"
	"fmt"
	"strings"
)

// An IgnoreReason explains why gregor accepts a group of Kafka's keys but does not use them.
type IgnoreReason struct {
	id      string // as in the second column of docs.tsv
	Title   string // names the group of keys
	Because string // completes the sentence "gregor ignores these keys because ..."

	// Severity is that of setting such a key. It is SeverityWarning if an operator could rely on the key, and
	// SeverityInfo if the key only tunes a part that gregor does not have.
	Severity Severity
}

// ignoreReasons lists the reasons in the order of docs/configuration-reference.md.
var ignoreReasons = []*IgnoreReason{
	{"threads", "Thread pools", "it runs its work on goroutines instead of fixed thread pools", SeverityInfo},
	{"internals", "Tuning of Kafka's internals", "it implements the mechanism differently and does not make it configurable", SeverityInfo},
	{"metrics", "Metrics reporters", "it serves Prometheus metrics over HTTP instead of using Java reporters", SeverityWarning},
	{"assertions", "OAuth assertions", "it does not request tokens with JWT bearer assertions", SeverityWarning},
	{"scopes", "OAuth scopes", "it authorizes by the token's subject and does not read the scopes of signed tokens", SeverityInfo},
	{"builtin", "Plugins of tiered storage", "it has these plugins built in, and they use the inter-broker listener", SeverityInfo},
	{"unreleased", "Features in development", "it does not implement features that Kafka has not finished", SeverityWarning},
	{"removed", "Keys of older Kafka releases", "only older Kafka releases support the setting", SeverityWarning},
}

// ignoreReason returns the reason with the given ID, or nil for the empty ID.
func ignoreReason(id string) *IgnoreReason {
	for _, r := range ignoreReasons {
		if r.id == id {
			return r
		}
	}
	if id != "" {
		panic("BUG: docs.tsv: unknown reason " + id)
	}
	return nil
}

// addIgnored reports a setting of a key that gregor ignores. An empty or default value asks for nothing, so it is never
// a warning.
func (r *Report) addIgnored(s *setting, k *Key) {
	p := s.problem(k.Ignored.Severity, fmt.Errorf("%s has no effect in gregor, because %s", s.name, k.Ignored.Because))
	p.item = s.label()
	switch value := trim(s.value); {
	case p.Severity == SeverityInfo || value == "" || k.HasDefault && strings.EqualFold(value, k.Default):
		p.Severity, p.group = SeverityInfo, "Kafka keys that gregor does not need, ignored"
	case k.Old():
		p.group, p.Err = "keys of older Kafka releases, ignored", fmt.Errorf("%s has no effect: Kafka %s was the last release with this key", s.name, k.LastKnown)
	default:
		p.group = "Kafka keys that have no effect in gregor, because " + k.Ignored.Because
	}
	r.add(p)
}

// addUnknown reports a setting of a key that is not a broker key.
func (r *Report) addUnknown(s *setting) {
	item := s.name
	if k, ok := Lookup(ScopeTopic, s.name); ok && k.BrokerKey != "" {
		item += " (a topic key; did you mean " + k.BrokerKey + "?)"
	} else if near, ok := Nearest(ScopeBroker, s.name); ok {
		item += " (did you mean " + near + "?)"
	}
	p := s.problem(SeverityWarning, errors.New("unknown configuration key "+item))
	p.group, p.item = "unknown configuration keys, ignored", item
	r.add(p)
}
