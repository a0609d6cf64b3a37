package monitoring

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// An offline broker without replicas is harmless, but only a user who sees all topics can know that it has none.
func TestHealthWithHiddenTopics(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		const acls = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true"
		c.StartWith(harness.RecoveryController+acls+" super.users=User:ANONYMOUS", 4, 5, 6)
		c.StartWith(harness.RecoveryBroker+acls, 1, 2, 3)
		c.CreateTopic("mine", 1)
		c.Kill(2)
		time.Sleep(15 * time.Second)
		c.WantHealth(1, true, "")
		for user, resource := range map[string]string{"ANONYMOUS": "topic:mine", "admin": "topic:*"} {
			bindings, err := admin.ParseBindings(user, "describe", resource)
			c.Must(err)
			bindings[0].Permission, bindings[0].Host = acl.Allow, acl.Wildcard
			c.Must(c.Operator(1).AddACL(c.Context(), bindings[0]))
		}
		time.Sleep(time.Second)
		c.WantHealth(1, false, "broker 2 is offline or fenced, and may have replicas")
	})
}
