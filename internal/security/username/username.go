// Package username has the last step of the rules that map a certificate's subject or a Kerberos principal to a user name.
// It keeps a client from getting the name of another user in a way that the rule does not show.
package username

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Finish converts a mapped name to lower case if letterCase is "L", and to upper case if it is "U". literal is the text of
// the rule from which the name was built.
//
// It rejects the name of unauthenticated clients, who are often super users, unless the rule spells that name. It also
// rejects a name that the conversion turns into ASCII: "admİn" and "admın" must not become "admin" and "ADMIN".
func Finish(mapped, letterCase, literal string) (string, error) {
	name := mapped
	switch letterCase {
	case "L":
		name = strings.ToLower(mapped)
	case "U":
		name = strings.ToUpper(mapped)
	}
	isAnonymous := security.User(name) == security.Anonymous
	if isAnonymous && !strings.Contains(strings.ToUpper(literal), name) {
		return "", fmt.Errorf("the name %s is reserved for clients that do not authenticate", name)
	}
	if isASCII(name) && !isASCII(mapped) {
		return "", fmt.Errorf("the option %s would turn %+q into %q, which may be another user", letterCase, mapped, name)
	}
	return name, nil
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c > unicode.MaxASCII })
}
