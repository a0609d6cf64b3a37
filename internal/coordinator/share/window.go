package share

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	available    = sharestate.Available
	acquired     = sharestate.Acquired
	acknowledged = sharestate.Acknowledged
	archiving    = sharestate.Archiving
	archived     = sharestate.Archived

	// never is an offset or a time that is not reached.
	never = math.MaxInt64
)

func isTerminal(s sharestate.RecordState) bool { return s == acknowledged || s == archived }

// A Member is a member of a share group, as its session describes it.
type Member struct {
	ID, ClientID, ClientHost string
	Principal                security.Principal
}

// A Range is a range of offsets, including First and Last, that have the same delivery count.
type Range struct {
	First, Last   int64
	DeliveryCount int16
}

func (r Range) len() int64 { return r.Last - r.First + 1 }

// A span is a range of offsets that have the same delivery state.
type span struct {
	first, last int64
	delivery
}

func (s *span) len() int64 { return s.last - s.first + 1 }

// A delivery is the state of a record in flight.
type delivery struct {
	holder  *Member       // has the lock; for an available record, had it last
	expires time.Duration // when the lock expires, on the manager's clock
	write   uint64        // the number of the first write that includes this state; 0 once it is stored
	size    int32         // the number of records that were first delivered together with this one
	count   int16
	state   sharestate.RecordState

	// An acknowledged record stays acquired until its write has succeeded. Meanwhile changing is set, and target is its
	// next state.
	target   sharestate.RecordState
	changing bool
	rejected bool // the reason for archiving is a rejection, not the delivery count
}

// outcome returns the state that a record has if the pending writes succeed.
func (d *delivery) outcome() sharestate.RecordState {
	if d.changing {
		return d.target
	}
	return d.state
}

// enter ends the record's lock, if it has one, and sets its state.
func (d *delivery) enter(state sharestate.RecordState) {
	d.state, d.target, d.changing, d.expires = state, 0, false, 0
	if isTerminal(state) {
		d.holder, d.size, d.rejected = nil, 0, false
	}
}

// A window holds the records in flight of one share partition. It does no I/O and takes the time as an argument. The
// cost of an operation depends on the number of spans, never on the number of offsets. (Kafka class SharePartition.)
type window struct {
	// Invariant: start <= end, and neither decreases.
	start, end int64  // the spans cover the offsets from start up to, but not including, end
	spans      []span // in order; the first one is not terminal
	scratch    []span
	crowded    bool // the memory is too full for more spans, so there is no room for new records

	write       uint64 // the number of the next write, from 1
	storedStart int64  // the start offset of the last successful write
}

// newWindow returns the window for a stored state. Offsets between its batches have never been delivered.
func newWindow(s sharestate.State, limit int16) (window, error) {
	w := window{start: s.StartOffset, end: s.StartOffset, write: 1, storedStart: s.StartOffset}
	for _, b := range s.Batches {
		if b.Last < w.start {
			continue
		}
		b.First = max(b.First, w.start)
		if b.First < w.end || b.Last < b.First || b.Last == never || b.State < available || b.State > archived {
			return window{}, fmt.Errorf("the stored state has an invalid batch: offsets %d to %d, %v", b.First, b.Last, b.State)
		}
		w.extend(b.First)
		d := delivery{count: max(b.DeliveryCount, 0), size: toInt32(b.Last - b.First + 1), rejected: b.State == archiving && b.DeliveryCount < limit}
		if b.State != acquired {
			d.enter(b.State)
		}
		w.spans, w.end = appendSpan(w.spans, span{b.First, b.Last, d}), b.Last+1
	}
	w.advance()
	return w, nil
}

func toInt32(n int64) int32 { return int32(min(n, math.MaxInt32)) }

// appendSpan appends s, which must be adjacent to the last span, and merges the two if their states are equal.
func appendSpan(list []span, s span) []span {
	if n := len(list) - 1; n >= 0 && list[n].delivery == s.delivery {
		list[n].last = s.last
		return list
	}
	return append(list, s)
}

// extend adds the offsets before end to the window, as records that have never been delivered.
func (w *window) extend(end int64) {
	if end > w.end {
		w.spans, w.end = appendSpan(w.spans, span{first: w.end, last: end - 1}), end
	}
}

// advance moves the start offset past the leading records that are terminal.
func (w *window) advance() {
	n := 0
	for ; n < len(w.spans) && isTerminal(w.spans[n].state); n++ {
		w.start = w.spans[n].last + 1
	}
	w.spans = slices.Delete(w.spans, 0, n)
}

// find returns the index of the span that contains offset.
func (w *window) find(offset int64) int {
	return sort.Search(len(w.spans), func(i int) bool { return w.spans[i].last >= offset })
}

// edit replaces the state of the records in the ranges with the result of change, which also gets the index of the
// range. The ranges must be in order and disjoint. Offsets outside the window are skipped.
func (w *window) edit(ranges []Range, change func(i int, d delivery) delivery) {
	if len(ranges) == 0 {
		return
	}
	from := max(w.find(ranges[0].First)-1, 0) // includes the neighbors, which may merge
	to := min(w.find(ranges[len(ranges)-1].Last)+2, len(w.spans))
	out, i := w.scratch[:0], 0
	for _, s := range w.spans[from:to] {
		for s.first <= s.last {
			for i < len(ranges) && ranges[i].Last < s.first {
				i++
			}
			part := s
			switch {
			case i == len(ranges):
			case ranges[i].First > s.first:
				part.last = min(s.last, ranges[i].First-1)
			default:
				part.last, part.delivery = min(s.last, ranges[i].Last), change(i, s.delivery)
			}
			out, s.first = appendSpan(out, part), part.last+1
		}
	}
	w.spans = slices.Replace(w.spans, from, to, out...)
	clear(out)
	w.scratch = out[:0]
	w.advance()
}

// editAll calls change for every span.
func (w *window) editAll(change func(s *span)) {
	out := w.spans[:0]
	for i := range w.spans {
		change(&w.spans[i])
		out = appendSpan(out, w.spans[i])
	}
	clear(w.spans[len(out):])
	w.spans = out
	w.advance()
}

// room returns how many more offsets the window may hold. It is negative if a large batch has exceeded the limit.
//
// A dead letter holds the start offset until its topic accepts it, which can take days. Meanwhile a finished span counts as one
// offset, so delivery continues, and the limit still applies to the spans in memory and to the batches in the stored state.
func (w *window) room(s *Settings) int64 {
	if w.crowded {
		return 0
	}
	used := w.end - w.start
	if len(w.spans) > 0 && w.spans[0].state == archiving {
		for i := range w.spans {
			if sp := &w.spans[i]; isTerminal(sp.state) {
				used -= sp.len() - 1
			}
		}
	}
	return int64(s.MaxRecordLocks) - used
}

// next returns the first offset that can be acquired, or never.
func (w *window) next(s *Settings) int64 {
	for i := range w.spans {
		if w.spans[i].state == available {
			return w.spans[i].first
		}
	}
	if w.room(s) > 0 {
		return w.end
	}
	return never
}

// offer appends the ranges that a fetch may acquire, with their current delivery counts. The last one is open-ended if
// the window has room for new records.
//
// Records that have failed repeatedly are offered without others and in ever smaller groups, and alone in their last
// delivery. So a record that crashes its consumer does not use up the deliveries of its neighbors.
func (w *window) offer(list []Range, s *Settings) []Range {
	limit := int16(s.DeliveryCountLimit)
	suspect := max(2, (limit+1)/2)
	for i := range w.spans {
		switch sp := &w.spans[i]; {
		case sp.state != available:
		case sp.count < suspect:
			list = append(list, Range{sp.first, sp.last, sp.count})
		case len(list) > 0:
			return list
		case limit > 2 && sp.count >= limit-1:
			return append(list, Range{sp.first, sp.first, sp.count})
		default:
			return offerAlike(list, w.spans[i:], max(1, int64(sp.size)>>(sp.count-suspect+1)))
		}
	}
	if w.room(s) > 0 {
		list = append(list, Range{First: w.end, Last: never - 1})
	}
	return list
}

// offerAlike appends the first n available records, but stops at one whose delivery count differs from the first.
func offerAlike(list []Range, spans []span, n int64) []Range {
	for _, sp := range spans {
		if sp.state != available {
			continue
		}
		if n == 0 || sp.count != spans[0].count {
			break
		}
		taken := min(n, sp.len())
		list, n = append(list, Range{sp.first, sp.first + taken - 1, sp.count}), n-taken
	}
	return list
}

// acquire locks offered records for m. The ranges have the new delivery counts.
func (w *window) acquire(ranges []Range, m *Member, expires time.Duration) {
	if len(ranges) == 0 {
		return
	}
	w.extend(ranges[len(ranges)-1].Last + 1)
	w.edit(ranges, func(i int, d delivery) delivery {
		if d.count == 0 {
			d.size = toInt32(ranges[i].len())
		}
		d.state, d.count, d.holder, d.expires = acquired, ranges[i].DeliveryCount, m, expires
		return d
	})
}

// giveBack undoes acquire for records that were not sent to the member.
func (w *window) giveBack(ranges []Range, m *Member) {
	w.edit(ranges, func(i int, d delivery) delivery {
		if d.state == acquired && !d.changing && d.holder == m && d.count == ranges[i].DeliveryCount {
			d.enter(available)
			d.count, d.holder = d.count-1, nil
		}
		return d
	})
}

// skip archives offered offsets that hold no record for the group.
func (w *window) skip(ranges []Range) {
	if len(ranges) == 0 {
		return
	}
	w.extend(ranges[len(ranges)-1].Last + 1)
	w.edit(ranges, func(_ int, d delivery) delivery {
		d.enter(archived)
		d.write = w.write
		return d
	})
}

// skipDeleted archives all available records before the log start offset, and reports whether there were any. It does not
// depend on the offer, which may be a single record.
func (w *window) skipDeleted(logStart int64) (found bool) {
	if logStart <= w.start {
		return false
	}
	w.extend(logStart)
	w.edit([]Range{{First: w.start, Last: logStart - 1}}, func(_ int, d delivery) delivery {
		if d.state == available {
			d.enter(archived)
			d.write, found = w.write, true
		}
		return d
	})
	return found
}

// A policy decides what happens to a record whose delivery has failed.
type policy struct {
	limit       int16 // share.delivery.count.limit
	deadLetters bool
}

func (p policy) discarded() sharestate.RecordState {
	if p.deadLetters {
		return archiving
	}
	return archived
}

func (p policy) released(count int16) sharestate.RecordState {
	if count >= p.limit {
		return p.discarded()
	}
	return available
}

// unlock releases the acquired records that match, and returns their number and how many of them have reached the
// delivery count limit. Unlike an acknowledgement, this takes effect before it is stored.
func (w *window) unlock(p policy, match func(*delivery) bool) (released, exhausted int64) {
	w.editAll(func(s *span) {
		if s.state != acquired || s.changing || !match(&s.delivery) {
			return
		}
		s.enter(p.released(s.count))
		s.write = w.write
		released += s.len()
		if s.state != available {
			exhausted += s.len()
		}
	})
	return released, exhausted
}

// nextExpiry returns when the first lock expires, or never. A lock does not expire while its record is changing.
func (w *window) nextExpiry() time.Duration {
	first := time.Duration(never)
	for i := range w.spans {
		if s := &w.spans[i]; s.state == acquired && !s.changing {
			first = min(first, s.expires)
		}
	}
	return first
}

// beginWrite returns the number of the next write, and the changes that have not been stored yet. The start offset and
// the count are those that result if the write succeeds. Only one write may be in progress.
func (w *window) beginWrite() (number uint64, s sharestate.State) {
	s.StartOffset = w.start
	var complete int64
	for i := range w.spans {
		sp := &w.spans[i]
		b := sharestate.Batch{First: sp.first, Last: sp.last, State: sp.outcome(), DeliveryCount: sp.count}
		switch {
		case isTerminal(b.State) && b.First == s.StartOffset:
			s.StartOffset = b.Last + 1
			continue
		case isTerminal(b.State):
			complete += sp.len()
		case b.State == acquired: // locks are not stored, but the end of the previous delivery may be due
			b.State, b.DeliveryCount = available, b.DeliveryCount-1
		}
		if sp.write == 0 || b.State == available && b.DeliveryCount == 0 {
			continue
		}
		if n := len(s.Batches) - 1; n >= 0 && s.Batches[n].Last+1 == b.First && s.Batches[n].State == b.State && s.Batches[n].DeliveryCount == b.DeliveryCount {
			s.Batches[n].Last = b.Last
		} else {
			s.Batches = append(s.Batches, b)
		}
	}
	s.DeliveryCompleteCount = toInt32(complete)
	w.write++
	return w.write - 1, s
}

// endWrite applies the acknowledgements of a write if it succeeded, and otherwise rolls them back. The other changes of
// a failed write are part of the next one.
func (w *window) endWrite(number uint64, start int64, stored bool) {
	if stored {
		w.storedStart = start
	}
	afterLetter := false // room counts the spans after a letter, which must therefore differ where the stored batches do
	w.editAll(func(s *span) {
		afterLetter = afterLetter || s.outcome() == archiving
		switch {
		case s.write > number:
		case stored:
			s.write = 0
			if s.changing {
				s.enter(s.target)
			}
			if isTerminal(s.state) && !afterLetter {
				s.state, s.count = archived, 0 // they are not written again, so all terminal neighbors can merge
			}
		case s.changing:
			s.changing, s.target, s.rejected = false, 0, false
		}
	})
}

func (w *window) hasLetters() bool {
	return slices.ContainsFunc(w.spans, func(s span) bool { return s.state == archiving })
}

// letters returns the records for the dead letter topic whose state was part of a write before the given one.
func (w *window) letters(before uint64) (list []DeadLetter) {
	for i := range w.spans {
		if s := &w.spans[i]; s.state == archiving && s.write < before {
			l := DeadLetter{First: s.first, Last: s.last, DeliveryCount: s.count, Cause: DeliveryCountExceeded}
			if s.rejected {
				l.Cause = Rejected
			}
			list = append(list, l)
		}
	}
	return list
}
