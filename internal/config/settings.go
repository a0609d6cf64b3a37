package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// readings holds a value in the two ways that its file can be read.
type readings struct {
	value string // as its author sees it

	// undecoded is the value as Kafka reads it, and as gregor did before it detected encodings: each byte of a
	// properties file is one ISO-8859-1 character.
	undecoded string
}

// A setting is one key and its unvalidated value.
type setting struct {
	readings
	name     string
	raw      string // the value as it is spelled, with escapes and variables
	source   string // the file, "--set", Variable.Source, or "" for a default
	line     int    // 0 unless source is a file
	variable bool   // the setting is a Variable
	provided bool   // the value comes from a config provider and may be a secret
	invalid  bool   // an error has been reported, and the value is not used
	fragment bool   // the key may be a part of a secret, so no message may quote it
	lost     bool   // reading the file as ISO-8859-1 does not find the key, because of a byte order mark or UTF-16
}

const providedValue = "(from a provider)"

// shown returns key=value, without the value if that may be a secret.
func (s *setting) shown() string {
	switch {
	case s.secret():
		return s.name
	case s.provided:
		return s.name + "=" + providedValue
	}
	return s.name + "=" + trim(s.raw)
}

// secret reports whether the value must not be shown. An invalid URL of a store may have credentials in any place.
func (s *setting) secret() bool {
	if s.name == TierKey {
		_, err := ParseTierURL(trim(s.value))
		return err != nil
	}
	return MayBeSecret(ScopeBroker, s.name, s.value) && !slices.Contains(clientWords, s.name) || containsSecretSetting(s.value)
}

func (s *setting) problem(severity Severity, err error) Problem {
	return Problem{Severity: severity, Key: s.name, Source: s.source, Line: s.line, Err: err}
}

type settings []setting

func (list settings) find(name string) *setting {
	if i := slices.IndexFunc(list, func(s setting) bool { return s.name == name }); i >= 0 {
		return &list[i]
	}
	return nil
}

func (list settings) value(name string) string {
	if s := list.find(name); s != nil {
		return s.value
	}
	return ""
}

// lastOfEach keeps the last setting of each key and sorts the result by name.
func lastOfEach(list settings) settings {
	slices.Reverse(list)
	slices.SortStableFunc(list, func(a, b setting) int { return cmp.Compare(a.name, b.name) })
	return slices.CompactFunc(list, func(a, b setting) bool { return a.name == b.name })
}

// read collects the effective setting of each key, and replaces variables. It returns false if the file cannot be read.
func (r *Report) read(in Input) bool {
	if in.Text != nil {
		data, err := textfile.ReadBytes(in.Text)
		if err != nil {
			r.add(Problem{Severity: SeverityError, Source: in.Source, Err: err})
		}
		if err != nil || !r.readFile(data, in.Source) {
			return false
		}
	}
	for _, v := range in.Variables {
		r.settings = append(r.settings, setting{name: v.Key, readings: readings{v.Value, v.Value}, raw: cmp.Or(v.Raw, v.Value), source: v.Source, variable: true})
	}
	for _, o := range in.Overrides {
		name, value, ok := strings.Cut(o, "=")
		if name, value = strings.TrimSpace(name), strings.TrimSpace(value); !ok || name == "" {
			r.add(Problem{Severity: SeverityError, Err: fmt.Errorf("--set %s: want key=value", leadingKey(o))})
			continue
		}
		r.settings = append(r.settings, setting{name: name, readings: readings{value, value}, raw: value, source: "--set"})
	}
	for _, d := range in.Defaults {
		name, value, _ := strings.Cut(d, "=")
		if r.settings.find(name) == nil && (name != "log.dirs" || r.settings.find("log.dir") == nil) {
			r.settings = append(r.settings, setting{name: name, readings: readings{value, value}, raw: value})
		}
	}
	r.settings = lastOfEach(r.settings)
	r.provide()
	return true
}

// readFile appends the settings of a properties file. It returns false if the rest of the file cannot be trusted to be settings.
func (r *Report) readFile(data []byte, source string) bool {
	decoded, err := textfile.DecodeProperties(data)
	if err != nil {
		p := Problem{Severity: SeverityError, Source: source, Err: err}
		if at, ok := errors.AsType[*textfile.LineError](err); ok {
			p.Line, p.Err = at.Line, at.Err
		}
		r.add(p)
		return false
	}
	undecoded := map[string]string{}
	for p := range properties.Parse(data) {
		undecoded[p.Key] = p.Value
	}
	previous := map[string]setting{}
	for e, err := range ParseProperties(string(decoded)) {
		s := setting{name: e.Key, readings: readings{e.Value, e.Value}, raw: e.Raw, source: source, line: e.Line, fragment: MayBeFragment(e)}
		if value, found := undecoded[e.Key]; found {
			s.undecoded = value
		} else {
			s.lost = true
		}
		if syntax, ok := errors.AsType[*properties.SyntaxError](err); ok {
			if s.fragment {
				r.add(Problem{Severity: SeverityError, Source: source, Line: syntax.Line, Err: errors.New(syntax.Reason)})
				return false
			}
			s.invalid = true
			r.add(s.problem(SeverityError, fmt.Errorf("%s: %s", s.name, syntax.Reason)))
		}
		if first, repeated := previous[s.name]; repeated && !s.fragment && trim(first.value) != trim(s.value) {
			r.add(first.problem(SeverityInfo, fmt.Errorf("%s is set again on line %d, which takes precedence", s.name, s.line)))
		}
		previous[s.name], r.settings = s, append(r.settings, s)
	}
	return true
}
