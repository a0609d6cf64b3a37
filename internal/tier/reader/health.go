package reader

import (
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Health is what real reads have found out about the tier.
type Health struct {
	Failing  []string          // the partitions whose downloads fail or have stalled, sorted
	Corrupt  []string          // the partitions that have corrupt or missing objects, sorted
	Problems []problem.Problem // at most one for each of the two
}

// Health returns the current state. It never waits for the store.
func (r *Reader) Health() (h Health) {
	corruptions := r.Corruptions()
	failures := r.failures(corruptions)
	for _, k := range r.current(&r.suspect) {
		failures = append(failures, remote.Failure{Segment: k.Segment, Err: &k.CorruptError, Since: k.since})
	}
	for i := range failures {
		h.Failing = append(h.Failing, nameOf(&failures[i].Segment))
	}
	for i := range corruptions {
		h.Corrupt = append(h.Corrupt, nameOf(&corruptions[i].Segment))
	}
	slices.Sort(h.Failing)
	slices.Sort(h.Corrupt)
	h.Failing, h.Corrupt = slices.Compact(h.Failing), slices.Compact(h.Corrupt)
	if len(failures) > 0 {
		f := slices.MinFunc(failures, func(a, b remote.Failure) int { return a.Since.Compare(b.Since) })
		cause := fmt.Sprintf("remote reads fail: for %s in %s: %s", human.Duration(time.Since(f.Since)), nameOf(&f.Segment), human.ErrorLine(f.Err))
		const remedy = "check the store, the object's storage class, the permissions and the encryption keys"
		h.Problems = append(h.Problems, problem.TierReadsFailing.New(cause, remedy).Affecting(h.Failing))
	}
	if len(corruptions) > 0 {
		cause := fmt.Sprintf("remote objects are corrupt or missing: %d found, the first is %s", len(corruptions), human.ErrorLine(&corruptions[0].CorruptError))
		const remedy = "put the object back, or give up its records with gregor topics delete-records"
		h.Problems = append(h.Problems, problem.TierObjectsCorrupt.New(cause, remedy).Affecting(h.Corrupt))
	}
	return h
}

// Summary says what is wrong with the reads of a partition, or returns "". It names no object and quotes no error.
func (h Health) Summary(p topic.Partition) string {
	switch {
	case slices.Contains(h.Corrupt, p.String()):
		return "remote objects are corrupt or missing"
	case slices.Contains(h.Failing, p.String()):
		return "remote reads fail"
	}
	return ""
}

func nameOf(s *remote.Segment) string {
	return topic.Partition{Topic: s.Topic, Partition: s.Index}.String()
}

// failures returns the failed downloads of the segments that still exist and are not known to be corrupt.
func (r *Reader) failures(corruptions []Corruption) (list []remote.Failure) {
	corrupt := map[uuid.UUID]bool{}
	for i := range corruptions {
		corrupt[corruptions[i].Segment.ID] = true
	}
	isDeleted := r.deletedSegments()
	for _, f := range r.storage.Failures() {
		if isDeleted(&f.Segment) {
			r.storage.Dismiss(&f)
		} else if !corrupt[f.Segment.ID] {
			list = append(list, f)
		}
	}
	return list
}

// deletedSegments returns a function that reports whether the metadata no longer offers a segment. The function scans each
// partition once.
func (r *Reader) deletedSegments() func(*remote.Segment) bool {
	scanned, finished := map[remote.Partition]bool{}, map[uuid.UUID]bool{}
	return func(seg *remote.Segment) bool {
		if !scanned[seg.Partition] {
			view, err := r.catalog.Partition(seg.Partition)
			if err != nil {
				return false
			}
			for s := range view.All() {
				finished[s.ID] = s.State == remote.CopyFinished
			}
			scanned[seg.Partition] = true
		}
		return !finished[seg.ID]
	}
}
