package create

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestPossibleGroupLosses(t *testing.T) {
	f := func(p problem.Problem, possible []string) {
		t.Helper()
		if !slices.Equal(possibleGroupLosses(p), possible) {
			t.Errorf("%+v: got %q, want %q", p, possibleGroupLosses(p), possible)
		}
	}
	offsets := []string{"__consumer_offsets-3"}
	f(problem.Problem{Kind: problem.CorruptData, Cause: "corrupt ranges"}, []string{"corrupt ranges"})
	f(problem.Problem{Kind: problem.CorruptData, Partitions: []string{"orders-0"}, MorePartitions: true}, nil)
	f(problem.Problem{Kind: problem.CorruptData, Partitions: offsets, GroupLosses: offsets}, offsets)
	f(problem.Problem{Kind: problem.CorruptData, Partitions: offsets}, nil)
	f(problem.Problem{Kind: problem.OfflineReplicas, Partitions: []string{"orders-0"}, MorePartitions: true, GroupLosses: offsets}, offsets)
}
