package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Leader is a follower's connection to a partition leader. It implements replica.Leader with Fetch, ListOffsets and
// OffsetForLeaderEpoch requests. (Kafka class RemoteLeaderEndPoint.)
type Leader struct {
	client *peer.Client
	node   int32 // the follower's node ID
	level  func() int16
	fetch  FetchRequest
}

// NewLeader returns a Leader that sends requests over client on behalf of the follower node. level returns the current
// metadata.version, which determines the request versions.
func NewLeader(client *peer.Client, node int32, level func() int16) *Leader {
	return &Leader{client: client, node: node, level: level}
}

// Close implements replica.Leader.
func (l *Leader) Close() { l.client.Close() }

// Fetch implements replica.Leader.
func (l *Leader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	l.fetch.Query = q
	if q.AfterSync {
		l.client.ExpectBlockingCalls()
	}
	if q.KeepRecords {
		l.client.DetachBuffer()
	}
	resp, err := l.client.Repeat(ctx, &l.fetch, FetchVersion(l.level()))
	if err != nil {
		return nil, err
	}
	return &resp.(*FetchResponse).Result, nil
}

// LogOffsets implements replica.Leader.
func (l *Leader) LogOffsets(ctx context.Context, topic string, index, epoch int32) (start, end int64, err error) {
	first, err := l.Lookup(ctx, topic, index, epoch, earliest)
	if err != nil {
		return -1, -1, err
	}
	last, err := l.Lookup(ctx, topic, index, epoch, latest)
	return first.Offset, last.Offset, err
}

// The special ListOffsets timestamps for the log end offset and the log start offset.
const (
	latest   = -1
	earliest = -2
)

// Lookup implements replica.Leader.
func (l *Leader) Lookup(ctx context.Context, topic string, index, epoch int32, timestamp int64) (segment.TimestampOffset, error) {
	none, version := segment.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1}, ListOffsetsVersion(l.level())
	if timestamp == commitlog.EarliestPendingUpload && version < 11 {
		return none, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = l.node
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.Timestamp = index, epoch, timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := l.client.Request(ctx, req, version)
	if err != nil {
		return none, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 || topics[0].Topic != topic || topics[0].Partitions[0].Partition != index {
		return none, fmt.Errorf("%w: ListOffsets of %s-%d", ErrMalformed, topic, index)
	}
	result := &topics[0].Partitions[0]
	return segment.TimestampOffset{Timestamp: result.Timestamp, Offset: result.Offset, LeaderEpoch: result.LeaderEpoch}, LeaderError(result.ErrorCode)
}

// EpochEnd implements replica.Leader.
func (l *Leader) EpochEnd(ctx context.Context, topic string, index, epoch, requested int32) (replica.EpochEnd, error) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = l.node
	p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = index, epoch, requested
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
	resp, err := l.client.Request(ctx, req, 4)
	if err != nil {
		return replica.EpochEnd{}, err
	}
	topics := resp.(*kmsg.OffsetForLeaderEpochResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 || topics[0].Topic != topic || topics[0].Partitions[0].Partition != index {
		return replica.EpochEnd{}, fmt.Errorf("%w: OffsetForLeaderEpoch of %s-%d", ErrMalformed, topic, index)
	}
	result := &topics[0].Partitions[0]
	return replica.EpochEnd{Epoch: result.LeaderEpoch, End: result.EndOffset}, LeaderError(result.ErrorCode)
}

// LeaderError translates an error code in a leader's response into a Go error. It returns nil for 0.
func LeaderError(code int16) error {
	if code == 0 {
		return nil
	}
	if err := leaderErrors[code]; err != nil {
		return err
	}
	return kerr.ErrorForCode(code)
}

// ErrMalformed means that a response cannot be parsed or does not match the request.
var ErrMalformed = errors.New("malformed response")

// leaderErrors maps the codes that a follower handles to the errors of the replica and storage packages. Other codes become a
// *kerr.Error.
var leaderErrors = map[int16]error{
	kerr.OffsetOutOfRange.Code:           commitlog.ErrOffsetOutOfRange,
	kerr.OffsetMovedToTieredStorage.Code: commitlog.ErrOffsetRemote,
	kerr.CorruptMessage.Code:             segment.ErrCorrupt,
	kerr.UnknownTopicOrPartition.Code:    replica.ErrUnknownTopicOrPartition,
	kerr.UnknownTopicID.Code:             replica.ErrUnknownTopicID,
	kerr.InconsistentTopicID.Code:        replica.ErrInconsistentTopicID,
	kerr.NotLeaderForPartition.Code:      replica.ErrNotLeaderOrFollower,
	kerr.FencedLeaderEpoch.Code:          replica.ErrFencedLeaderEpoch,
	kerr.UnknownLeaderEpoch.Code:         replica.ErrUnknownLeaderEpoch,
	kerr.FetchSessionIDNotFound.Code:     replica.ErrSessionNotFound,
	kerr.InvalidFetchSessionEpoch.Code:   replica.ErrSessionEpoch,
	kerr.FetchSessionTopicIDError.Code:   replica.ErrSessionTopicID,
}
