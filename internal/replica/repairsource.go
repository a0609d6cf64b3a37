package replica

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// replicaSource returns the batches of one other replica. sent identifies the partition and its leader epoch.
func (m *Manager) replicaSource(ctx context.Context, other Leader, sent RequestedPartition) commitlog.RepairSource {
	return func(offset int64) ([]byte, error) {
		sent.Offset = offset
		return fetchOnce(ctx, other, Follower{ID: -1, BrokerEpoch: NoBrokerEpoch}, sent, m.o.Follow.PartitionMaxBytes)
	}
}

// mergeSources returns a source that takes each offset from the first replica that has it. It reports offsets as lost
// only if every replica has responded that it lacks them. In a compacted log, it then accepts the shortest gap that a
// replica has there.
func mergeSources(replicas []commitlog.RepairSource, compacted bool) commitlog.RepairSource {
	return func(offset int64) ([]byte, error) {
		var failed error
		var afterGap []byte
		lostEnd := int64(math.MaxInt64)
		for _, source := range replicas {
			set, err := source(offset)
			if err == nil {
				set, err = usableBatches(set, offset, compacted)
			}
			corrupt, lacks := errors.AsType[*segment.CorruptError](err)
			switch {
			case err == nil && !compacted: // usableBatches has rejected any gap
				return set, nil
			case err == nil && record.Batch(set).BaseOffset() <= offset:
				return set, nil
			case err == nil:
				// Compaction may explain this gap, but another replica may still have batches in it.
				if afterGap == nil || record.Batch(set).BaseOffset() < record.Batch(afterGap).BaseOffset() {
					afterGap = set
				}
			case lacks:
				// Offsets are lost only up to the first one at which any replica has a batch again. 0 is an unknown
				// end.
				lostEnd = min(lostEnd, cmp.Or(corrupt.End, lostEnd))
			case !errors.Is(failed, errNoResponse): // takes precedence, because a retry may succeed
				failed = err
			}
		}
		// A replica that has failed may have the batches, so neither a gap nor a loss is accepted without it.
		if failed == nil && afterGap != nil {
			return afterGap, nil
		}
		return nil, cmp.Or(failed, lacksUpTo(offset, lostEnd))
	}
}

var errNotCommitted = errors.New("the other replica has no committed batch at this offset")

// usableBatches returns the batches of a fetch at offset, up to the first that is incomplete, is corrupt or follows a
// gap. Another replica may have the offsets of a gap, unless compaction explains it. The result is not empty if the
// error is nil.
func usableBatches(set []byte, offset int64, compacted bool) ([]byte, error) {
	size := 0
	stop := errNotCommitted
	for b, err := range record.Batches(set) {
		if err == nil {
			err = checkContinues(b, offset, compacted)
		}
		if err != nil {
			stop = err
			break
		}
		size += b.Size()
		offset = b.NextOffset()
	}
	if size == 0 {
		return nil, stop
	}
	return set[:size], nil
}

// checkContinues returns an error unless b is intact and no offsets are missing between offset and b.
func checkContinues(b record.Batch, offset int64, compacted bool) error {
	if err := b.Verify(); err != nil {
		return err
	}
	first, err := b.FirstOffset()
	if err == nil && first > offset && !compacted {
		return lacksUpTo(offset, first)
	}
	return err
}

// lacksUpTo returns the error for other replicas that lack the offsets [first, end). end is 0 if it is unknown.
func lacksUpTo(first, end int64) error {
	return &segment.CorruptError{Path: "remote replica", Offset: first, End: end, Err: errUnreadable}
}
