package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// An offline broker without replicas is harmless, but only a user who sees all topics can know that it has none.
func TestHealthWithHiddenTopics(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		const acls = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true"
		c.start(recoveryController+acls+" super.users=User:ANONYMOUS", 4, 5, 6)
		c.start(recoveryBroker+acls, 1, 2, 3)
		c.createTopic("mine", 1)
		c.Kill(2)
		time.Sleep(15 * time.Second)
		c.wantHealth(1, true, "")
		for user, resource := range map[string]string{"ANONYMOUS": "topic:mine", "admin": "topic:*"} {
			bindings, err := admin.ParseBindings(user, "describe", resource)
			c.Must(err)
			bindings[0].Permission, bindings[0].Host = acl.Allow, acl.Wildcard
			c.Must(c.operator(1).AddACL(c.Context(), bindings[0]))
		}
		time.Sleep(time.Second)
		c.wantHealth(1, false, "broker 2 is offline or fenced, and may have replicas")
	})
}
