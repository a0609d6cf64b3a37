package commitlog

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A crash can take committed records without a trace, because the checkpoints are older than the last append. Such a log
// reserves the next topic.OffsetMargin offsets, and gregor-losses lists them until the replica has a role. A follower
// forgets them with its gaps. A leader continues after them; see ContinueAt.

// A Crash says how a broker has ended.
type Crash int8

const (
	NoCrash      Crash = iota
	ProcessCrash       // the page cache has survived
	PowerLoss          // anything that was not synced may be lost
)

// EndUnknown reports whether the log may have had committed records beyond all offsets that it knows. It takes no lock.
func (l *Log) EndUnknown() bool { return l.gaps.Load().reservedEnd() > l.offsets.Load().End }

func (g *gaps) reservedEnd() int64 {
	if g == nil {
		return 0
	}
	return g.reserved.End
}

// isMargin reports whether some bytes that span a number of offsets are just the placeholder for reserved offsets. It
// begins a segment, which stays local until a record follows. Consumers that have read everything would otherwise be
// a billion offsets behind the latest one, and then out of range.
func isMargin(size, offsets int64) bool {
	return size == record.HeaderSize && offsets >= topic.OffsetMargin
}

func (o *Offsets) activeHasRecords() bool {
	s := o.active()
	return s.Size() > 0 && !isMargin(s.Size(), o.End-s.BaseOffset())
}

// maybeReserveOffsets stores a reservation if the crash has left the end of a loaded log unknown.
func (l *Log) maybeReserveOffsets(o *Options) error {
	end := l.offsets.Load().End
	// The journal can show that even after a clean shutdown, if that was another broker's.
	lacksJournaled := o.SetAsideEnd > end
	if o.Crash == NoCrash && !lacksJournaled {
		return nil
	}
	var g gaps
	if old := l.gaps.Load(); old != nil {
		g = *old
	}
	lostUnsynced := o.Crash == PowerLoss && !o.Durable
	// A checkpoint shows that records are missing at the end, but not how many have followed it.
	endsInLoss := g.tail.End > 0 || slices.ContainsFunc(l.Quarantine(), func(q Quarantined) bool {
		return q.First < q.End && q.End >= end
	})
	endsInLoss = endsInLoss || lacksJournaled
	if !lostUnsynced && (!endsInLoss || l.EndUnknown()) {
		return nil
	}
	// A leader may have continued after an earlier reservation, and then have lost that too.
	first := max(end, g.tail.End, g.reserved.End)
	g.reserved = checkpoint.Loss{First: first, End: first + topic.OffsetMargin}
	l.gaps.Store(&g)

	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.storeLossesLocked(l.mu.losses.Table().Lost)
	if vfs.IsFull(err) {
		return nil // a full disk must not prevent startup, and the reservation holds for this run
	}
	return err
}
