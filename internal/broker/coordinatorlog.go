package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// coordinatorLog implements coordinator.Log on the replicas of the internal topics.
type coordinatorLog struct {
	replicas   *replica.Manager
	timeout    func() time.Duration // for a batch to be committed
	loadBuffer func() int           // bytes read at once when a shard loads
	logger     *slog.Logger
}

func (l *coordinatorLog) Append(ctx context.Context, p topic.Partition, epoch int32, batch []byte, o coordinator.AppendOptions) (int64, error) {
	partition, err := l.replicas.Partition(p)
	if err != nil {
		return -1, err
	}
	if isSuperseded(l.replicas.Image(), p, epoch) {
		return -1, replica.ErrFencedLeaderEpoch
	}
	tenure := partition.Tenure()
	info, err := partition.Append(batch, replica.AppendOptions{
		Origin: record.Coordinator, AllInSync: true, LeaderEpoch: epoch, Guard: o.Guard, TransactionVersion: o.TransactionVersion,
	})
	if err != nil {
		return -1, uncertain(err)
	}
	if done, err := partition.Committed(tenure, info.LastOffset+1); done && err == nil {
		return info.FirstOffset, nil // without followers and syncs, which saves computing the deadline
	}
	if err := partition.AwaitCommitted(ctx, tenure, info.LastOffset+1, time.Now().Add(l.timeout())); err != nil {
		return -1, errors.Join(coordinator.ErrUncertain, err)
	}
	return info.FirstOffset, nil
}

// isSuperseded reports whether the metadata has a later leader epoch for p. Requests see new metadata before the partitions do.
// Without this check a coordinator could store offsets of a topic that was created after it lost the partition, and the next
// coordinator might not know that topic yet.
func isSuperseded(img *metadata.Image, p topic.Partition, epoch int32) bool {
	t := img.Topic(p.Topic)
	return t != nil && int(p.Partition) < len(t.Partitions) && t.Partitions[p.Partition].LeaderEpoch > epoch
}

// uncertain adds coordinator.ErrUncertain to a storage error, because part of the batch may have been written.
func uncertain(err error) error {
	if errors.Is(err, commitlog.ErrStorage) {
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
	_, log, err := l.open(p)
	if err != nil {
		return err
	}
	skipped, err := replayLog(ctx, log, l.loadBuffer(), visit)
	if skipped > 0 {
		l.logger.Error("skipped corrupt offsets while loading a coordinator partition; the group, transaction or share partition state in them is lost", "partition", p, "count", skipped)
	}
	return err
}

// replayLog passes the batches of a log up to its high watermark to visit. It skips quarantined ranges, so that
// corruption does not make all groups of the partition unavailable. It returns the number of skipped offsets.
func replayLog(ctx context.Context, log *commitlog.Log, sizeMax int, visit func(record.Batch) error) (skipped int64, err error) {
	offsets := log.Offsets()
	buf := make([]byte, 0, 64<<10)
	for at := offsets.LogStart; at < offsets.HighWatermark; {
		if ctx.Err() != nil {
			return skipped, ctx.Err()
		}
		if buf, err = readSet(log, at, sizeMax, buf); err != nil {
			if start := log.Offsets().LogStart; at < start { // the previous share coordinator has just pruned the log
				at = start
				continue
			}
			if corrupt, ok := errors.AsType[*segment.CorruptError](err); ok && corrupt.End > at {
				skipped += corrupt.End - at
				at = corrupt.End
				continue
			}
			return skipped, err
		}
		next, err := visitSet(buf, at, visit)
		if err != nil {
			return skipped, err
		}
		if next <= at {
			break // the rest was truncated or compacted away meanwhile
		}
		at = next
	}
	return skipped, nil
}

// readSet reads whole batches, starting at an offset, into buf, which grows as needed.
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
	_, err = read.Slice.ReadAt(buf, 0)
	return buf, err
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
