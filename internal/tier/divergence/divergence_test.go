package divergence

import (
	"cmp"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The overlapping segments of these cases have different epochs, so no object is read.
func TestFindByEpochs(t *testing.T) {
	// Each upload is a start offset and an epoch, in the order of time. want has an x for each loser.
	f := func(want string, uploads ...[2]int) {
		t.Helper()
		var segments []*remote.Segment
		for i, u := range uploads {
			start := int64(u[0])
			segments = append(segments, &remote.Segment{
				ID: uuid.UUID{byte(i)}, Start: start, End: start + 9, EventTimestamp: int64(i), Epochs: []checkpoint.EpochEntry{{Epoch: int32(u[1]), StartOffset: start}},
			})
		}
		r, err := Find(t.Context(), nil, slices.SortedFunc(slices.Values(segments), func(a, b *remote.Segment) int { return cmp.Compare(a.Start, b.Start) }))
		got := ""
		for _, s := range segments {
			got += map[bool]string{true: "x", false: "."}[r.Losers[s.ID]]
		}
		if r.Interleaved {
			got = "interleaved"
		}
		if got != want || err != nil || len(r.Conflicts) == 0 {
			t.Errorf("got %s, want %s; %v, %v", got, want, r.Conflicts, err)
		}
	}
	type at = [2]int
	f("....", at{0, 0}, at{10, 0}, at{20, 0}, at{10, 1}) // an unclean election
	f(".xx.", at{0, 0}, at{10, 2}, at{20, 2}, at{10, 1})
	f(".xx.", at{0, 0}, at{10, 0}, at{20, 3}, at{10, 1})
	f("xx..", at{0, 2}, at{10, 2}, at{0, 1}, at{10, 1})
	f("interleaved", at{0, 2}, at{0, 1}, at{10, 2}, at{10, 1})
}
