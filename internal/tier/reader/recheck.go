package reader

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	recheckIntervalMin = time.Second
	recheckIntervalMax = 15 * time.Second
	recheckTimeout     = 30 * time.Second
	// recheckFailuresMax ends a round, so that the cost of an outage does not depend on the number of objects.
	recheckFailuresMax = 2
)

// recheck repeats failed reads until they succeed or their segments are deleted, so that a problem ends with its cause
// even if no consumer retries. It sends no request while nothing has failed.
func (r *Reader) recheck() {
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.storage.Failed():
		case <-r.corrupt.added:
		}
		for wait, left := recheckIntervalMin, true; left; wait = min(2*wait, recheckIntervalMax) {
			if backoff.Sleep(r.ctx, wait) != nil {
				return
			}
			left = r.recheckList(&r.corrupt)
			left = r.recheckList(&r.suspect) || left
			left = retryEach(r.ctx, r.failures(r.Corruptions()), r.storage.Retry) || left
		}
	}
}

func (r *Reader) recheckList(c *corruptions) (left bool) {
	list := r.current(c)
	slices.SortStableFunc(list, func(a, b Corruption) int { return a.rechecked.Compare(b.rechecked) })
	return retryEach(r.ctx, list, func(ctx context.Context, k *Corruption) error { return r.recheckCorruption(ctx, c, k) })
}

// retryEach is one round of retries. It reports whether any has failed.
func retryEach[T any](ctx context.Context, list []T, retry func(context.Context, *T) error) bool {
	failures := 0
	for i := 0; i < len(list) && failures < recheckFailuresMax; i++ {
		limited, cancel := context.WithTimeout(ctx, recheckTimeout)
		if retry(limited, &list[i]) != nil {
			failures++
		}
		cancel()
	}
	return failures > 0
}

// recheckCorruption downloads and verifies the corrupt part again, and removes it from the list if it is valid now.
func (r *Reader) recheckCorruption(ctx context.Context, c *corruptions, k *Corruption) (err error) {
	same := func(other Corruption) bool { return other.isAt(&k.CorruptError) }
	c.mu.Lock()
	if i := slices.IndexFunc(c.list, same); i >= 0 {
		c.list[i].rechecked = time.Now()
	}
	c.mu.Unlock()
	r.storage.Evict(&k.Segment, &k.CorruptError)
	if k.part == logPart {
		err = r.verifyBatches(ctx, k)
	} else {
		_, err = r.storage.Index(ctx, &k.Segment, k.part)
	}
	if err == nil {
		c.remove(same)
	}
	return err
}

// verifyBatches reads the batches of a corrupt range, or the first batch if the whole object was affected.
func (r *Reader) verifyBatches(ctx context.Context, k *Corruption) error {
	a := &attempt{Reader: r, ctx: ctx, mode: withDownloads, offsets: &commitlog.Offsets{LogStart: k.logStart}}
	c, err := a.open(span{&k.Segment, k.Start, k.Segment.End + 1}, lookupAhead)
	if err != nil {
		return err
	}
	defer c.release()
	b, err := c.first()
	for err == nil && b.end() < k.Position+max(k.Length, 1) {
		c.dropBefore(b.Position)
		b, err = c.next(k.Segment.Size)
	}
	if err == io.EOF {
		return nil
	}
	return c.reject(err)
}
