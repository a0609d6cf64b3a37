package host

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Permissions applies a caller's ACLs to subjects. Kafka's ACLs have no type for subjects, so those of topics apply.
type Permissions struct {
	Authorizer *acl.Authorizer
	Caller     *security.Caller
	HasTopic   func(name string) bool
}

// A RecordTest reports whether a reading's Part counts as the subject's record name, for an ACL that denies or for one that allows.
type RecordTest func(r schema.Reading, denies bool) bool

// UnknownRecord is the RecordTest for a subject whose schema is not available. An Allow needs a name with a namespace.
func UnknownRecord(r schema.Reading, denies bool) bool {
	return denies || hasNamespace(r)
}

// hasNamespace reports whether a reading ends in a full record name. That is enough for a Deny, whatever schema someone has registered.
func hasNamespace(r schema.Reading) bool { return !r.NeedsTitle() && strings.Contains(r.Part, ".") }

// On returns the caller's standing for an operation on a subject, and the topic whose ACLs decide it. A Deny on any of the
// subject's readings wins. An Allow counts unless a longer reading is an existing topic, because the subject is then that topic's.
func (p Permissions) On(subject string, op acl.Operation, hasRecord RecordTest) (result acl.Standing, topic string) {
	result, taken := acl.Open, false
	for _, r := range schema.Readings(subject) {
		standing := p.Authorizer.Standing(p.Caller, acl.Action{Operation: op, Type: acl.Topic, Name: r.Topic})
		certain := r.Part == "" || r.IsKeyOrValue()
		switch {
		case standing == acl.Denied:
			if certain || hasNamespace(r) || hasRecord(r, true) {
				return acl.Denied, r.Topic
			}
		case result == acl.Granted: // only a Deny can change that
		case taken && (standing == acl.Granted || result == acl.Closed):
		case standing == acl.Open && result == acl.Closed: // a subject is open only if all its readings are
		case standing == result && !r.NeedsTitle(): // an error names the likely topic, and reveals nothing about the schema
			topic = r.Topic
		case certain || standing != result && hasRecord(r, standing == acl.Closed):
			result, topic = standing, r.Topic
		}
		taken = taken || result != acl.Granted && p.HasTopic(r.Topic)
	}
	return result, topic
}

// Allows reports whether a result of On permits the operation.
func Allows(s acl.Standing) bool { return s == acl.Open || s == acl.Granted }
