package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const (
	enforcing  = " " + harness.WithSuperUser
	acceptOpen = " gregor.accept.open.access=true"
)

func withNodes(t *testing.T, test func(*harness.TestCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(harness.New(t)) })
}

func wantRejectedStartup(c *harness.TestCluster, node int, settings, reason string) {
	c.Helper()
	for range 2 { // a service manager tries again, and the first attempt must not have erased the evidence
		if err := c.TryStartWith(settings, node); !strings.Contains(fmt.Sprint(err), reason) {
			c.Fatalf("node %d with %q: got %v, want %q", node, settings, err, reason)
		}
	}
}

func denySalaries(c *harness.TestCluster, node int) int16 {
	deny := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "salaries", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeDeny,
	}
	req := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{deny}}
	return harness.Request[*kmsg.CreateACLsResponse](c, node, 9092, 3, req).Results[0].ErrorCode
}

func TestNoRestartWithoutTheAuthorizer(t *testing.T) {
	t.Parallel()
	for name, layout := range map[string]struct {
		settings string
		nodes    []int
	}{
		"one node":    {"process.roles= controller.listener.names= " + harness.Standalone, []int{1}},
		"three nodes": {harness.ThreeVoters, []int{1, 2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			withNodes(t, func(c *harness.TestCluster) {
				c.StartWith(layout.settings+enforcing, layout.nodes...)
				c.Stop(1)
				wantRejectedStartup(c, 1, layout.settings, "this node had one at its last startup")
				wantRejectedStartup(c, 1, layout.settings+" authorizer.class.name=", "this node had one at its last startup")

				c.StartWith(layout.settings+enforcing, 1)
				c.WantCode("a new ACL", denySalaries(c, 1), nil)
				c.Kill(1)
				wantRejectedStartup(c, 1, layout.settings, "the metadata has ACLs")

				c.StartWith(layout.settings+acceptOpen, 1)
				c.Stop(1)
				wantRejectedStartup(c, 1, layout.settings, "the metadata has ACLs")
			})
		})
	}
}

func TestNewNodeNeedsTheAuthorizer(t *testing.T) {
	withNodes(t, func(c *harness.TestCluster) {
		c.StartWith(harness.ThreeVoters+enforcing, 1, 2, 3)
		c.WantCode("a new ACL", denySalaries(c, 1), nil)
		wantRejectedStartup(c, 4, harness.ThreeVoters+harness.BrokerOnly, "the metadata has ACLs")
		c.LoseDisks(3)
		wantRejectedStartup(c, 3, harness.ThreeVoters, "the metadata has ACLs")
	})
}

func TestControllerNeedsTheAuthorizer(t *testing.T) {
	withNodes(t, func(c *harness.TestCluster) {
		c.StartSeparate(enforcing)
		c.WantCode("a new ACL", denySalaries(c, 1), nil)
		c.Stop(4)
		wantRejectedStartup(c, 4, harness.RecoveryController, "the metadata has ACLs")

		c.Node(4).ReplaceDisk() // it then starts, and learns of the ACLs from the others
		c.StartWith(harness.RecoveryController, 4)
		err := c.Node(4).Broker().Close(c.Context())
		c.Want("it has stopped for the ACLs", strings.Contains(fmt.Sprint(err), "the metadata has ACLs"), true)
		c.Kill(4)
	})
}

// The authorizer can be added and removed in rolling restarts, and no ACL is stored while a broker would ignore it.
func TestRollingChangeOfTheAuthorizer(t *testing.T) {
	withNodes(t, func(c *harness.TestCluster) {
		roll := func(settings string, nodes ...int) {
			for _, node := range nodes {
				c.Stop(node)
				c.StartWith(harness.ThreeVoters+settings, node)
			}
		}
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		roll(enforcing, 1, 2, 3)
		roll(acceptOpen, 1, 2, 3)
		roll("", 1, 2, 3)

		roll(enforcing, 1)
		roll(enforcing, 2)
		roll("", 3) // a restart that is not part of the change
		c.WantCode("an ACL that broker 3 would ignore", denySalaries(c, 1), kerr.SecurityDisabled)
		time.Sleep(time.Minute)
		c.Want("live brokers", c.LiveBrokers(1), 3)
		roll(enforcing, 3)
		c.WantCode("an ACL that all brokers enforce", denySalaries(c, 1), nil)
	})
}

func TestNoRestartWithoutTheLogin(t *testing.T) {
	const (
		open   = "process.roles= controller.listener.names= " + harness.Standalone
		closed = open + " listeners=SASL_PLAINTEXT://n{id}:9092 security.inter.broker.protocol=SASL_PLAINTEXT " +
			"sasl.enabled.mechanisms=SCRAM-SHA-512 sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512"
		reason = "every listener of this node needed a login at its last startup"
		acls   = " " + harness.WithACLs
	)
	withNodes(t, func(c *harness.TestCluster) {
		restart := func(settings string) {
			c.StartWith(settings, 1)
			c.Stop(1)
		}
		restart(closed)
		wantRejectedStartup(c, 1, open, reason)
		wantRejectedStartup(c, 1, open+acls+" allow.everyone.if.no.acl.found=true", reason)
		restart(open + acceptOpen)
		restart(open)

		restart(closed + acls)
		restart(open + acls) // User:ANONYMOUS may do nothing
	})
}
