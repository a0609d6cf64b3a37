package replica

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A Lookup is a request for the offset at a timestamp.
type Lookup struct {
	Timestamp   int64 // in ms, or one of commitlog's special timestamps
	Isolation   commitlog.Isolation
	LeaderEpoch int32 // the client's current leader epoch, or NoEpoch
	AnyReplica  bool  // a follower may respond too; for debugging
	Copies      bool  // see FetchRequest.Copies; only the latest offset depends on it
	Mirror      bool  // the client keeps hidden records, like a follower
	ForStatus   bool  // the client takes a result as proof that the partition works
}

// noOffset is the result when no offset matches.
var noOffset = segment.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1}

// Lookup returns the first record whose timestamp is at least the requested one, or the offset that a special timestamp
// stands for. The offset is -1 if there is none.
func (p *Partition) Lookup(q Lookup) (segment.TimestampOffset, error) {
	return p.LookupContext(context.Background(), q)
}

// TouchForLookups reads the memory that lookups in the partitions will read, and skips nil entries. One lookup waits
// for several cache misses in turn, whereas those of these short loops overlap.
func TouchForLookups(partitions []*Partition) {
	var sum int64
	for _, p := range partitions {
		if p != nil {
			sum += int64(p.State().LeaderEpoch) + int64(p.leadsFrom.Load()) + int64(p.tierCheck.Load())
		}
	}
	for _, p := range partitions {
		if p == nil || p.rollback.Load() != nil {
			continue
		}
		if log := p.log.Load(); log != nil && log.Failed() == nil {
			sum += log.Offsets().HighWatermark
		}
		if l := p.State().leadership; l != nil {
			sum += l.epochStart.Load()
		}
	}
	runtime.KeepAlive(sum)
}

// LookupContext is like Lookup, but stops waiting for tiered storage when ctx is done.
func (p *Partition) LookupContext(ctx context.Context, q Lookup) (segment.TimestampOffset, error) {
	log, s, err := p.forLookup(q)
	if err != nil {
		return noOffset, err
	}
	unavailable := p.checkOffsets(log, s, q)
	if unavailable != nil && q.Timestamp == commitlog.Latest {
		// The result could be lower than one from the previous leader. Other lookups are right if they find a record.
		return noOffset, unavailable
	}
	if q.Timestamp == commitlog.Latest && s.Leading { // with the current epoch, even if that has no records yet
		return segment.TimestampOffset{
			Timestamp:   -1,
			Offset:      latestFor(log, q),
			LeaderEpoch: p.currentEpochOfRecords(log, s),
		}, nil
	}
	earliest, err := p.earliestFor(log, q)
	if err != nil {
		return noOffset, err
	}
	t, ok, err := p.lookupInTiers(ctx, log, q)
	if ok && t.Offset < earliest {
		// The oldest segments are missing, so the client could not fetch from the offset that was found.
		t.Offset = earliest
		t.LeaderEpoch = log.EpochForOffset(earliest)
	}
	searchesRecords := q.Timestamp >= 0 || q.Timestamp == commitlog.MaxTimestamp
	switch {
	case err != nil:
		return noOffset, err
	case !ok && searchesRecords:
		// A matching record may be committed, but still above the high watermark of a new leader (KIP-207).
		return noOffset, unavailable
	case !ok:
		return noOffset, nil
	}
	if t.LeaderEpoch == s.LeaderEpoch {
		t.LeaderEpoch = p.currentEpochOfRecords(log, s)
	}
	return t, nil
}

// latestFor returns the offset at which the client's fetches find no more records.
func latestFor(log *commitlog.Log, q Lookup) int64 {
	if q.Copies {
		return log.Offsets().Limit(q.Isolation)
	}
	return log.ConsumerOffsets(0, q.Isolation).Limit(q.Isolation)
}

// currentEpochOfRecords returns the epoch that a lookup reports for an offset in the current leader epoch.
func (p *Partition) currentEpochOfRecords(log *commitlog.Log, s *PartitionState) int32 {
	if p.topic.mirror.Load().ReadOnly() {
		return log.LastRecordEpoch() // the next records have the source's epoch, which is lower
	}
	return s.LeaderEpoch
}

// earliestFor returns the lowest offset that q may find, or 0 if missing oldest segments do not affect it. Brokers see
// the log's own start offset.
func (p *Partition) earliestFor(log *commitlog.Log, q Lookup) (int64, error) {
	fromStart := q.Timestamp >= 0 || q.Timestamp == commitlog.Earliest || q.Timestamp == commitlog.EarliestLocal
	if !fromStart || q.Isolation == commitlog.ReadLogEnd {
		return 0, nil
	}
	return p.requestEarliest(log)
}

// forLookup returns the log and the state if this broker may serve q.
func (p *Partition) forLookup(q Lookup) (*commitlog.Log, *PartitionState, error) {
	log, s, err := p.leading(q.LeaderEpoch)
	if err == ErrNotLeaderOrFollower && q.AnyReplica && log != nil { // a resigned leader returns no log
		err = nil
	}
	return log, s, err
}

// checkOffsets returns an error if the last offset that the client may see is not known yet. Brokers see the log end
// offset, which is always known.
func (p *Partition) checkOffsets(log *commitlog.Log, s *PartitionState, q Lookup) error {
	if s.leadership == nil || q.Isolation == commitlog.ReadLogEnd {
		return nil
	}
	if q.ForStatus && p.awaitsFirstFetch(s) {
		// An idle partition would look usable, although the new leader does not know yet whether its followers reach
		// it.
		return ErrOffsetNotAvailable
	}
	return s.CheckOffsets(&View{HW: log.Offsets().HighWatermark}) // a full view would read the clock
}

// SegmentOffsets serves ListOffsets version 0. See commitlog.Log.SegmentOffsets.
func (p *Partition) SegmentOffsets(q Lookup, count int) ([]int64, error) {
	log, _, err := p.forLookup(q)
	if err != nil {
		return nil, err
	}
	earliest, err := p.earliestFor(log, q)
	if err != nil {
		return nil, err
	}
	earliest = max(earliest, p.hiddenFrom(q))
	offsets, err := log.SegmentOffsets(q.Timestamp, count, q.Isolation)
	for i := range offsets {
		// Consumers cannot fetch from missing oldest segments, or hidden ones.
		offsets[i] = max(offsets[i], earliest)
	}
	return slices.Compact(offsets), err
}

// HighWatermark, passed to BeginDeleteRecords as the offset, deletes all committed records.
const HighWatermark int64 = -1

// BeginDeleteRecords makes offset the leader's log start offset and wakes the followers' fetches. It returns the offset
// to pass to AwaitDeleted.
func (p *Partition) BeginDeleteRecords(offset int64) (int64, error) {
	log, _, err := p.leading(NoEpoch)
	if err != nil {
		return -1, err
	}
	if err := p.checkWritable(record.Client); err != nil {
		return -1, err
	}
	if t := p.topic.mirror.Load(); t.Restorable() {
		// The end of the drill removes only what was appended. It could not bring deleted records back.
		return -1, fmt.Errorf("%w: records cannot be deleted during the drill of mirror %s",
			ErrPolicyViolation, t.Mirror)
	}
	if !log.Config().Delete {
		return -1, fmt.Errorf("%w: deleting records requires cleanup.policy to include \"delete\"", ErrPolicyViolation)
	}
	hw := log.Offsets().HighWatermark
	if offset == HighWatermark {
		offset = hw
	}
	if offset < 0 || offset > hw {
		// Only committed records can be deleted. An election may still replace the others, and assign their offsets
		// again.
		return -1, fmt.Errorf("%w: offset %d is not between 0 and the high watermark %d",
			commitlog.ErrOffsetOutOfRange, offset, hw)
	}
	if err := log.IncrementLogStart(offset); err != nil {
		return -1, err
	}
	return offset, nil
}

// AwaitDeleted waits until all live replicas start at offset or later, and returns the low watermark: the smallest of
// their log start offsets. At the deadline, or at the end of ctx, the error is ErrTimedOut.
func (p *Partition) AwaitDeleted(ctx context.Context, offset int64, deadline time.Time) (low int64, err error) {
	deletes := &p.topic.manager.delayedDeletes
	deletes.Add(1)
	defer deletes.Add(-1)
	err = p.await(ctx, deadline, func() (bool, error) {
		log, s, err := p.leading(NoEpoch)
		if err == nil {
			low = p.lowWatermark(log, s)
		}
		return err != nil || low >= offset, err
	})
	return max(low, p.HiddenBelow()), err
}

func (p *Partition) lowWatermark(log *commitlog.Log, s *PartitionState) int64 {
	p.followers.Lock()
	defer p.followers.Unlock()
	v := p.view(s, log, log.Offsets())
	low := s.LowWatermark(&v)
	if invariant.Enabled() {
		invariant.Assert(s.checkDeletedBelow(low))
	}
	return low
}

// Range returns the earliest offset and the high watermark of a partition that this broker leads in the given epoch.
// It fails in the same cases as a consumer's Lookup of the latest offset, and takes no lock.
func (p *Partition) Range(leaderEpoch int32) (start, highWatermark int64, err error) {
	log, s, err := p.leading(leaderEpoch)
	if err == nil {
		err = p.checkOffsets(log, s, Lookup{Isolation: commitlog.ReadUncommitted})
	}
	if err != nil {
		return -1, -1, err
	}
	o := p.consumerOffsets(log.Offsets())
	return o.LogStart, o.HighWatermark, nil
}

// ConsumerRange is Range with the latest offset that consumers get, from which their lag is counted.
func (p *Partition) ConsumerRange(leaderEpoch int32) (start, latest int64, err error) {
	if start, latest, err = p.Range(leaderEpoch); err == nil {
		latest = min(latest, latestFor(p.log.Load(), Lookup{Isolation: commitlog.ReadUncommitted}))
	}
	return start, latest, err
}
