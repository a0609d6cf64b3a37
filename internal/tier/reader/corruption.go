package reader

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

const (
	corruptionsMax = 1000
	// failureLogInterval limits how often failures of the store, and corruption beyond corruptionsMax, are logged.
	failureLogInterval = 10 * time.Second
)

// A Corruption is a corrupt range of an object, or a missing object, that a read has found.
type Corruption struct {
	remote.CorruptError
	Segment remote.Segment
	part    remote.IndexKind // what was being read

	logStart                    int64 // when it was found
	since, confirmed, rechecked time.Time
}

func (k *Corruption) isAt(err *remote.CorruptError) bool {
	return k.Object == err.Object && k.Position == err.Position
}

// logPart stands for the log of a segment, as opposed to one of its indexes.
const logPart remote.IndexKind = -1

// corruptions lists what reads have found, until the segment is deleted or the offsets are read from it again.
type corruptions struct {
	count atomic.Int32  // the length of list
	added chan struct{} // has room for one signal

	mu       sync.Mutex
	list     []Corruption
	loggedAt time.Time
}

// add reports whether the corruption is new and was listed, or else whether the list is full.
func (c *corruptions) add(s *remote.Segment, part remote.IndexKind, err *remote.CorruptError, logStart int64) (added, full bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.list, func(k Corruption) bool { return k.isAt(err) }); i >= 0 {
		if k := &c.list[i]; time.Since(k.confirmed) >= confirmedFor || !sameCorruption(&k.CorruptError, err) {
			k.CorruptError, k.confirmed = *err, time.Now()
		}
		c.list[i].part = part // a manifest fails reads of all parts, and the log is tried last
		return false, false
	}
	if len(c.list) == corruptionsMax {
		return false, true
	}
	c.list = append(c.list, Corruption{CorruptError: *err, Segment: *s, part: part, logStart: logStart, since: time.Now(), confirmed: time.Now()})
	c.count.Add(1)
	select {
	case c.added <- struct{}{}:
	default:
	}
	return true, false
}

func (c *corruptions) recentlyConfirmed(err *remote.CorruptError) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.list, func(k Corruption) bool {
		return sameCorruption(&k.CorruptError, err) && time.Since(k.confirmed) < confirmedFor
	})
}

func (c *corruptions) remove(gone func(Corruption) bool) {
	if c.count.Load() == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = slices.DeleteFunc(c.list, gone)
	c.count.Store(int32(len(c.list)))
}

func (c *corruptions) mayLogFailure() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.loggedAt) < failureLogInterval {
		return false
	}
	c.loggedAt = time.Now()
	return true
}

// repaired removes the corruption of a log object whose bytes [from, to) have been verified. They may be from the cache,
// so they do not show that a missing object is back.
func (r *Reader) repaired(s *remote.Segment, from, to int64) {
	r.corrupt.remove(func(k Corruption) bool {
		return k.Segment.ID == s.ID && k.part == logPart && (k.Position < 0 && !r.storage.HasFailed(s) || from <= k.Position && k.Position < to)
	})
}

// indexRepaired removes the corruption of an index that has been read.
func (r *Reader) indexRepaired(s *remote.Segment, kind remote.IndexKind) {
	r.corrupt.remove(func(k Corruption) bool { return k.Segment.ID == s.ID && k.part == kind })
}

// report logs and lists corruption. It returns false if the segment is being deleted, which explains a missing object.
func (a *attempt) report(s span, part remote.IndexKind, err *remote.CorruptError) bool {
	view, _ := a.catalog.Partition(s.Partition)
	logStart := a.offsets.LogStart
	if a.source.Log != nil {
		logStart = a.source.Log.Offsets().LogStart
	}
	if s.to <= logStart || view != nil && !isFinished(view, s.ID, s.Start) {
		return false
	}
	a.suspect.remove(func(k Corruption) bool { return k.isAt(err) })
	if added, full := a.corrupt.add(s.Segment, part, err, logStart); added || full && a.corrupt.mayLogFailure() {
		a.logger.Error("remote object is corrupt or missing; reads of these offsets fail unless another remote segment has them",
			"partition", s.Partition.String(), "object", err.Object, "position", err.Position,
			"firstOffset", err.Start, "lastOffset", err.End, "err", err.Err)
	}
	return true
}

func isFinished(v *catalog.View, id uuid.UUID, start int64) bool {
	for s := range v.All() {
		if s.ID == id || s.Start > start {
			return s.ID == id && s.State == remote.CopyFinished
		}
	}
	return false
}

// Corruptions returns the corruption that reads have found in segments that still exist, ordered by object.
func (r *Reader) Corruptions() []Corruption { return r.current(&r.corrupt) }

func (r *Reader) current(c *corruptions) []Corruption {
	isDeleted := r.deletedSegments()
	c.remove(func(k Corruption) bool { return isDeleted(&k.Segment) })
	c.mu.Lock()
	list := slices.Clone(c.list)
	c.mu.Unlock()
	slices.SortFunc(list, func(a, b Corruption) int {
		return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Position, b.Position))
	})
	return list
}
