package tier

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/filler"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// States reads the state with which a follower continues after the remote records of a partition (Kafka class
// TierStateMachine).
type States struct {
	Catalog *catalog.Catalog
	Gate    Gate
	Storage *remote.Storage
}

// After returns the state at the end of the remote segment that has offset in the given leader epoch. It reads two
// small indexes and no records, so its cost does not depend on the size of the partition. LogStart is not set.
func (t States) After(ctx context.Context, p remote.Partition, epoch int32, offset int64) (commitlog.RemoteState, error) {
	s, err := t.find(ctx, p, epoch, offset)
	if err == nil {
		err = t.Gate.Permits(owner.Upload) // the follower is about to give up its own log
	}
	if err != nil {
		return commitlog.RemoteState{}, err
	}
	r := commitlog.RemoteState{End: s.End + 1}
	if r.Epochs, err = t.epochs(ctx, &s); err != nil {
		return r, err
	}
	if r.Snapshot, err = t.Storage.Index(ctx, &s, remote.ProducerSnapshot); err != nil {
		return r, err
	}
	if err := r.Validate(); err != nil {
		return r, &remote.CorruptError{Object: t.Storage.Object(&s), Position: -1, Start: s.Start, End: s.End, Err: err}
	}
	return r, nil
}

func (t States) find(ctx context.Context, p remote.Partition, epoch int32, offset int64) (remote.Segment, error) {
	if v, err := t.Catalog.Partition(p); err == nil {
		if s, ok := v.Find(epoch, offset); ok {
			return s, nil
		}
	}
	v, err := t.Catalog.Await(ctx, p)
	if err != nil {
		return remote.Segment{}, fmt.Errorf("replay __remote_log_metadata: %w", err)
	}
	s, ok := v.Find(epoch, offset)
	if !ok {
		return s, fmt.Errorf("no remote segment has offset %d in leader epoch %d", offset, epoch)
	}
	return s, nil
}

// boundary returns the producer snapshot at the end of s, and what is known about the transactions that are open there.
func (t States) boundary(ctx context.Context, s *remote.Segment) (snapshot []byte, b filler.Boundary, err error) {
	b.End = s.End + 1
	snapshot, err = t.Storage.Index(ctx, s, remote.ProducerSnapshot)
	if err != nil || len(snapshot) == 0 {
		return producer.NewState(b.End).Encode(), b, err
	}
	state, err := producer.DecodeSnapshot(snapshot, b.End, producer.OnlyTransactions())
	if err != nil {
		return nil, b, &remote.CorruptError{Object: t.Storage.Object(s), Position: -1, Start: s.Start, End: s.End, Err: err}
	}
	b.Producers = state.InTransaction()
	_, b.Outcomes, err = t.Storage.Describe(ctx, remote.Listed{Segment: *s})
	if isCorrupt(err) { // not every layout has the outcomes
		err = nil
	}
	return snapshot, b, err
}

// epochs returns the leader epochs up to the end of s.
func (t States) epochs(ctx context.Context, s *remote.Segment) ([]checkpoint.EpochEntry, error) {
	epochs, err := t.storedEpochs(ctx, s)
	if len(epochs) == 0 {
		return s.Epochs, err
	}
	return epochs, err
}

// storedEpochs returns the leader epochs that were uploaded with s, which include those of earlier segments.
func (t States) storedEpochs(ctx context.Context, s *remote.Segment) ([]checkpoint.EpochEntry, error) {
	text, err := t.Storage.Index(ctx, s, remote.LeaderEpochs)
	if err != nil || len(text) == 0 {
		return nil, err
	}
	epochs, err := checkpoint.ParseEpochs(text)
	if err != nil {
		return nil, &remote.CorruptError{Object: t.Storage.Object(s), Position: -1, Start: s.Start, End: s.End, Err: fmt.Errorf("leader epochs: %w", err)}
	}
	for len(epochs) > 0 && epochs[len(epochs)-1].StartOffset > s.End {
		epochs = epochs[:len(epochs)-1]
	}
	return epochs, nil
}
