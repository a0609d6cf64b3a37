package accessstate

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestNewBrokerIsComparedWithAllOthers(t *testing.T) {
	f := func(others []Protection, authorizer, login bool) {
		t.Helper()
		var records []metadata.Record
		for i, p := range others {
			records = append(records, &metadata.RegisterBrokerRecord{BrokerID: int32(i), BrokerEpoch: 1, Features: []metadata.BrokerFeature{p.Announce()}})
		}
		img, _, err := metadata.NewImage("").Apply(records, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		if a, l := NeedsAuthorizer(img, 9), NeedsLogin(img, 9); (a != "") != authorizer || (l != "") != login {
			t.Errorf("%v: the reasons are %q and %q", others, a, l)
		}
	}
	f(nil, false, false)
	f([]Protection{Authorizer | Login, Authorizer | Login}, true, true)
	f([]Protection{Authorizer | Login, Login}, false, true)
	f([]Protection{Authorizer | Login, Authorizer}, false, false)
}

// Kafka's brokers announce nothing, so only their listeners and the ACLs show what was protected.
func TestDirectoryOfKafka(t *testing.T) {
	f := func(name string, protocols []security.Protocol, principal string, authorizer, login bool) {
		t.Helper()
		broker := &metadata.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 1}
		for _, p := range protocols {
			broker.EndPoints = append(broker.EndPoints, metadata.BrokerEndpoint{Name: p.String(), SecurityProtocol: int16(p)})
		}
		records := []metadata.Record{broker}
		if principal != "" {
			records = append(records, &metadata.AccessControlEntryRecord{
				ID: uuid.New(), ResourceType: int8(acl.Topic), ResourceName: "x", PatternType: int8(acl.Literal),
				Principal: principal, Host: "*", Operation: int8(acl.Read), PermissionType: int8(acl.Allow),
			})
		}
		img, _, err := metadata.NewImage("").Apply(records, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		if reason := NeedsAuthorizer(img, 1); (reason != "") != authorizer {
			t.Errorf("%s: the reason for an authorizer is %q", name, reason)
		}
		if reason := NeedsLogin(img, 1); (reason != "") != login {
			t.Errorf("%s: the reason for a login is %q", name, reason)
		}
	}
	plain, sasl := []security.Protocol{security.Plaintext}, []security.Protocol{security.SASLPlaintext}
	f("open", plain, "", false, false)
	f("only SASL", sasl, "", false, true)
	f("SASL and ACLs", sasl, "User:alice", true, true)
	f("SASL beside PLAINTEXT", append(sasl, plain...), "User:alice", true, false)
	f("certificates", []security.Protocol{security.SSL}, "User:alice", true, false)
	f("restored", nil, "User:alice", true, false)
	f("an ACL for a user who cannot log in", plain, "User:alice", false, false)
	f("an ACL for all users", plain, "User:*", true, false)
	f("an ACL for clients without a login", plain, "User:ANONYMOUS", true, false)
}
