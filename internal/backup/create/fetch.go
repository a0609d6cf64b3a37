package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	workers   = 4
	fetchSize = 1 << 20
)

// A readError means that a partition cannot be read. Any other error of a fetcher fails the backup.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// A fetcher reads one partition at a time, over its own connections.
type fetcher struct {
	r       *run
	leaders map[int32]replica.Leader
	current *partition
	failed  bool // a request has failed since the caller has cleared this, so the log may be another one
}

// each calls do for the partitions on several goroutines. It gives up a partition after a readError.
func (r *run) each(ctx context.Context, list []*partition, do func(context.Context, *fetcher, *partition) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	var next atomic.Int64
	for range min(workers, len(list)) {
		running.Go(func() {
			f := &fetcher{r: r, leaders: map[int32]replica.Leader{}}
			defer f.close()
			for i := int(next.Add(1) - 1); i < len(list) && ctx.Err() == nil; i = int(next.Add(1) - 1) {
				err := do(ctx, f, list[i])
				if errors.As(err, new(readError)) && ctx.Err() == nil {
					r.giveUp(list[i], err)
				} else if err != nil {
					cancel(err)
				}
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

func (f *fetcher) close() {
	for _, l := range f.leaders {
		l.Close()
	}
}

// leader returns the connection to the leader of p.
func (f *fetcher) leader(p *partition) (replica.Leader, error) {
	md := f.r.latest()
	if err := p.checkExists(md); err != nil {
		return nil, err
	}
	t := md.Topics[p.id.Topic]
	if t.Err != nil {
		return nil, t.Err
	}
	broker := t.Partitions[p.id.Partition].Leader
	if broker < 0 {
		return nil, errors.New("the partition has no leader")
	}
	if f.leaders[broker] == nil {
		f.leaders[broker] = f.r.Cluster.Leader(broker, func(uuid.UUID) (string, bool) { return f.current.id.Topic, f.current.topicID.IsZero() })
	}
	f.current = p
	return f.leaders[broker], nil
}

// request retries a request to the leader of p. It returns an offset that is out of range, or corruption, at once.
func (f *fetcher) request(ctx context.Context, p *partition, send func(replica.Leader) error) error {
	began, wait := time.Now(), backoff.Exponential(50*time.Millisecond, time.Second)
	for attempt := 1; ; attempt++ {
		l, err := f.leader(p)
		if err == nil {
			err = send(l)
		}
		switch {
		case err == nil, ctx.Err() != nil, errors.Is(err, commitlog.ErrOffsetOutOfRange), isCorruption(err):
			return cmp.Or(ctx.Err(), err)
		case f.r.givesUpEarly(err, attempt, l != nil):
			return readError{err}
		case time.Since(began) > f.r.Patience:
			f.r.impatient.Store(true)
			return readError{err}
		}
		f.failed = true
		if err := wait.Wait(ctx); err != nil {
			return err
		}
		if _, err := f.r.refresh(ctx); err != nil {
			return err
		}
	}
}

// givesUpEarly reports whether a failed attempt ends a request before the patience has passed.
func (r *run) givesUpEarly(err error, attempt int, hasLeader bool) bool {
	return isFinal(err) || attempt > 3 && (err == errDeleted || !hasLeader && r.impatient.Load())
}

func isCorruption(err error) bool {
	return errors.Is(err, segment.ErrCorrupt) || errors.Is(err, record.ErrCorrupt)
}

// fetch returns verified batches, the first of which ends at or after offset. They are valid until the next request.
// If offset is below until, an empty response is retried.
func (f *fetcher) fetch(ctx context.Context, p *partition, offset, until int64, size int) (set []byte, _ error) {
	if f.r.BytesPerSecond > 0 {
		size = int(min(int64(size), f.r.BytesPerSecond))
	}
	var received int
	err := f.request(ctx, p, func(l replica.Leader) error {
		found, err := fetchFrom(ctx, l, p, offset, size, 500*time.Millisecond)
		if err != nil {
			return err
		}
		received = len(found.Records)
		set, err = verified(found.Records, offset)
		if err == nil && len(set) == 0 && offset < until { // a throttled or remote read, or a leader that is not ready
			err = fmt.Errorf("the broker returns no records at offset %d, and has the high watermark %d", offset, found.HighWatermark)
		}
		return err
	})
	if err == nil && f.r.throttle != nil {
		err = f.r.throttle.Use(ctx, received)
	}
	return set, err
}

// fetchFrom sends one Fetch request for a partition.
func fetchFrom(ctx context.Context, l replica.Leader, p *partition, offset int64, size int, wait time.Duration) (*replica.ResponsePartition, error) {
	id := replica.PartitionID{TopicID: cmp.Or(p.topicID, uuid.UUID{0: 1}), Index: p.id.Partition}
	q := &replica.LeaderFetch{MaxWait: wait, MinBytes: 1, MaxBytes: size, PartitionMax: size, SessionEpoch: -1}
	q.Partitions = []replica.RequestedPartition{{PartitionID: id, Offset: offset, LeaderEpoch: -1}}
	resp, err := l.Fetch(ctx, q)
	switch {
	case err != nil:
		return nil, err
	case resp.Err != nil:
		return nil, resp.Err
	case len(resp.Partitions) != 1 || resp.Partitions[0].PartitionID != id:
		return nil, errors.New("the broker's response lacks the partition")
	}
	return &resp.Partitions[0], resp.Partitions[0].Err
}

// verified returns the intact batches at the start of records that end at or after offset. The error is for the first one.
func verified(records []byte, offset int64) ([]byte, error) {
	skipped, size := 0, 0
	for b, err := range record.Batches(records) {
		if err == nil {
			err = b.Verify()
		}
		if err == nil && size > skipped && b.BaseOffset() < offset {
			err = fmt.Errorf("%w: offset %d follows offset %d", record.ErrCorrupt, b.BaseOffset(), offset-1)
		}
		if err != nil && size == skipped {
			return nil, err
		}
		if err != nil {
			break
		}
		size += b.Size()
		if b.LastOffset() < offset {
			skipped = size
		} else {
			offset = b.NextOffset()
		}
	}
	return records[skipped:size], nil
}

// logStart requests the earliest offset.
func (f *fetcher) logStart(ctx context.Context, p *partition) (start int64, _ error) {
	err := f.request(ctx, p, func(l replica.Leader) (err error) {
		start, _, err = l.LogOffsets(ctx, p.id.Topic, p.id.Partition, -1)
		return err
	})
	return start, err
}

// deletedBelow returns the offset below which retention or DeleteRecords has removed the records of a log whose earliest offset
// is start. The records between the two are missing oldest segments.
func (f *fetcher) deletedBelow(ctx context.Context, p *partition, start int64) (int64, error) {
	err := f.request(ctx, p, func(l replica.Leader) error {
		end, err := l.Lookup(ctx, p.id.Topic, p.id.Partition, -1, commitlog.Latest)
		if err != nil {
			return err
		}
		found, err := fetchFrom(ctx, l, p, end.Offset, 1, 0)
		if errors.Is(err, commitlog.ErrOffsetOutOfRange) || isCorruption(err) {
			return errNoPrefix // request retries this error
		}
		if err == nil && found.LogStart >= 0 {
			start = min(start, found.LogStart)
		}
		return err
	})
	return start, err
}

// afterCorruption returns a readable offset after a corrupt one, or end. It finds the first one unless corrupt ranges are
// close to each other.
func (f *fetcher) afterCorruption(ctx context.Context, p *partition, corrupt, end int64) (int64, error) {
	readable := end
	for step := int64(1); corrupt+1 < readable; step *= 2 {
		step = min(step, (readable-corrupt)/2)
		_, err := f.fetch(ctx, p, corrupt+step, end, 1)
		switch {
		case err == nil, errors.Is(err, commitlog.ErrOffsetOutOfRange):
			readable = corrupt + step
		case isCorruption(err):
			corrupt += step
		default:
			return 0, err
		}
	}
	return readable, nil
}

// hasGap reports whether offsets are missing before or in a batch that should start at next or earlier.
func hasGap(b record.Batch, next int64) bool {
	first, _ := b.FirstOffset()
	return first > next || b.Magic() >= 2 && b.Count() <= b.LastOffsetDelta()
}
