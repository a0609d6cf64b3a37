package reader

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

var (
	errNotCached = errors.New("not in the cache")
	errNoSegment = errors.New("no remote segment has the offset")
	errDeleted   = errors.New("the remote segment was deleted during the read")
)

// storeError marks a failure of the store, so that clients retry.
func storeError(err error) error {
	return fmt.Errorf("%w: cannot read from tiered storage: %v", commitlog.ErrStorage, err)
}

// A mode says whether an attempt may wait for the store.
type mode bool

const (
	cachedOnly    mode = false // whatever is not in the cache fails with errNotCached
	withDownloads mode = true
)

// An attempt is one read or lookup on a snapshot of a partition's two tiers.
type attempt struct {
	*Reader
	ctx     context.Context
	mode    mode
	source  Source // zero in a recheck, which reads one segment
	offsets *commitlog.Offsets
	history catalog.LogEpochs
	view    *catalog.View
}

func (r *Reader) begin(ctx context.Context, s Source, m mode) (*attempt, error) {
	a := &attempt{Reader: r, ctx: ctx, mode: m, source: s}
	return a, a.refresh()
}

// refresh takes a new snapshot. The view is taken last, so it has every segment that the log has deleted locally.
func (a *attempt) refresh() (err error) {
	a.offsets = a.source.offsets()
	a.history = catalog.LogEpochs{Epochs: a.source.Log.Epochs(), End: a.offsets.End}
	a.view, err = a.catalog.Partition(a.source.Partition)
	return err
}

func (s *Source) offsets() *commitlog.Offsets { return s.Log.Offsets().StartingAt(s.From) }

// A span is the range of offsets [from, to) that a segment provides for the log.
type span struct {
	*remote.Segment
	from, to int64
}

// spanOf returns the offsets of s from an offset on that belong to the log.
func (a *attempt) spanOf(s *remote.Segment, from int64) span {
	return span{s, max(from, s.Start), a.history.SharedEnd(s) + 1}
}

// spanFrom returns the first span at or after an offset whose segment has a maximum timestamp of at least timestamp. ok
// is false if there is none that begins below the local segments.
func (a *attempt) spanFrom(offset, timestamp int64) (s span, ok bool) {
	for seg := range a.view.LineageSince(a.history, offset, timestamp) {
		s = a.spanOf(&seg, offset)
		return s, s.from < a.offsets.LocalStart()
	}
	return s, false
}

// use calls read with s. If s is corrupt, it tries the other segments that have its first offset. It returns the span
// that was read.
func (a *attempt) use(s span, part remote.IndexKind, read func(span) error) (span, error) {
	err := a.confirmed(s, part, read)
	corrupt, ok := errors.AsType[*remote.CorruptError](err)
	if !ok || a.mode == cachedOnly {
		return s, err
	}
	if !a.report(s, part, corrupt) {
		return s, errDeleted
	}
	for seg := range a.view.All() {
		if seg.Start > s.from {
			break
		}
		if seg.ID == s.ID || seg.End < s.from || seg.State != remote.CopyFinished {
			continue
		}
		other := a.spanOf(&seg, s.from)
		if other.to <= other.from {
			continue
		}
		failure := a.confirmed(other, part, read)
		also, ok := errors.AsType[*remote.CorruptError](failure)
		if !ok {
			return other, failure
		}
		a.report(other, part, also)
	}
	return s, err
}

// searchIndex calls search with an index of s.
func (a *attempt) searchIndex(s span, kind remote.IndexKind, search func(*remote.IndexReader) error) error {
	if a.mode == cachedOnly {
		index, ok := a.storage.CachedIndexReader(s.Segment, kind)
		if !ok || search(index) != nil {
			return errNotCached
		}
		return nil
	}
	index, err := a.storage.IndexReader(a.ctx, s.Segment, kind)
	if err == nil {
		err = search(index)
	}
	if err == nil && index.ReadsWhole() {
		a.indexRepaired(s.Segment, kind)
	}
	return err
}

// floor returns the nearest entries at or below a key, from an index that only speeds up a search. A corrupt index is
// reported, and treated as empty.
func (a *attempt) floor(s span, kind remote.IndexKind, key int64) (entries []remote.IndexEntry, err error) {
	err = a.confirmed(s, kind, func(s span) error {
		return a.searchIndex(s, kind, func(index *remote.IndexReader) (err error) {
			entries, err = index.Floor(a.ctx, key, entriesTried)
			return err
		})
	})
	if corrupt, ok := errors.AsType[*remote.CorruptError](err); ok {
		a.report(s, kind, corrupt)
		return nil, nil
	}
	return entries, err
}

// failure returns the error for the client of a read or lookup that has failed with err.
func (r *Reader) failure(s Source, err error) error {
	if errors.Is(err, segment.ErrCorrupt) || errors.Is(err, catalog.ErrNotReady) || errors.Is(err, commitlog.ErrStorage) {
		return err
	}
	if r.ctx.Err() == nil && r.corrupt.mayLogFailure() {
		r.logger.Error("cannot read from tiered storage; clients get KAFKA_STORAGE_ERROR and retry", "partition", s.Partition.String(), "err", err)
	}
	return storeError(err)
}

// hintsMax limits the number of hints. Each sequential consumer needs one for each partition.
const hintsMax = 8192

// hints remember results that the next read of a sequential consumer would have to search for.
type hints struct {
	mu          sync.Mutex
	recent, old map[hintKey]int64
}

// A hintKey with an offset maps to the position at which the search for that offset starts. With the offset -1 and the
// log's latest epoch, it maps to the offset up to which the following segments have no aborted transactions.
type hintKey struct {
	segment uuid.UUID
	offset  int64
	epoch   int32
}

func (h *hints) get(key hintKey) (int64, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	value, ok := h.recent[key]
	if !ok {
		value, ok = h.old[key]
	}
	return value, ok
}

func (h *hints) put(key hintKey, value int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.recent == nil || len(h.recent) >= hintsMax/2 {
		h.old, h.recent = h.recent, map[hintKey]int64{}
	}
	h.recent[key] = value
}
