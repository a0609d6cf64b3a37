package transactions

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// creationDelay is how long a partition may be unknown before that is an error. A broker may not have heard of a new
// topic yet. Kafka's tool waits for the whole default.api.timeout.ms.
const creationDelay = time.Second

// unknown returns the error for a partition that a broker does not know, for an operation that began at start.
func unknown(p tool.Partition, start time.Time) error {
	err := withMessage(kerr.UnknownTopicOrPartition.Code, "Partition %s was not found", p)
	if time.Since(start) < creationDelay {
		return tool.Retry(err)
	}
	return err
}

// leaders groups partitions by their leader. Errors that may be temporary are marked for a retry.
func (s session) leaders(ctx context.Context, start time.Time, partitions ...tool.Partition) (map[int32][]tool.Partition, error) {
	topics, err := s.client.TopicMetadata(ctx, tool.TopicsOf(partitions))
	if err != nil {
		return nil, err
	}
	byLeader, known := map[int32][]tool.Partition{}, tool.ByPartition(topics)
	for _, p := range partitions {
		switch code := topics[p.Topic].ErrorCode; {
		case code == kerr.TopicAuthorizationFailed.Code:
			return nil, withMessage(code, "Failed to fetch metadata for partition %s due to topic authorization failure", p)
		case code == kerr.InvalidTopicException.Code:
			return nil, withMessage(code, "Failed to fetch metadata for partition %s due to invalid topic `%s`", p, p.Topic)
		case known[p] == nil:
			return nil, unknown(p, start)
		}
		leader := known[p].Leader
		if leader < 0 {
			return nil, tool.Retry(withMessage(kerr.LeaderNotAvailable.Code, "Partition %s has no leader", p))
		}
		byLeader[leader] = append(byLeader[leader], p)
	}
	return byLeader, nil
}

// A producer is the state of a producer in one partition.
type producer struct {
	kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	partition tool.Partition
}

// producers returns the producers of partitions, from the given broker or else from their leaders.
func (s session) producers(ctx context.Context, broker *int32, partitions ...tool.Partition) ([]producer, error) {
	start := time.Now()
	return tool.Do(ctx, s.client.Call("describeProducers"), func(ctx context.Context) (all []producer, err error) {
		var byBroker map[int32][]tool.Partition
		if broker != nil {
			byBroker = map[int32][]tool.Partition{*broker: partitions}
		} else if byBroker, err = s.leaders(ctx, start, partitions...); err != nil {
			return nil, err
		}
		for _, id := range slices.Sorted(maps.Keys(byBroker)) {
			req := kmsg.NewPtrDescribeProducersRequest()
			for name, numbers := range tool.ByTopic(byBroker[id]) {
				req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: numbers})
			}
			resp, err := req.RequestWith(ctx, s.once(id))
			if err != nil {
				return nil, err
			}
			for _, t := range resp.Topics {
				for _, r := range t.Partitions {
					p := tool.Partition{Topic: t.Topic, Number: r.Partition}
					if err := producersError(p, r.ErrorCode, broker, start); err != nil {
						return nil, err
					}
					for _, state := range r.ActiveProducers {
						all = append(all, producer{state, p})
					}
				}
			}
		}
		return all, nil
	})
}

func producersError(p tool.Partition, code int16, broker *int32, start time.Time) error {
	const prefix = "Failed to describe active producers for partition %s "
	switch code {
	case kerr.NotLeaderForPartition.Code:
		if broker == nil {
			return tool.Retry(tool.ErrorForCode(code, nil))
		}
		return withMessage(code, prefix+"on brokerId %d", p, *broker)
	case kerr.UnknownTopicOrPartition.Code:
		return unknown(p, start)
	case kerr.TopicAuthorizationFailed.Code:
		return withMessage(code, prefix+"due to authorization failure on topic `%s`", p, p.Topic)
	}
	return withMessage(code, prefix+"due to unexpected error", p)
}

// A marker is an abort marker that is to be written.
type marker struct {
	partition        tool.Partition
	producerID       int64
	producerEpoch    int16
	coordinatorEpoch int32
}

func (m marker) String() string {
	return fmt.Sprintf("AbortTransactionSpec(topicPartition=%s, producerId=%d, producerEpoch=%d, coordinatorEpoch=%d)",
		m.partition, m.producerID, m.producerEpoch, m.coordinatorEpoch)
}

// abort has the leader of the partition append the marker.
func (s session) abort(ctx context.Context, m marker) error {
	start := time.Now()
	_, err := tool.Do(ctx, s.client.Call("abortTransaction"), func(ctx context.Context) (resp *kmsg.WriteTxnMarkersResponse, _ error) {
		byLeader, err := s.leaders(ctx, start, m.partition)
		for leader := range byLeader {
			req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
				ProducerID: m.producerID, ProducerEpoch: m.producerEpoch, CoordinatorEpoch: m.coordinatorEpoch,
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: m.partition.Topic, Partitions: []int32{m.partition.Number}}},
			}}}
			resp, err = req.RequestWith(ctx, s.once(leader))
		}
		if err != nil {
			return nil, err
		}
		return resp, m.result(resp)
	})
	return err
}

func (m marker) result(resp *kmsg.WriteTxnMarkersResponse) error {
	if len(resp.Markers) != 1 || len(resp.Markers[0].Topics) != 1 || len(resp.Markers[0].Topics[0].Partitions) != 1 {
		return tool.Throw(tool.KafkaException, "The WriteTxnMarkers response does not have exactly one partition")
	}
	var why string
	code := resp.Markers[0].Topics[0].Partitions[0].ErrorCode
	switch code {
	case 0:
		return nil
	case kerr.NotLeaderForPartition.Code, kerr.ReplicaNotAvailable.Code, kerr.BrokerNotAvailable.Code, kerr.UnknownTopicOrPartition.Code:
		return tool.Retry(tool.ErrorForCode(code, nil))
	case kerr.ClusterAuthorizationFailed.Code:
		why = "due to cluster authorization error"
	case kerr.InvalidProducerEpoch.Code:
		why = "due an invalid producer epoch"
	case kerr.TransactionCoordinatorFenced.Code:
		why = fmt.Sprintf("since the provided coordinator epoch %d has been fenced by the active coordinator", m.coordinatorEpoch)
	default:
		why = "due to unexpected error: " + tool.Message(tool.ErrorForCode(code, nil))
	}
	return withMessage(code, "WriteTxnMarkers request with %s failed %s", m, why)
}
