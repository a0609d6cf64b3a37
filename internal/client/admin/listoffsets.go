package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The timestamps with a special meaning in ListOffsets.
const (
	LatestTimestamp        = -1 // the high watermark
	EarliestTimestamp      = -2 // the log start offset
	EarliestLocalTimestamp = -4 // the first offset on the broker's disk (KIP-405)
	latestTieredTimestamp  = -5 // the last offset in tiered storage (KIP-1005)
)

// debuggingReplicaID makes any replica respond to ListOffsets, with the offsets of its own log. Kafka calls it
// ListOffsetsRequest.DEBUGGING_REPLICA_ID.
const debuggingReplicaID = -2

// ErrNotListed is the error of a partition that a ListOffsets response leaves out.
var ErrNotListed = errors.New("the ListOffsets response does not list the partition")

// An OffsetQuery says which offset ListOffsets requests for each partition.
type OffsetQuery struct {
	Timestamp     int64 // in milliseconds, or one of the special timestamps
	ReadCommitted bool  // the latest offset is the last stable offset
	AnyReplica    bool  // followers respond too, and the latest offset is the replica's log end offset
	Service       bool  // ask for extension.ServiceTag
}

// logEndQuery requests the log end offset of a leader or a follower.
func logEndQuery() OffsetQuery { return OffsetQuery{Timestamp: LatestTimestamp, AnyReplica: true} }

// ListedOffsets is the result of ListOffsets. Each requested partition is in exactly one of the maps.
type ListedOffsets struct {
	Offsets map[topic.Partition]int64
	Errors  map[topic.Partition]error
	version int16 // of the response

	// The contents of extension.ServiceTag.
	doubt     string
	obstacles map[topic.Partition]string
}

// KnowsTiers reports whether the broker understands EarliestLocalTimestamp. An older one takes it for a time.
func (l ListedOffsets) KnowsTiers() bool { return l.version >= 8 }

// firstError returns the error of the lowest partition that has one, or nil.
func (l ListedOffsets) firstError() error {
	if len(l.Errors) == 0 {
		return nil
	}
	p := slices.MinFunc(slices.Collect(maps.Keys(l.Errors)), topic.Partition.Compare)
	return fmt.Errorf("%v: %w", p, l.Errors[p])
}

// ListOffsets requests one offset for each partition. send is the Request method of a broker, or that of a client, which
// splits the request by leader. ListOffsets does not retry, and only ctx limits its time. The error is that of send. Even
// then the result has the offsets that did arrive.
func ListOffsets(ctx context.Context, send func(context.Context, kmsg.Request) (kmsg.Response, error), q OffsetQuery,
	partitions ...topic.Partition) (ListedOffsets, error) {
	l := ListedOffsets{Offsets: make(map[topic.Partition]int64, len(partitions)), Errors: map[topic.Partition]error{}, obstacles: map[topic.Partition]string{}}
	if len(partitions) == 0 {
		return l, nil
	}
	response, err := send(ctx, q.request(partitions))
	listed := make(map[topic.Partition]*kmsg.ListOffsetsResponseTopicPartition, len(partitions))
	if resp, _ := response.(*kmsg.ListOffsetsResponse); resp != nil {
		doubt, _ := extension.Find(&resp.UnknownTags, extension.ServiceTag)
		l.version, l.doubt = resp.Version, string(doubt)
		for _, t := range resp.Topics {
			for i, p := range t.Partitions {
				id := topic.Partition{Topic: t.Topic, Partition: p.Partition}
				listed[id] = &t.Partitions[i]
				if obstacle, found := extension.Find(&listed[id].UnknownTags, extension.ServiceTag); found {
					l.obstacles[id] = string(obstacle)
				}
			}
		}
	}
	for _, id := range partitions {
		switch p := listed[id]; {
		case p == nil:
			l.Errors[id] = cmp.Or(err, ErrNotListed)
		case p.ErrorCode != 0:
			l.Errors[id] = kerr.ErrorForCode(p.ErrorCode)
		default:
			l.Offsets[id] = p.Offset
		}
	}
	return l, err
}

func (q OffsetQuery) request(partitions []topic.Partition) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	if q.ReadCommitted {
		req.IsolationLevel = 1
	}
	if q.Service {
		req.UnknownTags.Set(extension.ServiceTag, nil)
	}
	if q.AnyReplica {
		req.ReplicaID = debuggingReplicaID
	}
	for name, numbers := range byTopic(partitions) {
		t := kmsg.ListOffsetsRequestTopic{Topic: name}
		for _, n := range numbers {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = n, q.Timestamp
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// listOffsetsWithRetries repeats ListOffsets while the broker is still opening its partitions. It returns the offsets of the
// last response, together with the first failure.
func listOffsetsWithRetries(ctx context.Context, broker kmsg.Requestor, q OffsetQuery, partitions ...topic.Partition) (offsets map[topic.Partition]int64, _ error) {
	for attempt := 1; ; attempt++ {
		l, err := ListOffsets(ctx, broker.Request, q, partitions...)
		if err != nil {
			return offsets, err
		}
		offsets, err = l.Offsets, l.firstError()
		if !kerr.IsRetriable(err) || attempt == surveyAttempts || backoff.Sleep(ctx, surveyBackoff) != nil {
			return offsets, err
		}
	}
}
