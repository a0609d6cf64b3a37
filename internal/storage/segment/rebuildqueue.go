package segment

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
)

const (
	// inlineRebuildMax is the size of the largest segment whose indexes a lookup always rebuilds itself.
	inlineRebuildMax = 1 << 20

	// queuedRebuildsMax limits a RebuildQueue. A later lookup repeats a request that was dropped.
	queuedRebuildsMax = 1024
)

// A RebuildQueue lists the segments in whose indexes a lookup has skipped a bad entry or page. Without a queue, such a
// lookup rebuilds the indexes itself.
type RebuildQueue struct {
	added chan struct{}

	mu       sync.Mutex
	requests []rebuildRequest // the first one may be running
}

type rebuildRequest struct {
	segment    *Segment
	generation int
}

// NewRebuildQueue returns the queue of all segments that use cache. One goroutine must keep calling RebuildNext.
func NewRebuildQueue(cache *IndexCache) *RebuildQueue {
	q := &RebuildQueue{added: make(chan struct{}, queuedRebuildsMax)}
	cache.rebuilds.Store(q)
	return q
}

func (q *RebuildQueue) add(r rebuildRequest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.requests) < queuedRebuildsMax && !slices.Contains(q.requests, r) {
		q.requests = append(q.requests, r)
		q.added <- struct{}{}
	}
}

// RebuildNext waits for a request and rebuilds those indexes, unless ctx ends first. It is not throttled, because a
// truncation of the segment would wait for it.
func (q *RebuildQueue) RebuildNext(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-q.added:
	}
	q.mu.Lock()
	r := q.requests[0]
	q.mu.Unlock()
	err := r.segment.rebuildGeneration(r.generation, toNewFiles, func(int) error { return ctx.Err() })
	q.mu.Lock()
	q.requests = slices.Delete(q.requests, 0, 1)
	q.mu.Unlock()
	if err == nil || errors.Is(err, fs.ErrClosed) {
		return nil
	}
	return fmt.Errorf("%s: %w", r.segment.Path(IndexFile), err)
}

// defersRebuilds reports whether lookups may skip bad parts of the indexes and leave the rebuild to a RebuildQueue.
func (s *Segment) defersRebuilds() bool {
	return s.size.Load() > inlineRebuildMax && s.cfg.Indexes.rebuilds.Load() != nil
}

// rebuildLater queues a rebuild of idx. defersRebuilds must have returned true. Nothing is queued while startup
// examines the segment, because the indexes must not change concurrently with that.
func (s *Segment) rebuildLater(idx *indexes) {
	s.index.Lock()
	held := s.index.held
	s.index.Unlock()
	if !held {
		s.cfg.Indexes.rebuilds.Load().add(rebuildRequest{s, idx.generation})
	}
}
