package coordinators

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// coordinatorLog implements coordinator.Log on the replicas of the internal topics.
type coordinatorLog struct {
	replicas   *replica.Manager
	timeout    func() time.Duration // for a batch to be committed
	loadBuffer func() int           // bytes read at once when a shard loads
	loads      *memlimit.Budget     // shared by the load buffers of all coordinators
}

func (l *coordinatorLog) Append(ctx context.Context, p topic.Partition, epoch int32, batch []byte, o coordinator.AppendOptions) (a coordinator.Appended, _ error) {
	partition, err := l.replicas.Partition(p)
	if err != nil {
		return a, err
	}
	if isSuperseded(l.replicas.Image(), p, epoch) {
		return a, replica.ErrFencedLeaderEpoch
	}
	tenure := partition.Tenure()
	info, err := partition.Append(batch, replica.AppendOptions{
		Origin: record.Coordinator, AllInSync: true, LeaderEpoch: epoch, Guard: o.Guard, TransactionVersion: o.TransactionVersion, IfUnconfirmed: o.IfUnconfirmed,
	})
	if err != nil {
		return a, uncertain(err)
	}
	end := info.LastOffset + 1
	a.First = info.FirstOffset
	if done, err := partition.Committed(tenure, end); !done || err != nil { // it is done at once without followers and syncs
		deadline := time.Now().Add(l.timeout())
		a.Wait = func() error { return partition.AwaitCommitted(ctx, tenure, end, deadline) }
	}
	return a, nil
}

// isSuperseded reports whether the metadata has a later leader epoch for p. Requests see new metadata before the partitions do.
// Without this check a coordinator could store offsets of a topic that was created after it lost the partition, and the next
// coordinator might not know that topic yet.
func isSuperseded(img *metadata.Image, p topic.Partition, epoch int32) bool {
	t := img.Topic(p.Topic)
	return t != nil && int(p.Partition) < len(t.Partitions) && t.Partitions[p.Partition].LeaderEpoch > epoch
}

// uncertain adds coordinator.ErrUncertain if the log has failed, because part of the batch may have been written. A lack
// of disk space, descriptors or memory leaves the log unchanged, so the coordinator need not reload it.
func uncertain(err error) error {
	_, failed := errors.AsType[*commitlog.StorageError](err)
	if failed {
		return errors.Join(coordinator.ErrUncertain, err)
	}
	return err
}

// open returns a partition and its log.
func (l *coordinatorLog) open(p topic.Partition) (*replica.Partition, *commitlog.Log, error) {
	partition, err := l.replicas.Partition(p)
	if err != nil {
		return nil, nil, err
	}
	log, err := partition.Log()
	return partition, log, err
}

func (l *coordinatorLog) AwaitCommitted(ctx context.Context, p topic.Partition) error {
	partition, log, err := l.open(p)
	if err != nil {
		return err
	}
	err = partition.AwaitCommitted(ctx, partition.Tenure(), log.Offsets().End, time.Now().Add(math.MaxInt64))
	if errors.Is(err, replica.ErrNotEnoughReplicasAfterAppend) {
		return nil // all records are committed; the next append reports the small ISR
	}
	return err
}

// AwaitLeadership implements coordinator.FailoverLog.
func (l *coordinatorLog) AwaitLeadership(ctx context.Context, p topic.Partition) {
	if partition, err := l.replicas.Partition(p); err == nil {
		partition.AwaitLeadership(ctx)
	}
}

func (l *coordinatorLog) Replay(ctx context.Context, p topic.Partition, visit func(record.Batch) error) error {
	partition, log, err := l.open(p)
	if err != nil {
		return err
	}
	bytes := min(int64(l.loadBuffer()), log.Size())
	if err := l.loads.Acquire(ctx, bytes); err != nil {
		return err
	}
	defer l.loads.Release(bytes)
	skipped, err := replayLog(ctx, log, l.loadBuffer(), visit)
	if err != nil || len(skipped) == 0 {
		return err
	}
	repaired := func() bool {
		current, err := partition.Log() // a move between log directories replaces the log
		return err == nil && skipped.anyRepaired(current)
	}
	return &coordinator.IncompleteError{Skipped: skipped.count(), RequestRepair: partition.RequestRepair, Repaired: repaired}
}

// A skippedRange is the offsets [first, end), which a replay could not read.
type skippedRange struct{ first, end int64 }

type skippedRanges []skippedRange

func (list skippedRanges) count() (n int64) {
	for _, r := range list {
		n += r.end - r.first
	}
	return n
}

// anyRepaired reports whether a range has been repaired, at least in part. Deleted offsets do not count.
func (list skippedRanges) anyRepaired(log *commitlog.Log) bool {
	for _, r := range list {
		for at := max(r.first, log.Offsets().LogStart); at < r.end; {
			_, err := readSet(log, at, 1, nil)
			if err == nil {
				return true
			}
			corrupt, ok := errors.AsType[*segment.CorruptError](err)
			if !ok || corrupt.End <= at {
				break
			}
			at = corrupt.End
		}
	}
	return false
}

// replayLog passes the batches of a log up to its high watermark to visit. It skips corrupt and lost ranges, and returns
// them.
func replayLog(ctx context.Context, log *commitlog.Log, sizeMax int, visit func(record.Batch) error) (skipped skippedRanges, err error) {
	offsets, scrubbed := log.Offsets(), false
	buf := make([]byte, 0, 64<<10)
	for at := offsets.LogStart; at < offsets.HighWatermark; {
		if ctx.Err() != nil {
			return skipped, ctx.Err()
		}
		buf, err = readSet(log, at, sizeMax, buf)
		start := log.Offsets().LogStart
		corrupt, _ := errors.AsType[*segment.CorruptError](err)
		switch {
		case err == nil:
			next, err := visitSet(buf, at, visit)
			if err != nil || next <= at { // without an error, the rest was truncated or compacted away meanwhile
				return skipped, err
			}
			at = next
		case at < start: // the previous share coordinator has just pruned the log
			at = start
		case corrupt != nil && corrupt.End > at:
			skipped = append(skipped, skippedRange{at, corrupt.End})
			at = corrupt.End
		case errors.Is(err, record.ErrCorrupt) && !scrubbed:
			scrubbed = true
			if err := quarantineAll(ctx, log); err != nil {
				return skipped, err
			}
		default:
			return skipped, err
		}
	}
	return skipped, nil
}

// quarantineAll makes the log find its corrupt ranges, so that they can be skipped and repaired. It rolls the log first,
// because a scrub omits the new batches of the active segment.
func quarantineAll(ctx context.Context, log *commitlog.Log) error {
	if err := log.Roll(); err != nil {
		return err
	}
	return log.Scrub(func(int) error { return ctx.Err() })
}

// readSet reads whole batches, starting at an offset, into buf, which grows as needed. It verifies their checksums,
// because the log does not verify the batches that it has written or verified since the startup.
func readSet(log *commitlog.Log, at int64, sizeMax int, buf []byte) ([]byte, error) {
	read, err := log.Read(at, sizeMax, commitlog.ReadUncommitted, segment.WholeFirst)
	if err != nil {
		return nil, err
	}
	defer read.Slice.Release()
	size := read.Slice.Size()
	if size > cap(buf) {
		buf = make([]byte, size)
	}
	buf = buf[:size]
	if _, err := read.Slice.ReadAt(buf, 0); err != nil {
		return nil, err
	}
	for b, err := range record.Batches(buf) {
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// visitSet passes the batches of a set to visit and returns the offset after them. An incomplete batch at the end of
// the set is left for the next read.
func visitSet(set []byte, next int64, visit func(record.Batch) error) (int64, error) {
	for b, err := range record.Batches(set) {
		if err != nil {
			return next, fmt.Errorf("offset %d: %w", next, err)
		}
		if err := visit(b); err != nil {
			return next, err
		}
		next = b.NextOffset()
	}
	return next, nil
}
