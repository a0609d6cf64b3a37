package reader

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// gapError describes an offset of the log that the metadata has no segment for. Its records may still be in the store, so
// clients must retry. OFFSET_OUT_OF_RANGE would make them reset their positions.
func gapError(offset int64) error {
	return fmt.Errorf("the remote log metadata lacks a segment that is needed for offset %d; gregor cluster health names the remedy", offset)
}

// isBeingDeleted reports whether the metadata records the deletion of a segment that has an offset.
func (a *attempt) isBeingDeleted(offset int64) bool {
	for s := range a.view.All() {
		if s.Start > offset {
			break
		}
		if s.State == remote.DeleteStarted && offset <= s.End {
			return true
		}
	}
	return false
}

// checkCovered fails if a remote offset below end is in no segment, because a search cannot have seen its record.
func (a *attempt) checkCovered(end int64) error {
	next, end := a.offsets.LogStart, min(end, a.offsets.LocalStart())
	for s := range a.view.Lineage(a.history, next) {
		if s.Start > next || next >= end {
			break
		}
		next = a.history.SharedEnd(&s) + 1
	}
	if next < end {
		return gapError(next)
	}
	return nil
}
