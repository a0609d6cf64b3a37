package host

import (
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// Permissions applies a caller's ACLs to subjects. Kafka's ACLs have no type for subjects, so those of topics apply.
type Permissions struct {
	Authorizer *acl.Authorizer
	Caller     *security.Caller
	HasTopic   func(name string) bool
}

// A TitleTest reports whether a subject counts as having a title, for an ACL that denies or for one that allows.
type TitleTest func(title string, denies bool) bool

// UnknownTitle is the TitleTest for a subject whose schema is not available.
func UnknownTitle(_ string, denies bool) bool { return denies }

// On returns the caller's standing for an operation on a subject, and the topic whose ACLs decide it. A Deny on any of the
// subject's readings wins. An Allow counts unless a longer reading is an existing topic, because the subject is then that topic's.
func (p Permissions) On(subject string, op acl.Operation, hasTitle TitleTest) (result acl.Standing, topic string) {
	result, taken := acl.Open, false
	for _, r := range schema.Readings(subject) {
		standing := p.Authorizer.Standing(p.Caller, acl.Action{Operation: op, Type: acl.Topic, Name: r.Topic})
		switch {
		case standing == acl.Denied:
			if !r.NeedsTitle() || hasTitle(r.Part, true) {
				return acl.Denied, r.Topic
			}
		case result == acl.Granted: // only a Deny can change that
		case taken && (standing == acl.Granted || result == acl.Closed):
		case standing == acl.Open && result == acl.Closed: // a subject is open only if all its readings are
		case !r.NeedsTitle() || standing != result && hasTitle(r.Part, standing == acl.Closed):
			result, topic = standing, r.Topic
		}
		taken = taken || result != acl.Granted && p.HasTopic(r.Topic)
	}
	return result, topic
}

// Allows reports whether a result of On permits the operation.
func Allows(s acl.Standing) bool { return s == acl.Open || s == acl.Granted }
