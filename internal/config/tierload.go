package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/vfs"
)

const (
	tierEnableKey    = "remote.log.storage.system.enable"
	storageClassKey  = "remote.log.storage.manager.class.name"
	storagePrefixKey = "remote.log.storage.manager.impl.prefix"
	catalogClassKey  = "remote.log.metadata.manager.class.name"
	catalogPrefixKey = "remote.log.metadata.manager.impl.prefix"
)

// isPluginKey reports whether a name that is no broker key has the prefix of a tiered storage plugin.
func (r *Report) isPluginKey(name string) bool {
	return slices.ContainsFunc([]string{storagePrefixKey, catalogPrefixKey}, func(key string) bool {
		prefix := trim(r.settings.value(key))
		if prefix == "" {
			k, _ := Lookup(ScopeBroker, key)
			prefix = k.Default
		}
		return strings.HasPrefix(name, prefix)
	})
}

// loadTier reads the settings of tiered storage into b, and reports their problems.
//
// Earlier releases ignored Kafka's keys for tiered storage. A node that has data therefore starts with a warning, and
// without tiered storage, if it cannot use them. The startup checks reject it if it has tiered topics.
func (r *Report) loadTier(b *Broker, fsys vfs.FS) {
	p := &tierReader{report: r, broker: b, read: map[string]bool{}}
	short := b.String(TierKey) != ""
	switch {
	case short && b.IsSet(tierEnableKey) && !b.Bool(tierEnableKey):
		r.AddError(fmt.Errorf("%s=false contradicts %s: remove one of them", tierEnableKey, TierKey))
		return
	case short:
		b.static[tierEnableKey] = "true"
	case !b.Bool(tierEnableKey):
		p.reportUnread(SeverityWarning, "keys of tiered storage that have no effect, because "+tierEnableKey+" is not true")
		return
	case !b.IsBroker(): // a controller needs only the switch, to accept tiered topics
		p.reportUnread(SeverityInfo, "keys of tiered storage that a controller does not need, ignored")
		return
	}
	t := p.tier()
	if len(p.problems) == 0 {
		t.Optional = !short && hasData(b, fsys)
		b.tier = t
		p.reportUnread(SeverityWarning, "keys that the tiered storage plugins do not have or that do not apply to this store, ignored")
		return
	}
	optional := !short && (!b.IsSet(storageClassKey) || hasData(b, fsys))
	b.static[tierEnableKey], b.tierErr = "false", p.problems[0].Err
	for _, problem := range p.problems {
		if optional {
			problem.Severity, problem.Err = SeverityWarning, fmt.Errorf("%w; tiered storage stays off", problem.Err)
		}
		r.add(r.nameVariables(problem))
	}
}

// hasData reports whether a log directory has been formatted.
func hasData(b *Broker, fsys vfs.FS) bool {
	return slices.ContainsFunc(b.LogDirs(), func(dir string) bool { return exists(fsys, filepath.Join(dir, "meta.properties")) })
}

// A tierReader reads the keys of the plugins, and records their problems and which keys it has read. Its methods take
// full names.
type tierReader struct {
	report   *Report
	broker   *Broker
	read     map[string]bool
	problems []Problem
}

// text returns the value of a key, or "" if it is not set.
func (p *tierReader) text(key string) string {
	p.read[key] = true
	return trim(p.broker.static[key])
}

// fail records a problem at the setting of key, or at the switch if key is not set.
func (p *tierReader) fail(key string, err error) {
	problem := Problem{Severity: SeverityError, Err: err}
	if i := slices.IndexFunc([]string{key, TierKey, tierEnableKey}, func(k string) bool { return p.report.settings.find(k) != nil }); i >= 0 {
		problem = p.report.settings.find([]string{key, TierKey, tierEnableKey}[i]).problem(SeverityError, err)
	}
	p.problems = append(p.problems, problem)
}

// reject records that the value of a key is invalid or missing. It shows the value, so the key must not hold a secret.
func (p *tierReader) reject(key, want string) {
	value := p.text(key)
	if s := p.report.settings.find(key); s != nil && s.provided {
		value = providedValue
	}
	if value == "" {
		p.fail(key, fmt.Errorf("%s is not set: want %s", key, want))
	} else {
		p.fail(key, &ValueError{Key: key, Value: value, Want: want})
	}
}

// required returns the value of a key that must be set.
func (p *tierReader) required(key, want string) string {
	if p.text(key) == "" {
		p.reject(key, want)
	}
	return p.text(key)
}

func (p *tierReader) boolean(key string, otherwise bool) bool {
	switch strings.ToLower(p.text(key)) {
	case "true":
		return true
	case "false":
		return false
	case "":
	default:
		p.reject(key, "true or false")
	}
	return otherwise
}

func (p *tierReader) number(key string, otherwise, low, high int64) int64 {
	if p.text(key) == "" {
		return otherwise
	}
	n, err := parseInteger(p.text(key), 64)
	if err != nil || n < low || n > high {
		p.reject(key, "a whole number, "+strconv.FormatInt(low, 10)+" to "+strconv.FormatInt(high, 10))
		return otherwise
	}
	return n
}

// conflict rejects keys that are set although gregor.tier gives the same setting.
func (p *tierReader) conflict(keys ...string) {
	for _, key := range keys {
		if p.text(key) != "" {
			p.fail(key, fmt.Errorf("%s cannot be combined with %s (--tier), which has the same setting: remove one of them", key, TierKey))
		}
	}
}

// unneeded accepts the unread keys with one of the prefixes. They tune parts of a plugin that gregor does not have.
func (p *tierReader) unneeded(base string, prefixes ...string) {
	for i := range p.report.settings {
		s := &p.report.settings[i]
		if !p.read[s.name] && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s.name, base+prefix) }) {
			p.read[s.name] = true
			p.ignore(s, SeverityInfo, "keys of the tiered storage plugins that gregor does not need, ignored", "")
		}
	}
}

// reportUnread reports the keys with the prefix of a plugin that have not been read.
func (p *tierReader) reportUnread(severity Severity, group string) {
	var known []string
	for key := range p.read {
		known = append(known, key)
	}
	slices.Sort(known)
	for i := range p.report.settings {
		s := &p.report.settings[i]
		if _, isKey := Lookup(ScopeBroker, s.name); isKey || p.read[s.name] || !p.report.isPluginKey(s.name) {
			continue
		}
		hint := ""
		if near, ok := nearest(s.name, known); ok {
			hint = " (did you mean " + near + "?)"
		}
		p.ignore(s, severity, group, hint)
	}
}

func (p *tierReader) ignore(s *setting, severity Severity, group, hint string) {
	problem := s.problem(severity, errors.New(group+": "+s.name+hint))
	problem.group, problem.item = group, s.label()+hint
	p.report.add(problem)
}
