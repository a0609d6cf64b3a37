package create

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/problem"
)

func TestGroupLossesOfEarlierReleases(t *testing.T) {
	f := func(p problem.Problem, possible, known []string) {
		t.Helper()
		if !slices.Equal(possibleGroupLosses(p), possible) || !slices.Equal(knownGroupLosses(p), known) {
			t.Errorf("%+v: got %q and %q, want %q and %q", p, possibleGroupLosses(p), knownGroupLosses(p), possible, known)
		}
	}
	offsets := []string{"__consumer_offsets-3"}
	f(problem.Problem{Kind: problem.CorruptData, Cause: "corrupt ranges"}, []string{"corrupt ranges"}, nil)
	f(problem.Problem{Kind: problem.OfflineReplicas, Partitions: []string{"orders-0", offsets[0]}}, offsets, offsets)
	f(problem.Problem{Kind: problem.CorruptData, Partitions: []string{"orders-0"}, MorePartitions: true}, nil, nil)
	f(problem.Problem{Kind: problem.CorruptData, Partitions: offsets, GroupLosses: offsets}, offsets, offsets)
	f(problem.Problem{Kind: problem.CorruptData, Partitions: offsets}, nil, nil)
	f(problem.Problem{Kind: problem.OfflineReplicas, Partitions: []string{"orders-0"}, MorePartitions: true, GroupLosses: offsets}, offsets, offsets)
}
