package share

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

const (
	// readsMax is how often one attempt reads a partition again after it has found only offsets to skip.
	readsMax = 8
	// committedReadMax limits a read under read_committed, which looks up the aborted transactions of all its bytes.
	committedReadMax = 4 << 20
	// remoteReadMax limits a read from tiered storage, which verifies all its bytes.
	remoteReadMax = 1 << 20
	// verifyTimeout limits how long a fetch checks whether the offsets of its new partitions have been reset.
	verifyTimeout = 250 * time.Millisecond

	// While more than crowd sessions are open, their deadlines are rounded up to a multiple of deadlineStep, if that
	// adds at most a tenth to the wait. Idle consumers then share the cost of waking the process.
	crowd        = 64
	deadlineStep = 25 * time.Millisecond
)

// A Fetch holds the parameters and the results of a ShareFetch request. It can be reused after Reset.
type Fetch struct {
	MaxWait            time.Duration
	MinBytes, MaxBytes int
	MaxRecords         int
	BatchSize          int  // the preferred length of an acquired range
	RecordLimit        bool // MaxRecords is exact; otherwise whole batches are acquired (KIP-1206)

	// Caller, if not nil, can reject partitions, and is flushed once before the fetch waits.
	Caller interface {
		Admit(ID) error
		Flush() error
	}
	// Access is what the decisions of Caller depend on. It is not asked about idle partitions while that is unchanged.
	Access acl.Basis

	Parts []Part // the results for the partitions that were not idle

	acquired       []Range // holds Part.Acquired of all parts
	records, bytes int
	waited         bool
}

// WaitedForRecords reports whether the fetch acquired records after it had waited.
func (f *Fetch) WaitedForRecords() bool { return f.waited && f.records > 0 }

// Reset clears f, but keeps its buffers.
func (f *Fetch) Reset() {
	clear(f.Parts)
	*f = Fetch{Parts: f.Parts[:0], acquired: f.acquired[:0]}
}

// A Part is the result of a fetch for one partition.
type Part struct {
	ID
	Err      error
	Records  segment.Slice // the batches that contain the acquired records; the caller must release it
	Acquired []Range

	entry     *entry
	partition *partition
}

// Source returns the replica that was read, or nil if none was found.
func (p *Part) Source() Source {
	if p.partition == nil {
		return nil
	}
	return p.partition.source
}

// Report reports whether the response must include the partition, and assumes that it will. A partition without records
// or an error is included only when it is new in the session, or after an error.
func (p *Part) Report() bool {
	previous := p.entry.reported.Load()
	if p.Err != nil {
		p.entry.reported.Store(reportedError)
	} else if previous != reportedOK {
		p.entry.reported.Store(reportedOK)
	}
	return p.Err != nil || previous != reportedOK || len(p.Acquired) > 0
}

// Fetch acquires records from the session's partitions, which take turns. If there are too few, it
// waits until there are enough, a partition fails, MaxWait passes or ctx is done. It fails only if Caller.Flush does.
func (s *Session) Fetch(ctx context.Context, f *Fetch) error {
	if f.MaxRecords <= 0 || f.MaxBytes <= 0 {
		return nil
	}
	m, r := s.group.m, &s.reader
	deadline := m.now() + f.MaxWait
	locked := r.lock(ctx, f.MaxWait)
	if !locked {
		return nil
	}
	defer func() {
		r.end(f)
		<-r.busy
		s.detachIfClosed()
	}()
	s.resolve(ctx, f)
	r.track(f)
	if f.attempt(s, f.MaxWait <= 0) {
		return nil
	}
	if f.Caller != nil {
		if err := f.Caller.Flush(); err != nil {
			return err
		}
	}
	f.waited = true
	defer m.waiting.Enter().Leave()
	if m.sessions.Load() > crowd && f.MaxWait >= 10*deadlineStep {
		deadline = (deadline + deadlineStep - 1).Truncate(deadlineStep)
	}
	r.op.Queue(int64(max(f.MinBytes, 1)))
	for complete := s.closed.Load(); !complete; {
		reason := r.op.Wait(ctx, m.began.Add(deadline))
		r.track(f)
		complete = reason == purgatory.Cancelled || s.closed.Load() || f.attempt(s, reason == purgatory.Expired || m.now() >= deadline)
	}
	r.op.Queue(0)
	r.track(f) // further partitions may have chosen this fetch meanwhile
	for i := range f.Parts {
		f.Parts[i].stopWaiting()
	}
	r.track(f) // behind the other sessions
	return nil
}

// stopWaiting leaves the partition's queue, and passes on a signal that this fetch has not used up.
func (p *Part) stopWaiting() {
	p.entry.watch.Stop()
	if p.partition != nil {
		p.partition.wakeNext()
	}
}

// resolve lists the active partitions in f.Parts, and starts to load those that are not loaded.
func (s *Session) resolve(ctx context.Context, f *Fetch) {
	settings := s.group.settings()
	s.reader.begin(readTerms{s.entries.Load(), settings, f.Access})
	entries := s.reader.active
	f.Parts = slices.Grow(f.Parts, len(entries))[:len(entries)]
	var verifyUntil time.Time
	for i, e := range entries {
		p := &f.Parts[i]
		p.ID, p.entry = e.id, e
		if f.Caller != nil {
			p.Err = f.Caller.Admit(e.id)
		}
		if p.Err != nil {
			continue
		}
		if p.partition = e.partition.Load(); p.partition == nil || !p.partition.isUsable() {
			isFirst := p.partition == nil
			if p.partition, p.Err = s.load(e.id); p.Err == nil && isFirst {
				verifyUntil = cmp.Or(verifyUntil, time.Now().Add(verifyTimeout))
				if p.partition.closeIfReset(ctx, verifyUntil) {
					p.partition, p.Err = s.load(e.id)
				}
			}
			e.partition.Store(p.partition)
		}
		if p.Err == nil {
			p.partition.configure(settings)
		}
	}
}

// attempt acquires records if there are MinBytes, or in any case if it is the last attempt. It reports whether the fetch
// is complete. An error that the client already knows does not complete it while other partitions work.
func (f *Fetch) attempt(s *Session, last bool) (complete bool) {
	enough, working := last || f.MinBytes <= 1 || f.hasMinBytes(), s.reader.hasIdle()
	for i := range f.Parts {
		p := &f.Parts[i]
		if p.Err == nil {
			var log *commitlog.Log
			log, p.Err = p.partition.log()
			for n := 0; n < readsMax && enough && p.Err == nil && p.Acquired == nil && f.wantsMore() && p.partition.hasRecords(log); n++ {
				p.Err = p.partition.acquire(log, f, p, s.member)
			}
			if p.Err != nil {
				p.stopWaiting()
			}
		}
		if p.Err == nil {
			working = true
			continue
		}
		p.entry.watch.Stop()
		complete = complete || p.entry.reported.Load() != reportedError
	}
	return complete || last || !working || f.records > 0
}

func (f *Fetch) wantsMore() bool { return f.records < f.MaxRecords && f.bytes < f.MaxBytes }

// hasMinBytes reports whether the logs have MinBytes after the first offsets that can be acquired, or waiting would add
// nothing to the read of one of them.
func (f *Fetch) hasMinBytes() bool {
	missing := f.MinBytes
	for i := range f.Parts {
		if f.Parts[i].Err != nil {
			continue
		}
		p := f.Parts[i].partition
		log, err := p.log()
		next := p.next.Load()
		if err != nil || next >= log.Offsets().End {
			continue
		}
		read, err := log.TryRead(next, missing, isolation(p.settings.Load()), segment.CutFirst)
		missing -= read.Slice.Size()
		read.Slice.Release()
		if missing <= 0 || read.Full || err != nil { // acquire handles the error
			return true
		}
	}
	return false
}

// acquire reads the log once, and locks records for m.
func (p *partition) acquire(log *commitlog.Log, f *Fetch, part *Part, m *Member) (err error) {
	p.fetching.Lock()
	defer p.fetching.Unlock()
	offsets := log.Offsets()
	p.mu.Lock()
	if p.window.skipDeleted(offsets.LogStart) {
		p.writeSoon()
		p.publish()
	}
	settings := p.settings.Load()
	p.offers = p.window.offer(p.offers[:0], settings)
	s := selection{
		offers: p.offers, end: p.window.end, room: p.window.room(settings), records: int64(f.MaxRecords - f.records), exact: f.RecordLimit,
		acquired: f.acquired[len(f.acquired):], skipped: p.skipped[:0],
	}
	p.mu.Unlock()
	if !f.RecordLimit {
		s.batchSize = int64(f.BatchSize)
	}

	limit, exhausted := offsets.Limit(isolation(settings)), false
	if len(s.offers) > 0 && s.offers[0].First < limit {
		maxBytes := f.MaxBytes - f.bytes
		if settings.ReadCommitted {
			maxBytes = min(maxBytes, committedReadMax)
		}
		if s.offers[0].First < offsets.LocalStart() {
			maxBytes = min(maxBytes, remoteReadMax)
		}
		q := reader.Query{Offset: s.offers[0].First, MaxBytes: maxBytes, Isolation: isolation(settings), First: f.bytes == 0}
		var read commitlog.ReadResult
		read, err = p.source.Read(log, q)
		switch {
		case err == reader.ErrPending:
			return nil // waking the next fetch would only make the fetches wake each other until the download ends
		case err == commitlog.ErrOffsetOutOfRange && s.offers[0].First < read.Offsets.LogStart:
			err = nil // the log start offset has just moved, or the oldest segments are missing
			s.skip(read.Offsets.LogStart - 1)
		case err != nil:
		case read.Slice.FirstBatchIncomplete():
			read.Slice.Release()
			f.MaxBytes = f.bytes // the response is full
		default:
			readLimit, found := read.Offsets.Limit(isolation(settings)), false
			if part.Records, found = s.seek(log, read, readLimit); !found {
				part.Records, err = s.scan(read, readLimit)
			}
			exhausted = err == nil && len(s.acquired)+len(s.skipped) == 0
		}
	}
	p.skipped = s.skipped

	p.mu.Lock()
	defer p.mu.Unlock()
	if len(s.acquired) > 0 {
		expires, records := p.m.now()+settings.LockDuration, f.MaxRecords-f.records-int(s.records)
		p.window.acquire(s.acquired, m, expires)
		p.expireAt(expires)
		p.m.stats.countAcquired(s.acquired)
		f.acquired = append(f.acquired, s.acquired...)
		part.Acquired = f.acquired[len(f.acquired)-len(s.acquired):]
		f.records, f.bytes = f.records+records, f.bytes+part.Records.Size()
	} else if len(s.skipped) > 0 {
		p.writeSoon() // no acknowledgement will store the change, and the lag depends on it
	}
	p.window.skip(s.skipped)
	if exhausted && p.window.next(settings) == s.offers[0].First {
		p.next.Store(limit) // the offsets below the limit have no batch, which only a later batch can confirm
		p.wakeNext()
	} else {
		p.publish()
	}
	return err
}

// GiveBack makes the records of a part available again, because they cannot be sent. That does not count as a delivery.
// It does not release part.Records.
func (s *Session) GiveBack(part *Part) {
	if len(part.Acquired) == 0 {
		return
	}
	p := part.partition
	p.mu.Lock()
	defer p.mu.Unlock()
	p.window.giveBack(part.Acquired, s.member)
	p.publish()
	part.Acquired = nil
}
