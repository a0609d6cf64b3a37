package rpc

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

func (l *RemoteLogMetadata) replica(topicID uuid.UUID, partition int32) (*replica.Partition, error) {
	p, err := l.Local.Partition(topic.Partition{Topic: topic.RemoteLogMetadata, Partition: partition})
	if err == nil && p.TopicID() != topicID {
		return nil, replica.ErrUnknownTopicID
	}
	return p, err
}

// AppendAt implements catalog.LocalLog.
func (l *RemoteLogMetadata) AppendAt(ctx context.Context, topicID uuid.UUID, q catalog.Query, batch []byte) error {
	p, err := l.replica(topicID, q.Partition)
	if err != nil {
		return err
	}
	tenure := p.Tenure()
	info, err := p.Append(batch, replica.AppendOptions{Origin: record.Client, AllInSync: true, LeaderEpoch: q.LeaderEpoch, At: q.Offset})
	if err != nil {
		return err
	}
	return p.AwaitCommitted(ctx, tenure, info.LastOffset+1, time.Now().Add(l.Timeout))
}

// Trim implements catalog.LocalLog.
func (l *RemoteLogMetadata) Trim(topicID uuid.UUID, q catalog.Query) error {
	p, err := l.replica(topicID, q.Partition)
	if err != nil {
		return err
	}
	log, err := p.Log()
	if err == nil {
		err = log.Flush()
	}
	if err == nil {
		_, err = p.AdvanceLogStart(q.LeaderEpoch, q.Offset)
	}
	return err
}

// RollTrimmed implements catalog.LocalLog.
func (l *RemoteLogMetadata) RollTrimmed(partition int32) error {
	p, err := l.Local.Partition(topic.Partition{Topic: topic.RemoteLogMetadata, Partition: partition})
	if err != nil {
		return nil
	}
	log, err := p.Log()
	if err != nil {
		return err
	}
	o := log.Offsets()
	if o.LogStart <= o.ActiveBase() {
		return nil
	}
	return log.Roll()
}

// TopicExists implements catalog.LocalLog.
func (l *RemoteLogMetadata) TopicExists(id uuid.UUID) bool {
	return undeletestate.Holds(l.Metadata(), id)
}
