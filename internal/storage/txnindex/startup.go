package txnindex

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// This file has the operations of recovery, which runs before the log has readers.

// Reconcile corrects the index of a segment that recovery has just rebuilt. aborts are the entries that recovery
// derived from the markers. The index also has the entries of the old file that segment.Recover could not rule out.
func Reconcile(segments []*segment.Segment, s *segment.Segment, aborts []segment.AbortedTxn) error {
	list, _, err := s.StoredAborted()
	if err != nil || slices.Equal(list, aborts) {
		return err
	}
	in := Input{Aborts: aborts}
	for _, a := range list {
		e := StoredEntry{AbortedTxn: a}
		if i, ok := searchMarker(aborts, a.LastOffset); ok && e.startsBefore(aborts[i]) {
			begins, err := mayBeginIn(segments)(a.ProducerID, a.FirstOffset)
			if err != nil {
				return err
			}
			e.Disproved = !begins
		}
		in.Stored = append(in.Stored, e)
	}
	unmatched := searchUnmatched
	if hasCorruption(s) { // ResolveAfterCrash checks the entries whose marker is in a corrupt range
		unmatched = skipUnmatched
	}
	if err := findPreviousMarkers(segments, &in, unmatched); err != nil {
		return err
	}
	if r := Resolve(in); !slices.Equal(r.Aborted, list) {
		return s.ReplaceAborted(r.Aborted)
	}
	return nil
}

// ResolveAfterCrash resolves the transactions of a recovered segment that has corrupt or lost batches. This cannot wait
// for a reader: after a crash a missing index entry proves nothing, but a later startup would take the rebuilt index
// as complete.
func (x *Index) ResolveAfterCrash(v View, s *segment.Segment) error {
	in, err := x.newScanner(v).gather(slices.Index(v.Segments, s))
	if err != nil {
		return err
	}
	in.IndexComplete = false
	return x.publish(v, s, in, Resolve(in))
}

// ResolvePending resolves the transactions that recovery's replay left pending. Their corrupt ranges may precede the
// recovered segments. No snapshot shows whether they are open, so a missing index entry does not show a commit.
func (x *Index) ResolvePending(v View) error {
	in := Input{End: math.MaxInt64, Recorded: x.Recorded()}
	for _, t := range v.Producers.Unresolved() {
		if t.IsPending() && !t.Recorded {
			in.Unresolved = append(in.Unresolved, Unresolved{UnresolvedTxn: t})
		}
	}
	return x.record(v, Resolve(in))
}

// VerifyRecorded ignores the entries of gregor-transactions that the batches contradict. The file is left as it is
// until its next change.
func (x *Index) VerifyRecorded(segments []*segment.Segment) error {
	r, err := x.Recorded().withoutDisproved(segments)
	x.setRecorded(r)
	return err
}
