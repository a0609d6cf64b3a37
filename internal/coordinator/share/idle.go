package share

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
)

// A sessionReader knows which partitions of a session a fetch must visit. A partition is idle while it has no records to acquire
// and nothing to report, until it wakes the session.
type sessionReader struct {
	busy chan struct{} // holds a value while a fetch owns the other fields
	op   *purgatory.Operation

	terms  readTerms
	active []*entry
	idle   map[*replica.TopicStats]int // the number of idle partitions of each topic
	turns  int64                       // the highest entry.turn
}

// readTerms are what idle partitions depend on, besides their share partition.
type readTerms struct {
	entries  *[]*entry
	settings *Settings
	access   acl.Basis
}

func (r *sessionReader) init() {
	r.busy, r.op, r.idle = make(chan struct{}, 1), purgatory.New(), map[*replica.TopicStats]int{}
	r.terms.entries = new([]*entry)
}

// tryLock reports whether the caller has become the owner.
func (r *sessionReader) tryLock() bool {
	select {
	case r.busy <- struct{}{}:
		return true
	default:
		return false
	}
}

// lock waits for the session's previous fetch, which can still be running on another connection.
func (r *sessionReader) lock(ctx context.Context, wait time.Duration) bool {
	if r.tryLock() {
		return true
	}
	select {
	case r.busy <- struct{}{}:
		return true
	case <-time.After(wait):
	case <-ctx.Done():
	}
	return false
}

// detachIfClosed removes a closed session from its partitions, unless a fetch is running, which then does so.
func (s *Session) detachIfClosed() {
	if s.closed.Load() && s.reader.tryLock() {
		s.reader.reset(readTerms{entries: new([]*entry)})
		<-s.reader.busy
	}
}

// reset makes all partitions active.
func (r *sessionReader) reset(terms readTerms) {
	for _, e := range *r.terms.entries {
		e.watch.Stop()
		e.idle = false
	}
	clear(r.idle)
	r.terms, r.active = terms, slices.Clone(*terms.entries)
}

// begin selects the partitions that a fetch visits first. Those that have waited longest for their turn are at the front.
func (r *sessionReader) begin(terms readTerms) {
	if terms != r.terms {
		r.reset(terms)
	}
	r.collect()
	slices.SortStableFunc(r.active, func(a, b *entry) int { return cmp.Compare(a.turn, b.turn) })
}

// collect appends the idle partitions that have changed to the active ones.
func (r *sessionReader) collect() {
	r.op.Changed(func(item any) {
		if e := item.(*entry); e.idle {
			e.idle, r.active = false, append(r.active, e)
			r.idle[e.partition.Load().source.Stats()]--
		}
	})
}

// track adds the partitions that have changed to f.Parts, and watches all of those.
func (r *sessionReader) track(f *Fetch) {
	r.collect()
	for _, e := range r.active[len(f.Parts):] {
		f.Parts = append(f.Parts, Part{ID: e.id, entry: e, partition: e.partition.Load()})
	}
	for i := range f.Parts {
		if p := &f.Parts[i]; p.Err == nil {
			r.op.Track(&p.partition.waiters, &p.entry.watch, p.entry)
		}
	}
}

// hasIdle reports whether the session has an idle partition.
func (r *sessionReader) hasIdle() bool { return len(r.active) < len(*r.terms.entries) }

// end makes the partitions idle for which the next fetch would find nothing.
func (r *sessionReader) end(f *Fetch) {
	for stats, skipped := range r.idle {
		stats.Add(replica.ShareFetchRequests, skipped)
	}
	r.active = r.active[:0]
	for i := range f.Parts {
		p := &f.Parts[i]
		if len(p.Acquired) > 0 {
			r.turns++
			p.entry.turn = r.turns
		}
		p.entry.idle = p.mayIdle()
		if p.entry.idle {
			r.idle[p.partition.source.Stats()]++
		} else {
			r.active = append(r.active, p.entry)
		}
	}
}

func (p *Part) mayIdle() bool {
	if p.Err != nil || p.entry.reported.Load() != reportedOK {
		return false
	}
	log, err := p.partition.log()
	return err == nil && !p.partition.hasRecords(log)
}
