package restore

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestDiscardedSegmentBelowLogStart(t *testing.T) {
	h := history{{Epoch: 1, StartOffset: 10}}
	expired := &upload{ID: uuid.UUID{1}, End: 4, Epochs: history{{}}}
	discarded := &upload{ID: uuid.UUID{2}, Start: 5, End: 9, Epochs: history{{Epoch: 2, StartOffset: 5}}}
	kept := &upload{ID: uuid.UUID{3}, Start: 10, End: 19, Epochs: h}
	all := []*upload{expired, discarded, kept}
	log := &plannedPartition{start: 10, end: 20, segments: []*upload{newest(reaching(all, 10))}}
	log.findSpare(all, h)
	if log.segments[0] != kept || !slices.Equal(log.spare, all[:1]) || len(log.warnings) != 1 {
		t.Errorf("segments %v, spare %v, warnings %q", log.segments, log.spare, log.warnings)
	}
}
