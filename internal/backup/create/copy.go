package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	// restartsMax limits how often the copy of a partition starts over without progress of the log start offset.
	restartsMax = 3
	// lostMax limits the corrupt ranges of a partition.
	lostMax = 100
	// shortTail is the time of a copy after which the cut can follow. Kafka Streams deletes its records every 30 seconds.
	shortTail = 10 * time.Second
)

var (
	errNoPrefix = errors.New("the log keeps changing while it is read")
	errExpired  = errors.New("retention has deleted the next records")
)

// catchUp copies all partitions to their current ends, until only a short tail is left or the producers are too fast for that.
func (r *run) catchUp(ctx context.Context) error {
	for step, limit := (*fetcher).renew, time.Duration(math.MaxInt64); ; step = (*fetcher).copyRest {
		began, list := time.Now(), r.partitions(anyPartition)
		ends, err := r.offsets(ctx, list, source.HighWatermark)
		if err == nil {
			err = r.copyAll(ctx, list, ends, step)
		}
		took := time.Since(began)
		if err != nil || took < shortTail || took > limit {
			return err
		}
		limit = took / 2
	}
}

// copyAll extends each partition to its offset in ends. Those whose records are deleted soonest come first.
func (r *run) copyAll(ctx context.Context, list []*partition, ends offsets, step func(*fetcher, context.Context, *partition, int64) error) error {
	slices.SortStableFunc(list, func(a, b *partition) int { return cmp.Compare(b.overtaken, a.overtaken) })
	return r.each(ctx, list, func(ctx context.Context, f *fetcher, p *partition) error {
		end, found := ends[p]
		if !found || p.err != nil {
			return nil
		}
		return step(f, ctx, p, end)
	})
}

// copyRest is like copy, but sends no request for a partition that has not changed since this backup read it.
func (f *fetcher) copyRest(ctx context.Context, p *partition, end int64) error {
	if p.next() == end && !p.readAt.IsZero() && (p.cutStart == nil || *p.cutStart == p.log.Start) {
		p.sawGaps = false
		return nil
	}
	return f.copy(ctx, p, end)
}

// startOf returns the offset at which the copy of a partition starts. keep is false after an attempt has failed.
func (f *fetcher) startOf(ctx context.Context, p *partition, keep bool) (start int64, err error) {
	if keep && p.cutStart != nil {
		start = *p.cutStart
	} else {
		start, err = f.logStart(ctx, p)
	}
	if err == nil && keep && p.log.Start < start && start < p.next() {
		start, err = f.deletedBelow(ctx, p, start) // the objects keep what the cluster has lost
		start = max(start, p.log.Start)
	}
	return start, err
}

// copy extends the objects of a partition to end. It starts over if they are no prefix of the log.
func (f *fetcher) copy(ctx context.Context, p *partition, end int64) error {
	p.sawGaps = false
	for restarts, keep := 0, true; ; keep = false {
		start, err := f.startOf(ctx, p, keep)
		if err != nil {
			return err
		}
		f.r.moveStart(p, start, keep)
		c := &copier{fetcher: f, p: p, next: p.next(), began: time.Now()}
		err = c.extend(ctx, end)
		switch {
		case errors.Is(err, errNoPrefix) && restarts == restartsMax:
			return readError{err}
		case errors.Is(err, errNoPrefix):
			restarts++
		case !errors.Is(err, errExpired):
			p.readAt = c.began
			return err
		}
	}
}

// moveStart sets the log start offset, and drops the objects before it. Unless keep is set, it drops all of them.
func (r *run) moveStart(p *partition, start int64, keep bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	log := &p.log
	if start > p.next() {
		p.overtaken++
	}
	log.Objects = slices.DeleteFunc(log.Objects, func(o archive.Object) bool { return !keep || start < log.Start || o.Last < start })
	log.Start = start
	if len(log.Objects) == 0 {
		log.End, log.FirstLost, log.Renewed, p.lost = start, nil, time.Now().UTC(), nil
	}
}

// A copier makes one attempt to extend a partition.
type copier struct {
	*fetcher
	p     *partition
	began time.Time
	out   *archive.Appender

	next   int64        // the offset to fetch
	last   int64        // the last offset of the last batch
	digest string       // of that batch, if it is in an earlier object
	header record.Batch // of that batch otherwise; it costs less than a digest of each fetch
	epoch  int32        // the highest one in the batches
}

func (c *copier) extend(ctx context.Context, end int64) error {
	p, r := c.p, c.r
	c.out = r.appender(p, c.stored)
	defer c.out.Close()
	hadObjects := len(p.log.Objects) > 0
	if hadObjects {
		o := p.log.Objects[len(p.log.Objects)-1]
		c.last, c.digest = o.Last, o.LastBatch
	}
	for c.failed = true; c.next < end || c.failed; {
		if c.failed {
			if err := c.checkPrefix(ctx); err != nil {
				return err
			}
			continue
		}
		set, err := c.fetch(ctx, p, c.next, end, fetchSize)
		switch {
		case errors.Is(err, commitlog.ErrOffsetOutOfRange):
			err = c.outOfRange(ctx)
		case isCorruption(err):
			err = c.skipCorruption(ctx, end)
		case err == nil && !c.failed:
			err = c.add(ctx, set, end)
		}
		if errors.As(err, new(readError)) {
			if err := c.out.Flush(ctx); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
		if p.sawGaps && hadObjects && time.Since(p.readAt) >= p.tombstonesKept {
			return errNoPrefix // a tombstone or a marker for the earlier objects may be gone
		}
	}
	return c.out.Flush(ctx)
}

// checkPrefix returns errNoPrefix unless the leader has the last batch that was copied.
func (c *copier) checkPrefix(ctx context.Context) error {
	if c.digest == "" && c.header == nil {
		c.failed = false
		return nil
	}
	set, err := c.fetch(ctx, c.p, c.last, 0, 1)
	if err == nil && len(set) == 0 { // the log is shorter, unless the read was throttled or remote
		set, err = c.fetch(ctx, c.p, c.last, c.highWatermark(ctx), 1)
	}
	c.failed = false
	if err != nil && !errors.Is(err, commitlog.ErrOffsetOutOfRange) && !isCorruption(err) {
		return err
	}
	first, invalid := record.First(set)
	if err != nil || invalid != nil {
		return errNoPrefix
	}
	if logmatch.Compare(first, c.header, false) != logmatch.Same && archive.Digest(first) != c.digest {
		return errNoPrefix
	}
	return nil
}

// highWatermark returns the end of the log, or 0 if the request fails.
func (c *copier) highWatermark(ctx context.Context) int64 {
	l, err := c.leader(c.p)
	if err != nil {
		return 0
	}
	_, end, _ := l.LogOffsets(ctx, c.p.id.Topic, c.p.id.Partition, -1)
	return end
}

func (c *copier) outOfRange(ctx context.Context) error {
	start, err := c.logStart(ctx, c.p)
	switch {
	case err != nil:
		return err
	case start > c.next:
		return errExpired
	}
	return readError{errors.New("the log was truncated during the backup")}
}

// add copies the batches that start before end.
func (c *copier) add(ctx context.Context, set []byte, end int64) error {
	var last record.Batch
	for b := range record.Batches(set) {
		first, err := b.FirstOffset()
		if err != nil {
			return readError{fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)}
		}
		if c.next >= end {
			break
		}
		c.p.sawGaps = c.p.sawGaps || hasGap(b, c.next)
		if first >= end {
			c.next = end
			break
		}
		if (c.digest != "" || c.header != nil) && last == nil && first <= c.last {
			return errNoPrefix
		}
		if err := c.out.Add(ctx, b); err != nil {
			return err
		}
		last, c.next, c.epoch = b, b.NextOffset(), max(c.epoch, b.LeaderEpoch())
	}
	if last != nil {
		c.last, c.digest, c.header = last.LastOffset(), "", logmatch.Header(last)
	}
	return nil
}

func (c *copier) skipCorruption(ctx context.Context, end int64) error {
	p := c.p
	if len(p.lost) == lostMax {
		return readError{errors.New("the log has too many corrupt ranges")}
	}
	next, err := c.afterCorruption(ctx, p, c.next, end)
	if err == nil {
		err = c.out.Flush(ctx)
	}
	if err != nil {
		return err
	}
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	if p.log.FirstLost == nil {
		p.log.FirstLost = new(c.next)
	}
	p.lost = slices.DeleteFunc(p.lost, func(lost [2]int64) bool { return lost[0] == c.next })
	p.lost, c.next = append(p.lost, [2]int64{c.next, next - 1}), next
	return nil
}

func (c *copier) stored(o archive.Object) {
	log := &c.p.log
	log.Objects, log.End, log.LeaderEpoch = append(log.Objects, o), o.Last+1, max(log.LeaderEpoch, c.epoch)
}

// appender returns an Appender that reports its progress, and calls stored with run.mu held.
func (r *run) appender(p *partition, stored func(archive.Object)) *archive.Appender {
	a := r.writer.Append(p.id.Topic, p.id.Partition, func(o archive.Object) {
		r.mu.Lock()
		defer r.mu.Unlock()
		stored(o)
		total := r.written.Add(o.Size)
		if r.Progress != nil {
			r.Progress(total)
		}
	})
	a.Compacted = p.compacted
	return a
}
