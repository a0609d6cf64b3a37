package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// The sweeper looks at the data that is set aside every sweepInterval. It repeats a comparison when the partition changes,
// and otherwise after as long as it has been trying, because a comparison can read a whole log.
const sweepInterval = 2 * time.Second

// A sweeper removes data that was set aside once the cluster is known to have it. Only one goroutine uses it.
type sweeper struct {
	m     *Manager
	tried map[string]comparison // by path
}

type comparison struct {
	partitionEpoch int32
	first, next    time.Time
}

func (s *sweeper) round(ctx context.Context) {
	before := s.tried
	s.tried = map[string]comparison{}
	for _, e := range s.m.o.Logs.SetAsideEntries() {
		if ctx.Err() != nil || !s.m.o.Follow.MetadataCurrent() {
			s.tried = before
			return
		}
		var err error
		switch {
		case e.Reason == discard.Unrecorded || e.Reason == discard.Skipped:
		case e.Reason == discard.TopicDeleted:
			err = s.m.o.Logs.RemoveSetAside(e.Path, discard.Requested)
		case s.isRedundant(ctx, e, before[e.Path]):
			err = s.m.o.Logs.RemoveSetAside(e.Path, discard.Redundant)
		}
		if err != nil && ctx.Err() == nil {
			s.m.o.Logger.Warn("cannot remove data that was set aside and is no longer needed", "dir", e.Path, "err", err)
		}
	}
}

// isRedundant reports whether all replicas of the partition have the committed records of e.
func (s *sweeper) isRedundant(ctx context.Context, e *discard.Entry, last comparison) bool {
	img := s.m.Image()
	mp := img.Partition(e.ID())
	if mp == nil || !e.Comparable() || !isFullyReplicated(mp) {
		return false
	}
	if last.first.IsZero() || last.partitionEpoch != mp.PartitionEpoch {
		last = comparison{partitionEpoch: mp.PartitionEpoch, first: time.Now()}
	}
	defer func() { s.tried[e.Path] = last }()
	if time.Now().Before(last.next) {
		return false
	}
	last.next = time.Now().Add(time.Since(last.first))
	sameTopic := img.Topic(e.Topic).ID == e.TopicID
	if sameTopic && e.Reason == discard.Reassigned && s.leaderHas(ctx, e, mp) {
		return true
	}
	p, err := s.m.Partition(e.ID())
	if err != nil || !slices.Contains(mp.ISR, s.m.o.NodeID) {
		return false
	}
	log, err := p.Log()
	return err == nil && logHas(ctx, log, e, mp, sameTopic && e.Reason == discard.Rebuilt)
}

// isFullyReplicated reports whether all replicas are in sync, except those that a reassignment is adding.
func isFullyReplicated(mp *metadata.Partition) bool {
	return mp.Leader != metadata.NoLeader && !slices.ContainsFunc(mp.Replicas, func(id int32) bool {
		return !slices.Contains(mp.ISR, id) && !slices.Contains(mp.AddingReplicas, id)
	})
}

// leaderHas reports whether the leader has the committed records of a former replica. It decides by leader epochs, as the
// replica would if it followed that leader again.
func (s *sweeper) leaderHas(ctx context.Context, e *discard.Entry, mp *metadata.Partition) bool {
	ours := EpochEnd{Epoch: -1}
	for b, err := range e.Batches() {
		if err != nil || ctx.Err() != nil {
			return false
		}
		if b.NextOffset() < ours.End {
			break // an earlier segment
		}
		ours = EpochEnd{b.LeaderEpoch(), b.NextOffset()}
	}
	if ours.Epoch < 0 || recoveredSince(mp.LeaderEpoch, ours.Epoch) { // before a recovery, epochs may have been reused
		return e.Empty()
	}
	leader := s.m.o.Follow.Leader(mp.Leader, repairerIndex)
	defer leader.Close()
	theirs, err := leader.EpochEnd(ctx, e.Topic, e.Partition, mp.LeaderEpoch, ours.Epoch)
	return err == nil && (theirs.Epoch == ours.Epoch && theirs.End >= ours.End || mp.CleanSince(ours.Epoch))
}

// logHas reports whether an in-sync log has each intact batch of e. If rebuilt is set, e is an earlier copy of the same
// log, so the log may also lack what has expired, was compacted or was never committed.
func logHas(ctx context.Context, log *commitlog.Log, e *discard.Entry, mp *metadata.Partition, rebuilt bool) bool {
	var found record.Batch
	compacted, compared := log.Config().Compact, false
	for b, err := range e.Batches() {
		if err != nil || ctx.Err() != nil {
			return false
		}
		o, offset := log.Offsets(), b.LastOffset()
		found, err = batchAt(log, offset, commitlog.ReadUncommitted, found)
		switch {
		case err == nil && found != nil && found.LastOffset() == offset && found.CRC() == b.CRC():
			compared = true
		case !rebuilt:
			return false
		case offset < o.LogStart:
		case offset >= o.End || log.EpochForOffset(offset) != b.LeaderEpoch():
			if !mp.CleanSince(b.LeaderEpoch()) {
				return false
			}
		case errors.Is(err, commitlog.ErrOffsetRemote):
		case err != nil || !compacted || offset >= o.HighWatermark:
			return false
		}
	}
	return compared || rebuilt || e.Empty()
}

// batchAt reads the batch that contains offset, or else the next one, into buf. It returns nil if there is none.
func batchAt(log *commitlog.Log, offset int64, upTo commitlog.Isolation, buf []byte) (record.Batch, error) {
	r, err := log.Read(offset, 1, upTo, segment.WholeFirst)
	if err != nil || r.Slice.Size() == 0 {
		return nil, err
	}
	defer r.Slice.Release()
	buf = slices.Grow(buf[:0], r.Slice.Size())[:r.Slice.Size()]
	if n, err := r.Slice.ReadAt(buf, 0); n < len(buf) {
		return nil, err
	}
	return record.First(buf)
}
