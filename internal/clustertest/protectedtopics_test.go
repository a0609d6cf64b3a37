package clustertest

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
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/topic"
)

const noTopicProtected = " " + config.UnprotectedKey + "=__consumer_offsets,__remote_log_metadata,__share_group_state,__transaction_state"

var harmfulConfigs = map[string][2]string{
	topic.ConsumerOffsets: {"cleanup.policy", "compact,delete"}, topic.TransactionState: {"max.message.bytes", "100"},
	topic.ShareGroupState: {"retention.ms", "1000"}, topic.RemoteLogMetadata: {"retention.bytes", "0"},
}

func (c *testCluster) unprotectTopics(names string) {
	c.setConfig(kmsg.ConfigResourceTypeBroker, "", config.UnprotectedKey, names)
	time.Sleep(time.Second)
}

func (c *testCluster) widenToFive(node int, name string) int16 {
	return request[*kmsg.CreatePartitionsResponse](c, node, 9092, 3, &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 5}},
	}).Topics[0].ErrorCode
}

func (c *testCluster) protectionWarnings() string {
	health, err := c.operator(1).Health(c.Context())
	c.Must(err)
	return strings.Join(health.Warnings, "\n")
}

// Either the broker or the controller suffices, so the other may run Kafka or an older release.
func TestInternalTopicsRejectHarmfulRequests(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string][2]string{"broker": {noTopicProtected, ""}, "controller": {"", noTopicProtected}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.start("controller.quorum.voters=1@n1:9093"+settings[0], 1)
				c.start("controller.quorum.voters=1@n1:9093"+brokerOnly+settings[1], 2)
				for _, internal := range config.InternalTopics {
					c.tryToBreakThroughNode2(internal.Name)
				}
			})
		})
	}
}

func (c *testCluster) tryToBreakThroughNode2(name string) {
	const kind = kmsg.ConfigResourceTypeTopic
	key, value := harmfulConfigs[name][0], harmfulConfigs[name][1]
	create := func(name string, configs ...kmsg.CreateTopicsRequestTopicConfig) int16 {
		t := assigned(name, 2)
		t.Configs = configs
		return request[*kmsg.CreateTopicsResponse](c, 2, 9092, 7, createRequest(t)).Topics[0].ErrorCode
	}
	deletion := func(version int16, req kmsg.DeleteTopicsRequest) (codes []int16) {
		req.TimeoutMillis = 5000
		for _, t := range request[*kmsg.DeleteTopicsResponse](c, 2, 9092, version, &req).Topics {
			codes = append(codes, t.ErrorCode)
		}
		return codes
	}
	c.wantCode(name+": harmful creation", create(name, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value}), kerr.InvalidConfig)
	c.wantCode(name+": colliding name", create("_."+name[2:]), kerr.InvalidTopicException)
	c.wantCode(name+": creation", create(name), nil)
	c.wantCode("ordinary creation", create("t"), nil)
	time.Sleep(time.Second)
	byID := kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: c.topic(2, name).TopicID}}}

	c.wantCode(name+": widening", c.widenToFive(2, name), kerr.InvalidPartitions)
	c.wantCode(name+": harmful config", c.alterConfig(2, 9092, kind, name, key, value), kerr.InvalidConfig)
	c.wantCode(name+": tuning", c.alterConfig(2, 9092, kind, name, "max.message.bytes", "9000000"), nil)
	replaced := request[*kmsg.AlterConfigsResponse](c, 2, 9092, 2, &kmsg.AlterConfigsRequest{
		Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
	})
	c.wantCode(name+": replacing all configs", replaced.Resources[0].ErrorCode, kerr.InvalidConfig)
	c.want(name+": bulk deletion", fmt.Sprint(deletion(3, kmsg.DeleteTopicsRequest{TopicNames: []string{"t", name, name}})), "[0 44]")
	c.want(name+": deletion by ID", fmt.Sprint(deletion(6, byID)), "[44]")

	c.unprotectTopics(name)
	c.wantCode(name+": deliberate config", c.alterConfig(2, 9092, kind, name, key, value), nil)
	c.want(name+": deliberate widening", c.widenToFive(2, name) == 0, name != topic.RemoteLogMetadata)
	c.want(name+": deliberate deletion", fmt.Sprint(deletion(6, byID)), "[0]")
	c.editConfig(admin.ConfigResource{Kind: admin.ClusterConfigs}, admin.ConfigEdit{Key: config.UnprotectedKey, Op: kmsg.IncrementalAlterConfigOpDelete})
}

// editConfig makes one change as gregor configs does.
func (c *testCluster) editConfig(r admin.ConfigResource, edit admin.ConfigEdit) {
	operator := c.operator(1)
	plan, err := operator.PlanConfigs(c.Context(), r, []admin.ConfigEdit{edit}, false)
	c.Must(err)
	c.want("changes to "+edit.Key, plan.Changed(), 1)
	c.Must(operator.AlterConfigs(c.Context(), plan))
	time.Sleep(time.Second)
}

// The topic has a harmful config and lacks the protective ones, as an older release or its restore could leave it.
func TestExistingInternalTopicKeepsItsRecords(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const name, kind = topic.RemoteLogMetadata, kmsg.ConfigResourceTypeTopic
		c := startCluster(t, 1, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0")
		c.Must(tryCreate(t.Context(), c.client(), assigned(name, 1)))
		c.unprotectTopics(name)
		c.want("warning while unprotected", strings.Contains(c.protectionWarnings(), config.UnprotectedKey), true)
		c.setConfig(kind, name, "retention.ms", "1000")
		c.unprotectTopics("")
		for key, value := range map[string]string{"log.retention.bytes": "0", "message.max.bytes": "10", "log.cleanup.policy": "compact,delete"} {
			c.setConfig(kmsg.ConfigResourceTypeBroker, "", key, value)
		}
		produce := func(value []byte) error {
			return c.client().ProduceSync(t.Context(), &kgo.Record{Topic: name, Value: value}).FirstErr()
		}
		truncate := func() int16 {
			return request[*kmsg.DeleteRecordsResponse](c, 1, 9092, 2, &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
			}}).Topics[0].Partitions[0].ErrorCode
		}
		c.Must(produce(catalog.AppendUpdate(nil, &remote.Segment{})))
		c.want("garbage is rejected", errors.Is(produce([]byte("hello")), kerr.InvalidRecord), true)
		c.wantCode("DeleteRecords", truncate(), kerr.InvalidTopicException)
		time.Sleep(time.Minute)
		c.want("log", fmt.Sprint(c.logStart(name, 1), c.logEnd(name, 1)), "0 1")
		c.want("described retention", c.describeConfig(1, 9092, kind, name, "retention.ms"), "-1")
		described := request[*kmsg.DescribeConfigsResponse](c, 1, 9092, 4, &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: []string{"retention.bytes"}}},
		})
		c.want("source of retention.bytes", described.Resources[0].Configs[0].Source, kmsg.ConfigSourceDynamicTopicConfig)

		c.want("warning", strings.Contains(c.protectionWarnings(), "`gregor configs set topic:"+name+" retention.ms=-1`"), true)
		c.editConfig(admin.ConfigResource{Kind: admin.TopicConfigs, Name: name}, admin.ConfigEdit{Key: "retention.ms", Value: "-1"})
		c.want("warnings after the remedy", c.protectionWarnings(), "")
		c.unprotectTopics(name)
		c.wantCode("deliberate DeleteRecords", truncate(), nil)
	})
}

func TestWidenedInternalTopicIsReported(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, "offsets.topic.num.partitions=1")
		c.Must(tryCreate(t.Context(), c.client(), assigned(topic.ConsumerOffsets, 1)))
		c.unprotectTopics(topic.ConsumerOffsets)
		c.wantCode("widening", c.widenToFive(1, topic.ConsumerOffsets), nil)
		c.unprotectTopics("")
		c.want("warning", strings.HasPrefix(c.protectionWarnings(), "__consumer_offsets has 5 partitions, but offsets.topic.num.partitions is 1"), true)
	})
}
