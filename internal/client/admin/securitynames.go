package admin

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file rejects new ACLs and quotas whose names are slips. Brokers accept any name, so such an entry would exist and
// match nobody. Removals are not checked, so that any entry can be removed.

// CheckNewACL returns an error if an ACL is invalid, or if its principal or its resource cannot be meant as written.
func CheckNewACL(b acl.Binding) error {
	_, user := b.Principal.Split()
	return cmp.Or(b.Check(), checkUserName(user), checkResourceName(b.Pattern))
}

func checkResourceName(p acl.Pattern) error {
	isWildcard := p.Kind == acl.Literal && p.Name == acl.Wildcard
	isTopic := p.Type == acl.Topic
	switch {
	case isWildcard || !isTopic:
		return checkSpaces("resource name", p.Name)
	case strings.Contains(p.Name, ","):
		return fmt.Errorf("no topic can match %.300q: an ACL has one resource, so add one for each topic", p.Name)
	case strings.Contains(p.Name, acl.Wildcard):
		return fmt.Errorf("no topic can match %.300q: * is not a wildcard inside a name; use a prefix instead", p.Name)
	case p.Kind == acl.Prefixed && strings.Trim(p.Name, ".") == "":
		return nil // "." is no topic, but the start of one
	}
	if err := topic.ValidateName(p.Name); err != nil {
		return fmt.Errorf("no topic can match the ACL: %w", err)
	}
	return nil
}

// checkNew returns an error if a name of the entity cannot be meant as written.
func (e QuotaEntity) checkNew() (err error) {
	for _, part := range e {
		switch {
		case part.Name == nil:
		case part.Type == "user":
			err = cmp.Or(err, checkUserName(*part.Name))
		default:
			err = cmp.Or(err, checkSpaces(part.Type, *part.Name))
		}
	}
	return err
}

func checkUserName(name string) error {
	kind, rest, hasKind := strings.Cut(name, ":")
	if hasKind && strings.EqualFold(kind, "user") {
		return fmt.Errorf("the user name %.300q would match nobody, because it includes the principal's type: want %.300q", name, rest)
	}
	return checkSpaces("user name", name)
}

func checkSpaces(what, name string) error {
	if trimmed := strings.TrimSpace(name); trimmed != name {
		return fmt.Errorf("the %s %.300q starts or ends with a space, so it would not match %.300q", what, name, trimmed)
	}
	return nil
}
