package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// delayMetadata makes the metadata reach a node later than the responses of the active controller, because the node has to
// sync it first.
func delayMetadata(c *harness.TestCluster, node int, d time.Duration) {
	c.Node(node).Disk.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.Contains(op.Name, "__cluster_metadata") {
			time.Sleep(d)
		}
		return nil
	})
	c.Cleanup(c.Node(node).RepairDisk)
}

func TestBrokerSeesItsOwnChanges(t *testing.T) {
	t.Parallel()
	for _, observer := range []bool{false, true} {
		t.Run(fmt.Sprint("observer ", observer), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS")
				c.AddBroker()
				active := c.ActiveController(1)
				node := int(active)%3 + 1
				if observer {
					node = 4
				}
				delayMetadata(c, node, 50*time.Millisecond)
				changeAndLook(c, node, active)
			})
		})
	}
}

// changeAndLook makes one change of each kind through a node, and reads it from that node at once.
func changeAndLook(c *harness.TestCluster, node int, active int32) {
	c.Request(node, 9092, 7, harness.CreateRequest(harness.Assigned("t", active)))
	c.Want("partitions of a new topic", len(c.Topic(node, "t").Partitions), 1)

	c.Request(node, 9092, 3, &kmsg.CreatePartitionsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}})
	c.Want("partitions", len(c.Topic(node, "t").Partitions), 2)

	c.AlterConfig(node, 9092, kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "1234")
	c.Want("config", c.DescribeConfig(node, 9092, kmsg.ConfigResourceTypeTopic, "t", "retention.bytes"), "1234")

	c.Must(c.Reassign(int32(node), "t", []int32{active, int32(node)}))
	c.Want("replicas", len(c.FirstPartition(node, "t").Replicas), 2)

	c.Request(node, 9092, 3, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:a", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}})
	acls := harness.Request[*kmsg.DescribeACLsResponse](c, node, 9092, 3, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	c.Want("resources with ACLs", len(acls.Resources), 1)

	c.Request(node, 9092, 1, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("a")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}},
	}}})
	c.Want("quotas", len(harness.Request[*kmsg.DescribeClientQuotasResponse](c, node, 9092, 1, &kmsg.DescribeClientQuotasRequest{}).Entries), 1)

	c.Request(node, 9092, 0, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: "a", Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)},
	}})
	c.Want("users", len(harness.Request[*kmsg.DescribeUserSCRAMCredentialsResponse](c, node, 9092, 0, &kmsg.DescribeUserSCRAMCredentialsRequest{}).Results), 1)

	c.Request(node, 9092, 5, &kmsg.DeleteTopicsRequest{TimeoutMillis: 5000, TopicNames: []string{"t"}})
	c.WantCode("a deleted topic", c.Topic(node, "t").ErrorCode, kerr.UnknownTopicOrPartition)

	auto := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}
	c.Want("partitions of an auto-created topic", len(harness.Request[*kmsg.MetadataResponse](c, node, 9092, 12, auto).Topics[0].Partitions), 1)
}

// The change is committed, so the client gets the controller's response although the broker cannot apply it.
func TestWaitForOwnChangeIsLimited(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.AddBroker()
		delayMetadata(c, 4, 3*time.Second)
		began := time.Now()
		resp := harness.Request[*kmsg.CreateTopicsResponse](c, 4, 9092, 7, harness.CreateRequest(harness.Assigned("t", 1)))
		c.WantCode("CreateTopics", resp.Topics[0].ErrorCode, nil)
		c.Want("the wait", time.Since(began).Round(time.Second), 2*time.Second)

		began = time.Now()
		c.Quorum(4)
		c.Want("the wait for a request that changes nothing", time.Since(began).Round(time.Second), time.Duration(0))
	})
}
