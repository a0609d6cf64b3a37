package catalog

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// LogEpochs describes a replica's log, to decide which remote segments belong to it.
type LogEpochs struct {
	Epochs []checkpoint.EpochEntry // the entries of the leader epoch cache
	End    int64                   // the log end offset
}

func (h LogEpochs) index(epoch int32) (int, bool) {
	return slices.BinarySearchFunc(h.Epochs, epoch, func(e checkpoint.EpochEntry, epoch int32) int { return cmp.Compare(e.Epoch, epoch) })
}

// SharedEnd returns the highest offset that has the same leader epoch in s and in the log, or -1. The records of s up to
// that offset are those of the log. It is below s.End if an unclean election has discarded the rest.
func (h LogEpochs) SharedEnd(s *remote.Segment) int64 { return h.shared(s.Epochs, s.End) }

// sharedEnd is SharedEnd for a finished segment, and -1 for any other.
func (h LogEpochs) sharedEnd(e *entry) int64 {
	if e.state != remote.CopyFinished {
		return -1
	}
	var buf [1]checkpoint.EpochEntry
	return h.shared(e.epochs(&buf), e.end)
}

func (h LogEpochs) shared(epochs []checkpoint.EpochEntry, end int64) int64 {
	for i, e := range slices.Backward(epochs) {
		if j, found := h.index(e.Epoch); found {
			last := min(epochEnd(epochs, i, end), epochEnd(h.Epochs, j, h.End-1))
			if last >= max(e.StartOffset, h.Epochs[j].StartOffset) {
				return last
			}
		}
	}
	return -1
}

// InLineage reports whether all records of s, from the log's first leader epoch on, are records of the log (Kafka
// method isRemoteSegmentWithinLeaderEpochs). Epochs without records are ignored on both sides.
func (h LogEpochs) InLineage(s *remote.Segment) bool {
	if h.SharedEnd(s) != s.End {
		return false
	}
	for i, e := range s.Epochs {
		last := epochEnd(s.Epochs, i, s.End)
		if last < e.StartOffset || last < h.Epochs[0].StartOffset && e.Epoch < h.Epochs[0].Epoch {
			continue // the epoch has no records, or none from the log start on
		}
		j, found := h.index(e.Epoch)
		if !found || max(e.StartOffset, h.Epochs[0].StartOffset) < h.Epochs[j].StartOffset || last > epochEnd(h.Epochs, j, h.End-1) {
			return false
		}
	}
	return true
}
