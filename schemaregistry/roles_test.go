package schemaregistry_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// The permission tables are in this package because its node has every feature. The console has its own, in routetable_test.go.

// roles are the users of the tables. The super user comes last, and may do everything.
var roles = []string{"anonymous", "denied-tenant", "denied-auditor", "auditor", "tenant", "operator", "root"}

// The sets of roles that a row permits.
const (
	everyone       = "anonymous denied-tenant denied-auditor auditor tenant operator"
	topicOwners    = "tenant"
	topicViewers   = "tenant auditor"
	clusterViewers = "auditor operator"
	operators      = "operator"
	onlyRoot       = ""
)

// hidden starts the names of the topics, groups and subjects that only the super user may see.
const hidden = "classified"

// withRoles runs a test on a node that has the topics and groups orders and hidden, and a deleted topic for each. Its ports 9092
// and 9093 are for anonymous clients of the broker and the controller, and 9094 and 9095 for the others.
func withRoles(t *testing.T, test func(*node), settings ...string) {
	withStoppedNode(t, func(n *node) {
		settings = append(settings,
			"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@n1:9095", "controller.listener.names=NODES,OPEN",
			"listeners=PLAINTEXT://n1:9092,OPEN://n1:9093,USERS://n1:9094,NODES://n1:9095,BROKERS://n1:9096", "inter.broker.listener.name=BROKERS",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OPEN:PLAINTEXT,USERS:SASL_PLAINTEXT,NODES:SASL_PLAINTEXT,BROKERS:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			plainUsers("users", roles[1:len(roles)-1]...), plainUsers("nodes", roles[1:len(roles)-1]...), plainUsers("brokers"),
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "offsets.topic.replication.factor=1",
			"gregor.registry.anonymous=true", "gregor.http.listener=n1:80", "gregor.undelete.grace.ms=3600000")
		n.start(append(settings, "super.users=User:ANONYMOUS;User:root")...)
		var offsets kadm.Offsets
		for _, name := range []string{"orders", hidden} {
			n.check(n.tryCreate(name, 1, "cleanup.policy=compact"))
			n.check(n.tryCreate(name+".deleted", 1))
			time.Sleep(time.Second)
			n.wantAccepted(name, record.Record{Key: []byte("k"), Value: []byte("v")})
			offsets.AddOffset(name, 0, 0, -1)
		}
		for _, name := range []string{"orders", hidden} {
			n.check(n.withAdmin(func(a *kadm.Client) error { return a.CommitAllOffsets(n.Context(), name, offsets) }))
			n.check(n.withAdmin(func(a *kadm.Client) error { return errorOf(a.DeleteTopic(n.Context(), name+".deleted")) }))
		}
		for _, kind := range []string{"topic:", "group:"} {
			n.allow("tenant", "all", kind+"orders*")
			n.allow("denied-tenant", "all", kind+"*")
			n.allow("auditor", "describe", kind+"*")
			n.allow("denied-auditor", "describe", kind+"*")
			for _, user := range []string{"denied-tenant", "denied-auditor"} {
				n.addACLs(acl.Deny, user, "all", kind+"orders")
				n.addACLs(acl.Deny, user, "all", kind+"orders.*")
			}
			n.addACLs(acl.Deny, "*", "all", kind+hidden)
			n.addACLs(acl.Deny, "*", "all", kind+hidden+".*")
		}
		n.allow("auditor", "describe,describeconfigs", "cluster")
		n.allow("denied-auditor", "describe,describeconfigs", "cluster")
		n.addACLs(acl.Deny, "denied-auditor", "all", "cluster")
		n.allow("operator", "alter,alterconfigs", "cluster")
		n.start(append(settings, "super.users=User:root")...)
		time.Sleep(30 * time.Second) // for the first samples of the history
		test(n)
	})
}

// checkRoles sends a request as each role. It checks who is permitted, and that only the super user gets a hidden name.
func (n *node) checkRoles(name, permitted string, send func(role string) (allowed bool, response string)) {
	n.Helper()
	for _, role := range roles {
		allowed, response := send(role)
		if allowed != (role == "root" || slices.Contains(strings.Fields(permitted), role)) {
			n.Errorf("%s as %s: allowed is %v: %.200q", name, role, allowed, response)
		}
		if i := strings.Index(response, hidden); i >= 0 && role != "root" {
			n.Errorf("%s shows a hidden name to %s: %.200q", name, role, response[max(0, i-80):])
		}
	}
}

// checkComplete fails unless a table has rows for exactly the declared operations.
func (n *node) checkComplete(declared, tested []string) {
	n.Helper()
	for _, name := range declared {
		if !slices.Contains(tested, name) {
			n.Errorf("%s has no row in the table", name)
		}
	}
	for _, name := range tested {
		if !slices.Contains(declared, name) {
			n.Errorf("the table has a row for %s, which is not declared", name)
		}
	}
}
