package recovery

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// snapshotFindings say what Scan found out about the producer snapshots.
type snapshotFindings struct {
	trusted []int64           // files that stay as they are
	dropped []droppedSnapshot // files that must not be used
	rebuilt []rebuiltSnapshot // ascending, and above all trusted ones
}

// A droppedSnapshot is a file that Scan stopped believing.
type droppedSnapshot struct {
	offset int64
	reason dropReason
	detail string
}

type dropReason int8

const (
	snapshotUnverified   dropReason = iota // it may describe batches that a crash lost
	snapshotStray                          // it belongs to no segment
	snapshotCorrupt                        // it cannot be parsed
	snapshotContradicted                   // the batches contradict it
	snapshotIncomplete                     // it lacks a producer, which the log may have forgotten on purpose
)

// A rebuiltSnapshot is the producer state at an offset according to the batches.
type rebuiltSnapshot struct {
	offset int64
	data   []byte // nil if the file already has this content
}

// dropSnapshots stops believing the snapshots that match. The files stay until the plan is applied.
func (s *scanner) dropSnapshots(match func(offset int64) bool, reason dropReason) {
	s.trusted.Offsets = slices.DeleteFunc(s.trusted.Offsets, func(offset int64) bool {
		drop := match(offset)
		if drop {
			s.snapshots.dropped = append(s.snapshots.dropped, droppedSnapshot{offset: offset, reason: reason})
		}
		return drop
	})
}

func (s *scanner) dropUnverifiedSnapshots(match func(offset int64) bool) {
	s.dropSnapshots(match, snapshotUnverified)
}

// isStraySnapshot reports whether a snapshot belongs to no segment. The newest one may also be in the last segment,
// where a shutdown leaves it.
func (s *scanner) isStraySnapshot(offset, newest, end int64) bool {
	i := s.search(offset)
	atBase := i < len(s.segments) && s.segments[i].base == offset
	fromShutdown := offset == newest && i >= len(s.segments)
	belongsToSegment := atBase || fromShutdown
	return offset > end || !belongsToSegment
}

// newestSnapshot returns the offset of the newest trusted or rebuilt snapshot, or -1.
func (s *scanner) newestSnapshot() int64 {
	if n := len(s.snapshots.rebuilt); n > 0 {
		return s.snapshots.rebuilt[n-1].offset
	}
	return s.trusted.Latest()
}

// verifySnapshots drops the newest snapshot in [oldest, end] for as long as check finds a mismatch in it. An
// older snapshot and the batches after it give the same state.
func (s *scanner) verifySnapshots(
	oldest, end int64, check func(*producer.State) (*producer.Mismatch, error),
) error {
	for offset := s.trusted.Newest(oldest, end); offset >= 0; offset = s.trusted.Newest(oldest, end) {
		state, err := s.trusted.Read(offset)
		if err != nil || state == nil {
			return err // replayProducers deals with a corrupt file
		}
		mismatch, err := check(state)
		if err != nil || mismatch == nil {
			return err
		}
		reason := snapshotContradicted
		if mismatch.Forgotten {
			reason = snapshotIncomplete
		}
		s.dropSnapshots(func(o int64) bool { return o == offset }, reason)
		s.snapshots.dropped[len(s.snapshots.dropped)-1].detail = mismatch.Detail
	}
	return nil
}

// replayProducers loads the producer state at end from the trusted snapshots and the segments.
func (s *scanner) replayProducers(segments []*segment.Segment, oldest, end int64) (err error) {
	readable := s.trusted.ReadOnly() // Replay drops the corrupt snapshots from this copy
	s.producers, err = producer.Replay(&readable, segments, s.recorded.List(), oldest, end)
	if err != nil {
		return fmt.Errorf("%v: %w", s.options.Partition, err)
	}
	s.dropSnapshots(func(offset int64) bool { return !contains(readable.Offsets, offset) }, snapshotCorrupt)
	return nil
}

// wholeSnapshots is how many of the newest rebuilt snapshots have all producers: those at the log end and at the base
// offset of the last segment. The others matter only for a truncation into an earlier segment.
const wholeSnapshots = 2

// rebuildSnapshot takes a snapshot of the current producer state. existing, which may be nil, are files that need not
// be written again if they match.
func (s *scanner) rebuildSnapshot(existing *producer.Snapshots) {
	r := rebuiltSnapshot{s.producers.End, s.producers.Encode()}
	if existing != nil && existing.Matches(r.offset, r.data) {
		r.data = nil
	}
	s.snapshots.rebuilt = append(s.snapshots.rebuilt, r)
	// The contents stay in memory until the plan is applied, and a scan can read any number of segments.
	if i := len(s.snapshots.rebuilt) - 1 - wholeSnapshots; i >= 0 {
		older := &s.snapshots.rebuilt[i]
		older.data = producer.ShortenSnapshot(older.data, older.offset)
	}
}

// planSnapshots removes the dropped snapshots and writes the rebuilt ones.
func (p *Plan) planSnapshots(f *snapshotFindings) {
	sync := false
	for _, d := range f.dropped {
		a := Action{Kind: RemoveFiles, Offset: d.offset}
		switch d.reason {
		case snapshotUnverified:
			if slices.ContainsFunc(f.rebuilt, func(r rebuiltSnapshot) bool { return r.offset == d.offset }) {
				continue // the file is kept or rewritten below
			}
			a.Reason = "producer snapshot may describe batches that were lost"
			sync = true
		case snapshotStray:
			a.Reason = "producer snapshot belongs to no segment"
		case snapshotCorrupt:
			a.Reason = "producer snapshot is corrupt"
		case snapshotIncomplete:
			a.Reason = "producer snapshot lacks a producer that may have expired; the producer state is rebuilt from the batches"
			a.Detail = d.detail
		case snapshotContradicted:
			a.Reason = "producer snapshot does not match the log; the producer state is rebuilt from the batches"
			a.Detail = d.detail
			a.Severity = Error
		}
		a.Files = []string{producer.SnapshotName(d.offset)}
		p.Actions = append(p.Actions, a)
	}
	for _, r := range f.rebuilt {
		if r.data == nil {
			p.add(KeepSnapshot, r.offset, "producer snapshot matches the batches")
		} else {
			p.add(WriteSnapshot, r.offset, "producer snapshot is missing or differs from the batches")
		}
	}
	if sync {
		p.add(SyncDir, 0, "a removed producer snapshot must not come back as a source of the log end")
	}
}
