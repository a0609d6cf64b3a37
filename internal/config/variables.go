package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A Variable is a setting that comes from the environment. Package envconfig creates them.
type Variable struct {
	Key, Value string
	Raw        string // the value before escapes were replaced, or ""
	Source     string // the names of the variables, separated by ", "; "" for a default
}

// label returns the name under which the user has set a key.
func (s *setting) label() string {
	if s.variable && s.source != "" {
		return s.source
	}
	return s.name
}

// AddAt records a message about environment variables or another source of settings.
func (r *Report) AddAt(severity Severity, source, message string) {
	r.add(Problem{Severity: severity, Source: source, Err: errors.New(message)})
}

// WithVariables adds the names of the variables that set the keys in an error of the startup.
func (r *Report) WithVariables(err error) error {
	return r.nameVariables(Problem{Err: err}).located()
}

// nameVariables locates a problem at all variables whose keys its message names. It also appends the variables that
// would set the other keys of the message, because the remedy is usually one of those.
func (r *Report) nameVariables(p Problem) Problem {
	if r.variableOf == nil {
		return p
	}
	var set, unset []string
	for i, word := range wordsOf(p.Err.Error()) {
		s := r.settings.find(word)
		if topicKey, ok := Lookup(ScopeTopic, word); s == nil && ok {
			s = r.settings.find(topicKey.BrokerKey)
		}
		_, known := Lookup(ScopeBroker, word)
		switch {
		case s != nil && s.variable && s.source != "":
			set = appendNew(set, strings.Split(s.source, ", ")...)
		case known && (s == nil || s.source == "") && (i == 0 || strings.Contains(word, ".")):
			unset = appendNew(unset, r.variableOf(word))
		}
	}
	if len(set) > 0 {
		if s := r.settings.find(p.Key); s != nil && p.Line > 0 {
			set = slices.Insert(set, 0, p.Where())
		}
		p.Source, p.Line = strings.Join(set, ", "), 0
	}
	if len(unset) > 0 && p.Line == 0 && p.Severity != SeverityInfo {
		p.Err = fmt.Errorf("%w (not set: %s)", p.Err, strings.Join(unset, ", "))
	}
	return p
}

func appendNew(list []string, items ...string) []string {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// An Origin is the effective static value of a key, and where it was set.
type Origin struct {
	Key    string `json:"key"`
	Value  string `json:"value"`            // "" if Secret is set
	Secret bool   `json:"secret,omitempty"` // the value is or may be a secret
	Source string `json:"source"`           // FILE:LINE, "--set", the names of variables, or "default"
}

// Origins returns the keys that are set, sorted by name. It omits unknown keys that may be part of a secret.
func (r *Report) Origins() []Origin {
	shown := slices.DeleteFunc(slices.Clone(r.settings), func(s setting) bool { return s.fragment })
	list := make([]Origin, len(shown))
	for i, s := range shown {
		list[i] = Origin{Key: s.name, Secret: s.secret() || s.provided, Source: s.problem("", nil).Where()}
		if !list[i].Secret {
			list[i].Value = trim(s.value)
		}
		if list[i].Source == "" {
			list[i].Source = "default"
		}
	}
	return list
}
