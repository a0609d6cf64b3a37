package coordinators

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/coordinator/share/deadletter"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// deadLetterReadBytes is how much the dead letter writer reads at a time. Most letters are single records.
const deadLetterReadBytes = 16 << 10

// deadLetterReadWait is how long the writer waits for tiered storage. The download continues until it tries again.
const deadLetterReadWait = time.Second

// makeDeadLetters creates the writer of the share groups' dead letters.
func (cs *Set) makeDeadLetters(c *config.Broker) {
	producer := &rpc.DeadLetterProducer{
		NodeID: cs.opts.NodeID, Local: cs.opts.Replicas, Append: cs.opts.AppendValidated, Remote: cs.opts.Peers,
		Timeout: c.Milliseconds("request.timeout.ms") / 2,
	}
	cs.DeadLetters = deadletter.New(deadletter.Options{
		Config: cs.opts.Settings.Now, Metadata: cs.opts.Quorum.Image, Read: cs.ReadDeadLetters, Produce: producer.Produce,
		CreateTopic: func(ctx context.Context, t controller.NewTopic) error {
			return cs.opts.TopicCreator.Create(ctx, t.Name, func() controller.NewTopic { return t })
		},
		Now: cs.opts.Env.Now, Logger: cs.opts.Logger,
	})
}

// checkLetters has the stored dead letters of a partition written, even if no member of their group fetches.
func (cs *Set) checkLetters(p topic.Partition) {
	img := cs.opts.Quorum.Image()
	t := img.Topic(p.Topic)
	if t != nil && img.Topic(topic.ShareGroupState) != nil {
		cs.Shares.CheckLetters(share.ID{TopicID: t.ID, Partition: p.Partition})
	}
}

// ReadDeadLetters implements deadletter.Options.Read. A record counts as lost only if it is known to be corrupt or deleted.
func (cs *Set) ReadDeadLetters(p topic.Partition, offset int64) ([]byte, error) {
	partition, err := cs.opts.Replicas.Partition(p)
	var log *commitlog.Log
	if err == nil {
		log, err = partition.Log()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", deadletter.ErrUnavailable, err)
	}
	q := reader.Query{Offset: offset, MaxBytes: deadLetterReadBytes, First: segment.WholeFirst}
	var read commitlog.ReadResult
	if offset < partition.HiddenBelow() {
		// Only consumers have lost the record. If it is remote, the letter waits for the end of its grace period.
		read, err = log.Read(offset, q.MaxBytes, q.Isolation, q.First)
	} else {
		read, err = partition.ReadWaiting(context.Background(), log, q, time.Now().Add(deadLetterReadWait))
	}
	defer read.Slice.Release()
	set := make([]byte, read.Slice.Size())
	if len(set) > 0 {
		_, err = read.Slice.ReadAt(set, 0)
	}
	switch {
	case err == nil && len(set) == 0 && offset >= read.Offsets.HighWatermark:
		err = errors.New("the high watermark of the new leader has not reached the record yet")
	case err == nil:
		return set, nil
	case errors.Is(err, segment.ErrCorrupt), offset < log.Offsets().LogStart, read.Offsets != nil && offset < read.Offsets.LogStart:
		return nil, err
	}
	return nil, fmt.Errorf("%w: %v", deadletter.ErrUnavailable, err)
}
