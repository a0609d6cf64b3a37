package disks

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// Broker 3 removes its former replica once the leader serves all of it, which takes both a repair and a comparison.
func TestRepairAndComparisonNeedNoTopicACL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const limited = "controller.quorum.voters=9@n9:9093 authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
		const super = limited + " super.users=User:ANONYMOUS"
		c.Must(c.TryStartWith(super+harness.ControllerOnly, 9))
		c.Must(c.TryStartWith(super+harness.BrokerOnly, 1, 2, 3, 4))
		c.CreateFilled(1, 2, 3)
		c.Stop(3)
		c.Must(c.Reassign(1, "t", []int32{1, 2}))
		c.Stop(2)
		c.Stop(1)
		c.CorruptBatch(1, 1)
		c.Must(c.TryStartWith(limited+harness.BrokerOnly, 1, 2, 3))
		fetch := func(req *kmsg.FetchRequest) int16 {
			return harness.Request[*kmsg.FetchResponse](c, 1, 9092, 12, req).Topics[0].Partitions[0].ErrorCode
		}
		tagged := harness.FetchRequest(harness.T0, 1)
		tagged.UnknownTags.Set(extension.BrokerReadTag, nil)
		c.WantCode("a broker without ClusterAction", fetch(tagged), kerr.TopicAuthorizationFailed)
		for _, operation := range []acl.Operation{acl.ClusterAction, acl.Describe} { // Describe is for the list of copies
			bindings, err := admin.ParseBindings("ANONYMOUS", "describe", "cluster")
			c.Must(err)
			bindings[0].Operation, bindings[0].Permission, bindings[0].Host = operation, acl.Allow, acl.Wildcard
			c.Must(c.Operator(4).AddACL(c.Context(), bindings[0]))
		}
		wantSetAside(c)
		c.WantCode("the repaired batch", fetch(tagged), nil)
		c.WantCode("a consumer", fetch(harness.FetchRequest(harness.T0, 1)), kerr.TopicAuthorizationFailed)
	})
}
