package tlsconf

//lint:file-ignore ST1005 the texts are those of Kafka

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/gregor-kafka/gregor/internal/security/username"
)

// rules holds ssl.principal.mapping.rules. The first rule that matches a whole distinguished name and gives a name
// determines the user. Patterns use RE2, so matching takes linear time even though the client chooses the name. (Kafka class
// SslPrincipalMapper, as of 4.5.)
type rules []rule

// A rule is RULE:pattern/replacement/[LU]. The zero value is DEFAULT.
type rule struct {
	pattern, replacement, letterCase string // as written

	whole    *regexp.Regexp // the anchored pattern
	template string         // the replacement, for regexp.Expand
}

func (r rule) isDefault() bool { return r.whole == nil }

func anchored(pattern string) string { return `^(?:` + pattern + `)$` }

func parseRules(text string) (list rules, err error) {
	const field = `((?:\\.|[^\\/])*)/`
	syntax := regexp.MustCompile(`\s*(DEFAULT|RULE:` + field + field + `([LU]?))?([^,]*?)\s*(?:,|$)`)
	for _, m := range syntax.FindAllStringSubmatch(text, -1) {
		switch known, rest := m[1], m[5]; {
		case rest != "":
			return nil, fmt.Errorf("Invalid rule: `%s`, unmatched substring: `%s`; want DEFAULT or RULE:pattern/replacement/[LU]", known+rest, rest)
		case known == "DEFAULT":
			list = append(list, rule{})
		case known != "":
			r, err := newRule(m[2], m[3], m[4])
			if err != nil {
				return nil, fmt.Errorf("Invalid rule: `%s`: %w", known, err)
			}
			list = append(list, r)
		}
	}
	return list, nil
}

func newRule(pattern, replacement, letterCase string) (r rule, err error) {
	// RE2 accepts [a[b]] and [a&&b], but interprets them differently from Java.
	if regexp.MustCompile(`^(?:\\.|[^\\])*\[(?:\\.|[^\\\]])*(?:\[|&&)`).MatchString(pattern) {
		return r, errors.New("unions and intersections of character classes are not supported")
	}
	r = rule{pattern: pattern, replacement: replacement, letterCase: letterCase}
	if _, err = regexp.Compile(pattern); err == nil { // a)(b is valid only between the anchors
		r.whole, err = regexp.Compile(anchored(pattern))
	}
	if err != nil {
		return r, fmt.Errorf("%w (look-around, back references and possessive quantifiers are not supported)", err)
	}
	r.template, err = template(r.whole, replacement)
	return r, err
}

// template converts a replacement string of Java's Matcher to a template for regexp.Expand. In Java, a backslash
// escapes, and $ consumes as many digits as form a valid group number. Kafka keeps a reference to a missing group as
// literal text.
func template(pattern *regexp.Regexp, replacement string) (text string, err error) {
	text = regexp.MustCompile(`\\.|\$(?:\d+|\{\w+\})?`).ReplaceAllStringFunc(replacement, func(token string) string {
		switch {
		case token[0] == '\\':
			return strings.ReplaceAll(token[1:], "$", "$$")
		case token == "$" || token[1] == '{':
			if pattern.SubexpIndex(strings.Trim(token, "${}")) < 0 {
				err = fmt.Errorf("%s does not refer to a group of the pattern", token)
			}
			return token
		}
		group, end := 0, 1
		for ; end < len(token) && group*10+int(token[end]-'0') <= pattern.NumSubexp(); end++ {
			group = group*10 + int(token[end]-'0')
		}
		if end == 1 {
			return "$" + token
		}
		return fmt.Sprintf("${%d}%s", group, token[end:])
	})
	return text, err
}

var errNoRule = errors.New("no rule matches and gives a name")

// apply returns the user name for a distinguished name. Unlike Kafka, it skips a rule that gives an empty name, because all
// subjects for which that happens would be one user.
func (list rules) apply(dn string) (string, error) {
	for _, r := range list {
		if r.isDefault() {
			return dn, nil
		}
		if name := r.expand(dn); name != "" {
			return username.Finish(name, r.letterCase, r.replacement)
		}
	}
	return "", errNoRule
}

// expand returns the replacement for a distinguished name, or "" if the pattern does not match all of it.
func (r rule) expand(dn string) string {
	match := r.whole.FindStringSubmatchIndex(dn)
	if match == nil {
		return ""
	}
	return string(r.whole.ExpandString(nil, r.template, dn, match))
}
