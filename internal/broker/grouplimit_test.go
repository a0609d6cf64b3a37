package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Both coordinators follow the current max.message.bytes of their topics, and apply it after compression.
func TestCoordinatorsFollowMaxMessageBytes(t *testing.T) {
	long := strings.Repeat("x", 3000)
	requests := map[string]func(*probeRun) int16{
		topic.ConsumerOffsets: func(l *probeRun) int16 {
			call[kmsg.Response](l.wire(), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
			return call[*kmsg.OffsetCommitResponse](l.wire(), 8, &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Metadata: &long}}},
			}}).Topics[0].Partitions[0].ErrorCode
		},
		topic.TransactionState: func(l *probeRun) int16 {
			call[kmsg.Response](l.wire(), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: long, CoordinatorType: 1})
			return call[*kmsg.InitProducerIDResponse](l.wire(), 4, &kmsg.InitProducerIDRequest{
				TransactionalID: &long, TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1,
			}).ErrorCode
		},
	}
	limit := func(l *probeRun, name, value string) {
		errs, err := l.controller.AlterConfigs(l.Context(), []controller.AlterConfig{{
			Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name},
			Changes:  []controller.ConfigChange{{Key: "max.message.bytes", Op: controller.ConfigSet, Value: &value}},
		}}, false)
		l.Must(err)
		l.Must(errs[0])
	}
	for name, request := range requests {
		(&probe{static: []string{"message.max.bytes=2000"}}).run(t, func(l *probeRun) {
			fits := []bool{request(l) == 0} // such a low limit applies only if it is set on an unprotected topic
			limit(l, name, "2000")
			fits = append(fits, request(l) == 0)
			l.Must(l.set(&config.Key{Dynamic: config.ClusterWide}, config.UnprotectedKey+"="+name))
			fits = append(fits, request(l) == 0)
			limit(l, name, "4000")
			l.wantText("[true true false true]", fmt.Sprint(append(fits, request(l) == 0)), name)
		})
	}
	(&probe{static: []string{config.UnprotectedKey + "=" + topic.ConsumerOffsets, "offsets.topic.compression.codec=1"}}).run(t, func(l *probeRun) {
		requests[topic.ConsumerOffsets](l) // creates the topic
		limit(l, topic.ConsumerOffsets, "2000")
		l.Must(kerr.ErrorForCode(requests[topic.ConsumerOffsets](l)))
		l.Must(kerr.ErrorForCode(call[*kmsg.ConsumerGroupHeartbeatResponse](l.wire(), 1, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "h", MemberID: long, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}).ErrorCode))
	})
}
