package kerberos

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/security/username"
)

// RulesKey is the configuration key of the rules that map a Kerberos principal to a user name.
const RulesKey = "sasl.kerberos.principal.to.local.rules"

// rules are tried in order. (Kafka classes KerberosShortNamer, KerberosRule.)
type rules []rule

// A rule is RULE:[count:format](match)s/from/to/g/L. DEFAULT is represented by a count of 0.
type rule struct {
	count       int // number of components that the principal must have
	format, to  string
	match, from *regexp.Regexp // from may be nil
	all         bool
	letterCase  string
}

func parseRules(texts []string) (rules, error) {
	syntax := regexp.MustCompile(`^RULE:\[([1-9]):([^\]]*)](\([^)]*\))?(?:s/([^/]+)/([^/]*)/(g)?)?/?([LU])?$`)
	list := make(rules, len(texts))
	for i, text := range texts {
		if text == "DEFAULT" {
			continue
		}
		m := syntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("%s: want DEFAULT or RULE:[n:format](match)s/from/to/g/L", text)
		}
		list[i] = rule{count: int(m[1][0] - '0'), format: m[2], to: m[5], all: m[6] != "", letterCase: m[7]}
		if err := list[i].compile(m[3], m[4]); err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
	}
	return list, nil
}

func (r *rule) compile(match, from string) (err error) {
	if match != "" {
		match = "^" + match + "$"
	}
	if r.match, err = regexp.Compile(match); err != nil {
		return err
	}
	if _, err = expand(r.format, make([]string, r.count+1)); err != nil || from == "" {
		return err
	}
	if r.from, err = regexp.Compile(from); err == nil {
		_, err = expand(r.to, r.from.SubexpNames())
	}
	return err
}

// expand replaces $0 to $9 in template with values. A backslash escapes the next character.
func expand(template string, values []string) (string, error) {
	var text []byte
	for i := 0; i < len(template); i++ {
		c, next := template[i], template[i+1:min(i+2, len(template))]
		switch n, err := strconv.Atoi(next); {
		case c == '$' && (err != nil || n >= len(values)):
			return "", fmt.Errorf("$%s: want $0 to $%d", next, len(values)-1)
		case c == '$':
			text, i = append(text, values[n]...), i+1
		case c == '\\':
			text, i = append(text, next...), i+1
		default:
			text = append(text, c)
		}
	}
	return string(text), nil
}

func (list rules) apply(components []string, realm, ownRealm string) (string, error) {
	if len(components) == 0 || len(components) > 2 || strings.ContainsAny(strings.Join(components, "")+realm, "/@") {
		return "", errors.New("unsupported principal name: want NAME@REALM or NAME/HOST@REALM")
	}
	for _, r := range list {
		switch user, fits := r.apply(components, realm, ownRealm); {
		case fits && (user == "" || strings.ContainsAny(user, "/@")):
			return "", fmt.Errorf("%s maps the principal to %q, but a user name must not be empty or contain / or @", RulesKey, user)
		case fits:
			return username.Finish(user, r.letterCase, r.format+r.to)
		}
	}
	return "", errors.New("no rule in " + RulesKey + " matches the principal")
}

func (r rule) apply(components []string, realm, ownRealm string) (user string, fits bool) {
	if r.count == 0 {
		return components[0], realm == ownRealm
	}
	user, _ = expand(r.format, append([]string{realm}, components...))
	if r.count != len(components) || !r.match.MatchString(user) {
		return "", false
	}
	return r.replace(user), true
}

func (r rule) replace(name string) (replaced string) {
	if r.from == nil {
		return name
	}
	end, groups := 0, r.from.FindAllStringSubmatch(name, -1)
	for i, at := range r.from.FindAllStringIndex(name, -1) {
		if i == 0 || r.all {
			to, _ := expand(r.to, groups[i]) // validated by compile
			replaced, end = replaced+name[end:at[0]]+to, at[1]
		}
	}
	return replaced + name[end:]
}
