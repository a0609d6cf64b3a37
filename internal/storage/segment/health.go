package segment

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// health tracks which bytes of a .log file are verified and which are corrupt. Readers load the pointers without a
// lock; changing them requires mu. Only recovery, which runs before any reader, holds mu during I/O.
type health struct {
	segment    *Segment                       // whose offset index helps to find misplaced batches
	quarantine atomic.Pointer[corruptRanges]  // nil if no corruption is known
	scope      atomic.Pointer[verifyScope]    // nil if quarantine is off
	progress   atomic.Pointer[verifyProgress] // nil once every byte was verified or written by this process
	mu         struct {
		sync.Mutex
		verified     bool // EnableQuarantine must not mark the file as unverified
		onCorruption func(path string, d Damage)
		pinned       Damage // see Segment.PinLastRange; zero if there is none
	}
}

// A verifyScope limits verification to the bytes before end, whose offsets must be below bound.
type verifyScope struct{ end, bound int64 }

// list returns the quarantined ranges in order.
func (h *health) list() []Damage {
	if l := h.quarantine.Load(); l != nil {
		return *l
	}
	return nil
}

// enableQuarantine sets the scope to the bytes before end and the offsets below bound. The first call marks those bytes
// as unverified, unless this process wrote or recovered them.
func (h *health) enableQuarantine(end, bound int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.scope.Store(&verifyScope{end: end, bound: bound})
	if !h.mu.verified {
		h.progress.Store(&verifyProgress{})
		h.mu.verified = true // only once
	}
}

// setLocked publishes list as the quarantined ranges, calls onCorruption for each new range, and reports whether there
// was one.
func (h *health) setLocked(files *fileSet, list []Damage) (found bool) {
	old := h.list()
	pinned := h.mu.pinned
	endsBeforePinned := len(list) == 0 || list[len(list)-1].end() <= pinned.Position
	if pinned.Size > 0 && endsBeforePinned {
		list = append(slices.Clip(list), pinned)
	}
	if len(list) == 0 {
		h.quarantine.Store(nil)
	} else {
		h.quarantine.Store((*corruptRanges)(&list))
	}
	for _, d := range list {
		known := slices.ContainsFunc(old, func(o Damage) bool { return o.Position == d.Position && o.Size == d.Size })
		if known {
			continue
		}
		found = true
		if h.mu.onCorruption != nil {
			h.mu.onCorruption(files.name(LogFile), d)
		}
	}
	return found
}

// truncateLocked drops the quarantined ranges that a truncation to position and offset has removed.
func (h *health) truncateLocked(files *fileSet, position, offset int64) {
	if h.mu.pinned.end() > position {
		h.mu.pinned = Damage{}
	}
	var kept []Damage
	for _, d := range h.list() {
		d.End = min(d.End, offset)
		bytesRemain := d.Size > 0 && d.end() <= position
		lossRemains := d.Size == 0 && d.First < d.End && d.Position <= position
		if bytesRemain || lossRemains {
			kept = append(kept, d)
		}
	}
	h.setLocked(files, kept)
}

// before returns the position of the first quarantined range that ends after position, or limit if that is smaller.
func (h *health) before(position, limit int64) int64 {
	if l := h.quarantine.Load(); l != nil {
		if i := l.from(position); i < len(*l) {
			return min(limit, (*l)[i].Position)
		}
	}
	return limit
}

// errorAt returns the error for a read of the quarantined range at position.
func (h *health) errorAt(files *fileSet, position int64) error {
	l := h.quarantine.Load()
	if l == nil {
		return ErrNotFound // truncated concurrently
	}
	d, ok := l.at(position)
	if !ok {
		return ErrNotFound
	}
	return files.quarantined(d)
}

// lossAt returns the error for an offset after the last batch: a *CorruptError if the offset is known to be lost, and
// otherwise ErrNotFound.
func (h *health) lossAt(files *fileSet, offset int64) error {
	list := h.list()
	if n := len(list); n > 0 && list[n-1].Size == 0 && offset < list[n-1].End {
		return files.quarantined(list[n-1])
	}
	return ErrNotFound
}

// handleCorruption is called after a read failed with err. If err reports corruption that is not quarantined yet, it
// verifies the whole segment. It returns true if the quarantined ranges now differ from seen, the list that the read
// used, so that the caller should retry. A caller that knows the offset tries Segment.quarantineNear first.
func (h *health) handleCorruption(files *fileSet, f *openFile, err error, seen *corruptRanges) bool {
	if h.scope.Load() == nil || !isCorruption(err) {
		return false
	}
	if h.quarantine.Load() != seen {
		return true
	}
	if corrupt, ok := errors.AsType[*CorruptError](err); ok && corrupt.End > 0 {
		return false // already quarantined
	}
	found, err := h.verifyAll(files, f, nil)
	return err == nil && found
}

// truncate updates the state after the segment was truncated to position and offset.
func (h *health) truncate(files *fileSet, position, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.truncateLocked(files, position, offset)
	if g := h.scope.Load(); g != nil {
		// The scope must exclude later appends, which need no verification and may have any higher offset.
		h.scope.Store(&verifyScope{end: min(g.end, position), bound: min(g.bound, offset)})
	}
	if d := h.progress.Load(); d != nil {
		kept := slices.DeleteFunc(slices.Clone(d.verified), func(sp span) bool { return sp.to.position > position })
		h.progress.Store(&verifyProgress{kept})
	}
}

// PinLastRange keeps the corrupt range at the end of the file quarantined, even if a verification finds its batch
// valid. That is for a header field that has no checksum, and that other files contradict.
func (s *Segment) PinLastRange() {
	h := &s.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if list := h.list(); len(list) > 0 && list[len(list)-1].end() == s.size.Load() {
		h.mu.pinned = list[len(list)-1]
	}
}
