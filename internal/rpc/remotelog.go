package rpc

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// RemoteLogMetadata implements catalog.Log. It calls this broker's replicas directly, and acts as an ordinary producer
// and consumer towards other brokers, as Kafka does.
type RemoteLogMetadata struct {
	TopicReader
	Metadata    func() *metadata.Image
	Changed     func() <-chan struct{} // closed by the next change of Metadata
	CreateTopic func(context.Context) error
}

// Topic implements catalog.Log.
func (l *RemoteLogMetadata) Topic() (catalog.Topic, <-chan struct{}) {
	changed := l.Changed()
	t := l.Metadata().Topic(topic.RemoteLogMetadata)
	if t == nil {
		return catalog.Topic{}, changed
	}
	leaders := make([]catalog.Leader, len(t.Partitions))
	for i, p := range t.Partitions {
		leaders[i] = catalog.Leader{ID: p.Leader, Epoch: p.LeaderEpoch}
	}
	return catalog.Topic{ID: t.ID, Leaders: leaders}, changed
}

// Create implements catalog.Log.
func (l *RemoteLogMetadata) Create(ctx context.Context) error { return l.CreateTopic(ctx) }

// Append implements catalog.Log.
func (l *RemoteLogMetadata) Append(ctx context.Context, topicID uuid.UUID, leader, partition int32, batch []byte) (base int64, err error) {
	p := topic.Partition{Topic: topic.RemoteLogMetadata, Partition: partition}
	if leader == l.NodeID {
		base, err = produceLocal(ctx, l.Local, appendUnchecked, p, topicID, batch, l.Timeout)
	} else {
		base, err = produceRemote(ctx, l.Remote, leader, p, topicID, batch, l.Timeout)
	}
	if _, noResponse := err.(unreachable); err == nil || noResponse {
		return base, err
	}
	switch kerr.TypedErrorForCode(errcode.Of(err)) {
	case kerr.TopicAuthorizationFailed, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp:
		return base, fmt.Errorf("%w by broker %d: %w", catalog.ErrRejected, leader, err)
	}
	return base, err
}
