package monitoring

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// An offline broker without replicas is harmless, but a user who does not see all topics needs a broker to confirm that.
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
		c.WantHealth(1, true, "")
		h, err := intercepted(c, withoutTags).Health(c.Context())
		c.Must(err)
		wantText(c, h.Problems, "broker 2 is offline or fenced, and may have replicas")
	})
}

func TestChecksCountDeniedTopics(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		const acls = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true"
		c.StartWith(harness.RecoveryController+acls+" super.users=User:ANONYMOUS", 4, 5, 6)
		c.StartWith(harness.RecoveryBroker+acls, 1, 2, 3)
		c.CreateTopic("orders", 1)
		c.CreateTopic("salaries", 2, 3)
		ctx, current, older := c.Context(), c.Operator(1), intercepted(c, withoutTags)
		deny := func(resource string) {
			bindings, err := admin.ParseBindings("*", "describe", resource)
			c.Must(err)
			bindings[0].Permission, bindings[0].Host = acl.Deny, acl.Wildcard
			c.Must(current.AddACL(ctx, bindings[0]))
			time.Sleep(time.Second)
		}
		c.Must(errorOf(older.PlanDrain(ctx, 2)))
		deny("topic:sal*")
		c.Must(errorOf(current.PlanDrain(ctx, 1)))
		wantText(c, errorOf(current.PlanDrain(ctx, 2)), "broker 2 has 1 replica of hidden topics")
		wantText(c, fmt.Sprint(current.PlanRebalance(ctx)), "may describe")
		wantText(c, current.CheckTopicVisibility(ctx), "may describe")

		c.Kill(2)
		time.Sleep(15 * time.Second)
		check, err := current.CanStop(ctx, 3)
		c.Must(err)
		wantText(c, check.Reasons, "1 partition of hidden topics would have too few replicas in sync")
		wantText(c, errorOf(current.PlanUnregisterBroker(ctx, 2, false)), "still has 1 replica")
		wantText(c, errorOf(current.PlanElections(ctx, false)), "1 partition of hidden topics")
		wantText(c, errorOf(current.ListHolds(ctx)), "the holds of broker 2 are unknown")
		c.WantHealth(1, false, "under-replicated partitions: 1 of hidden topics")
		for _, err := range []error{errorOf(older.PlanDrain(ctx, 3)), errorOf(older.CanStop(ctx, 3)), errorOf(older.PlanUnregisterBroker(ctx, 2, false))} {
			wantText(c, err, "ACLs may hide topics")
		}

		deny("cluster") // the placement is no longer revealed
		wantText(c, errorOf(current.PlanUnregisterBroker(ctx, 2, false)), "ACLs may hide topics")
	})
}
