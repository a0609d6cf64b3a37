package remote

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	failuresMax = 1000
	// downloadStalled is how long a download may deliver no item before it counts as failing.
	downloadStalled = 15 * time.Second
)

// A Failure is a manifest, an index or a block whose last download has failed, or whose download has stalled. It ends
// when the same item has been downloaded, because other objects may be readable all along.
type Failure struct {
	Segment Segment
	Err     error
	Since   time.Time

	item  int32
	tried time.Time
}

// A transfer is a running download. cache.mu guards its fields.
type transfer struct {
	segment  Segment
	item     int32     // the next one to arrive
	advanced time.Time // when the download began, or when the last item arrived
	failed   bool
}

// recordOutcome updates the failures with a finished entry. A download adds at most one. The caller must hold mu.
func (c *cache) recordOutcome(t *transfer, e *entry) {
	began, err := t.advanced, e.err
	t.item, t.advanced = e.key.item+1, time.Now()
	if e.mismatch != nil {
		err = e.mismatch
	}
	switch f := c.failures[e.key]; {
	case err == nil:
		delete(c.failures, e.key)
		return
	case f != nil:
		f.Err = err
	case !t.failed && len(c.failures) < failuresMax:
		c.failures[e.key] = &Failure{Segment: t.segment, Err: err, Since: began, item: e.key.item}
	}
	t.failed = true
	select {
	case c.failed <- struct{}{}:
	default:
	}
}

// Failed returns a channel that has a signal after a download has failed. It is for one receiver.
func (s *Storage) Failed() <-chan struct{} { return s.cache.failed }

// Failures returns the current failures. The one that has waited longest for Retry is first.
func (s *Storage) Failures() (list []Failure) {
	c := &s.cache
	c.mu.Lock()
	for _, f := range c.failures {
		list = append(list, *f)
	}
	for t := range c.transfers {
		if time.Since(t.advanced) >= downloadStalled && c.failures[keyOf(&t.segment, t.item)] == nil {
			err := fmt.Errorf("the download of %v has stalled", &t.segment)
			list = append(list, Failure{Segment: t.segment, Err: err, Since: t.advanced, item: t.item, tried: time.Now()})
		}
	}
	c.mu.Unlock()
	slices.SortFunc(list, func(a, b Failure) int {
		return cmp.Or(a.tried.Compare(b.tried), cmp.Compare(a.Segment.Start, b.Segment.Start),
			uuid.Compare(a.Segment.ID, b.Segment.ID), cmp.Compare(a.item, b.item))
	})
	return list
}

// HasFailed reports whether the last download of any item of a segment has failed.
func (s *Storage) HasFailed(seg *Segment) bool {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	for key := range s.cache.failures {
		if key == keyOf(seg, key.item) {
			return true
		}
	}
	return false
}

// Dismiss forgets a failure, for example because its segment was deleted.
func (s *Storage) Dismiss(f *Failure) {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	delete(s.cache.failures, keyOf(&f.Segment, f.item))
}

// Retry downloads the item of a failure again. The failure has ended if the result is nil.
func (s *Storage) Retry(ctx context.Context, f *Failure) error {
	seg := &f.Segment
	s.cache.mu.Lock()
	if listed := s.cache.failures[keyOf(seg, f.item)]; listed != nil {
		listed.tried = time.Now()
	}
	s.cache.mu.Unlock()
	s.cache.drop(seg, f.item, f.item)
	s.cache.drop(seg, manifestItem, manifestItem) // a repair may have replaced it
	m, err := s.manifest(ctx, seg)
	switch {
	case err != nil:
	case f.item <= firstPageItem:
		err = s.retryPage(ctx, seg, f.item)
	case f.item < manifestItem:
		_, err = s.Index(ctx, seg, IndexKind(indexItem(0)-f.item))
	case f.item > manifestItem && f.item < m.count():
		_, err = s.ReadAt(ctx, seg, make([]byte, 1), m.start(f.item))
	}
	if err == nil {
		s.Dismiss(f)
	}
	return err
}
