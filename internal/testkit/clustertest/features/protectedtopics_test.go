package features

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

const noTopicProtected = " " + config.UnprotectedKey + "=__consumer_offsets,__remote_log_metadata,__share_group_state,__transaction_state"

var harmfulConfigs = map[string][2]string{
	topic.ConsumerOffsets: {"cleanup.policy", "compact,delete"}, topic.TransactionState: {"max.message.bytes", "100"},
	topic.ShareGroupState: {"retention.ms", "1000"}, topic.RemoteLogMetadata: {"retention.bytes", "0"},
}

func unprotectTopics(c *harness.TestCluster, names string) {
	c.SetConfig(kmsg.ConfigResourceTypeBroker, "", config.UnprotectedKey, names)
	time.Sleep(time.Second)
}

func widenToFive(c *harness.TestCluster, node int, name string) int16 {
	return harness.Request[*kmsg.CreatePartitionsResponse](c, node, 9092, 3, &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 5}},
	}).Topics[0].ErrorCode
}

func protectionWarnings(c *harness.TestCluster) string {
	health, err := c.Operator(1).Health(c.Context())
	c.Must(err)
	return strings.Join(health.Warnings, "\n")
}

// Either the broker or the controller suffices, so the other may run Kafka or an older release.
func TestInternalTopicsRejectHarmfulRequests(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string][2]string{"broker": {noTopicProtected, ""}, "controller": {"", noTopicProtected}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t)
				c.StartWith("controller.quorum.voters=1@n1:9093"+settings[0], 1)
				c.StartWith("controller.quorum.voters=1@n1:9093"+harness.BrokerOnly+settings[1], 2)
				for _, internal := range config.InternalTopics {
					tryToBreakThroughNode2(c, internal.Name)
				}
			})
		})
	}
}

func tryToBreakThroughNode2(c *harness.TestCluster, name string) {
	const kind = kmsg.ConfigResourceTypeTopic
	key, value := harmfulConfigs[name][0], harmfulConfigs[name][1]
	create := func(name string, configs ...kmsg.CreateTopicsRequestTopicConfig) int16 {
		t := harness.Assigned(name, 2)
		t.Configs = configs
		return harness.Request[*kmsg.CreateTopicsResponse](c, 2, 9092, 7, harness.CreateRequest(t)).Topics[0].ErrorCode
	}
	deletion := func(version int16, req kmsg.DeleteTopicsRequest) (codes []int16) {
		req.TimeoutMillis = 5000
		for _, t := range harness.Request[*kmsg.DeleteTopicsResponse](c, 2, 9092, version, &req).Topics {
			codes = append(codes, t.ErrorCode)
		}
		return codes
	}
	c.WantCode(name+": harmful creation", create(name, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value}), kerr.InvalidConfig)
	c.WantCode(name+": colliding name", create("_."+name[2:]), kerr.InvalidTopicException)
	c.WantCode(name+": creation", create(name), nil)
	c.WantCode("ordinary creation", create("t"), nil)
	time.Sleep(time.Second)
	byID := kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: c.Topic(2, name).TopicID}}}

	c.WantCode(name+": widening", widenToFive(c, 2, name), kerr.InvalidPartitions)
	c.WantCode(name+": harmful config", c.AlterConfig(2, 9092, kind, name, key, value), kerr.InvalidConfig)
	c.WantCode(name+": tuning", c.AlterConfig(2, 9092, kind, name, "max.message.bytes", "9000000"), nil)
	replaced := harness.Request[*kmsg.AlterConfigsResponse](c, 2, 9092, 2, &kmsg.AlterConfigsRequest{
		Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
	})
	c.WantCode(name+": replacing all configs", replaced.Resources[0].ErrorCode, kerr.InvalidConfig)
	c.Want(name+": bulk deletion", fmt.Sprint(deletion(3, kmsg.DeleteTopicsRequest{TopicNames: []string{"t", name, name}})), "[0 44]")
	c.Want(name+": deletion by ID", fmt.Sprint(deletion(6, byID)), "[44]")

	unprotectTopics(c, name)
	c.WantCode(name+": deliberate config", c.AlterConfig(2, 9092, kind, name, key, value), nil)
	c.Want(name+": deliberate widening", widenToFive(c, 2, name) == 0, name != topic.RemoteLogMetadata)
	c.Want(name+": deliberate deletion", fmt.Sprint(deletion(6, byID)), "[0]")
	editConfig(c, admin.ConfigResource{Kind: admin.ClusterConfigs}, admin.ConfigEdit{Key: config.UnprotectedKey, Op: kmsg.IncrementalAlterConfigOpDelete})
}

// editConfig makes one change as gregor configs does.
func editConfig(c *harness.TestCluster, r admin.ConfigResource, edit admin.ConfigEdit) {
	operator := c.Operator(1)
	plan, err := operator.PlanConfigs(c.Context(), r, []admin.ConfigEdit{edit}, false)
	c.Must(err)
	c.Want("changes to "+edit.Key, plan.Changed(), 1)
	c.Must(operator.AlterConfigs(c.Context(), plan))
	time.Sleep(time.Second)
}

// The topic has a harmful config and lacks the protective ones, as an older release or its restore could leave it.
func TestExistingInternalTopicKeepsItsRecords(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const name, kind = topic.RemoteLogMetadata, kmsg.ConfigResourceTypeTopic
		c := harness.Start(t, 1, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0")
		c.Must(harness.TryCreate(t.Context(), c.FastClient(), harness.Assigned(name, 1)))
		unprotectTopics(c, name)
		c.Want("warning while unprotected", strings.Contains(protectionWarnings(c), config.UnprotectedKey), true)
		c.SetConfig(kind, name, "retention.ms", "1000")
		unprotectTopics(c, "")
		for key, value := range map[string]string{"log.retention.bytes": "0", "message.max.bytes": "10", "log.cleanup.policy": "compact,delete"} {
			c.SetConfig(kmsg.ConfigResourceTypeBroker, "", key, value)
		}
		produce := func(value []byte) error {
			return c.FastClient().ProduceSync(t.Context(), &kgo.Record{Topic: name, Value: value}).FirstErr()
		}
		truncate := func() int16 {
			return harness.Request[*kmsg.DeleteRecordsResponse](c, 1, 9092, 2, &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
			}}).Topics[0].Partitions[0].ErrorCode
		}
		c.Must(produce(catalog.AppendUpdate(nil, &remote.Segment{})))
		c.Want("garbage is rejected", errors.Is(produce([]byte("hello")), kerr.InvalidRecord), true)
		c.WantCode("DeleteRecords", truncate(), kerr.InvalidTopicException)
		time.Sleep(time.Minute)
		c.Want("log", fmt.Sprint(c.LogStart(name, 1), c.LogEnd(name, 1)), "0 1")
		c.Want("described retention", c.DescribeConfig(1, 9092, kind, name, "retention.ms"), "-1")
		described := harness.Request[*kmsg.DescribeConfigsResponse](c, 1, 9092, 4, &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: []string{"retention.bytes"}}},
		})
		c.Want("source of retention.bytes", described.Resources[0].Configs[0].Source, kmsg.ConfigSourceDynamicTopicConfig)

		c.Want("warning", strings.Contains(protectionWarnings(c), "`gregor configs set topic:"+name+" retention.ms=-1`"), true)
		editConfig(c, admin.ConfigResource{Kind: admin.TopicConfigs, Name: name}, admin.ConfigEdit{Key: "retention.ms", Value: "-1"})
		c.Want("warnings after the remedy", protectionWarnings(c), "")
		unprotectTopics(c, name)
		c.WantCode("deliberate DeleteRecords", truncate(), nil)
	})
}

func TestWidenedInternalTopicIsReported(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, "offsets.topic.num.partitions=1")
		c.Must(harness.TryCreate(t.Context(), c.FastClient(), harness.Assigned(topic.ConsumerOffsets, 1)))
		unprotectTopics(c, topic.ConsumerOffsets)
		c.WantCode("widening", widenToFive(c, 1, topic.ConsumerOffsets), nil)
		unprotectTopics(c, "")
		c.Want("warning", strings.HasPrefix(protectionWarnings(c), "__consumer_offsets has 5 partitions, but offsets.topic.num.partitions is 1"), true)
	})
}
