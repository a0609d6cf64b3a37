package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// eraseTimeout limits the work on one replica. It is the longest wait for a response that the client library accepts.
const eraseTimeout = 15 * time.Minute

var (
	errNoErasure    = errors.New("the broker runs Apache Kafka or an earlier gregor release, and compacts only when that is due")
	errEraseDenied  = errors.New("compacting and checking a replica needs the permissions Read and AlterConfigs on the topic")
	errEraseOffline = errors.New("the broker is offline")
)

// A ReplicaErasure is what one replica has of a key after EraseFromReplicas.
type ReplicaErasure struct {
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	Erased    bool   `json:"erased"`             // the broker has read the whole replica, and found no value of the key
	Obstacle  string `json:"obstacle,omitempty"` // otherwise, the reason
}

// EraseFromReplicas makes each replica of a topic compact the values of a key away, and confirm that. tombstones has the
// offsets of the key's tombstones by partition. The other partitions are checked too, because each replica compacts by
// itself: a follower can have values that its leader no longer shows.
func (c *Client) EraseFromReplicas(ctx context.Context, name string, key []byte, tombstones map[int32]int64) ([]ReplicaErasure, error) {
	m, err := topicMetadata(ctx, c.kafka, name)
	if err != nil {
		return nil, err
	}
	if len(m.Topics) != 1 {
		return nil, errors.New("the Metadata response does not match the requested topic")
	}
	if err := kerr.ErrorForCode(m.Topics[0].ErrorCode); err != nil {
		return nil, topicError(name, err, "")
	}
	var replicas []ReplicaErasure
	var brokers []int32
	for _, p := range m.Topics[0].Partitions {
		for _, id := range slices.Sorted(slices.Values(p.Replicas)) {
			replicas = append(replicas, ReplicaErasure{Partition: p.Partition, Broker: id})
			brokers = append(brokers, id)
		}
	}
	brokers = slices.Compact(slices.Sorted(slices.Values(brokers)))
	patient, err := kgo.NewClient(append(slices.Clone(c.kafka.Opts()), kgo.RequestTimeoutOverhead(eraseTimeout))...)
	if err != nil {
		return nil, err
	}
	defer patient.Close()
	eraser := NewClient(patient)
	eraser.eachBroker(brokers, func(i int, _ kmsg.Requestor) {
		online := slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == brokers[i] })
		for j := range replicas {
			r := &replicas[j]
			if r.Broker != brokers[i] {
				continue
			}
			order := extension.EraseOrder{Topic: name, Partition: r.Partition, Key: key}
			if offset, written := tombstones[r.Partition]; written {
				order.Until = offset + 1
			}
			report := extension.EraseReport{Obstacle: errEraseOffline.Error()}
			if online {
				report = eraser.eraseOn(ctx, r.Broker, order)
			}
			r.Erased, r.Obstacle = report.Erased, report.Obstacle
		}
	})
	return replicas, nil
}

// eraseOn returns a failed request as the obstacle.
func (c *Client) eraseOn(ctx context.Context, broker int32, order extension.EraseOrder) (report extension.EraseReport) {
	request := taggedRequest{tag: extension.EraseKeyTag, body: order, subject: "a key", unsupported: errNoErasure}
	err := request.send(ctx, c.promptBroker(broker), &report)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		err = errEraseDenied
	}
	if err != nil {
		return extension.EraseReport{Obstacle: err.Error()}
	}
	return report
}
