package durability

import (
	"slices"
	"testing"
)

func TestRisks(t *testing.T) {
	f := func(nodes int, s Settings, want ...string) {
		t.Helper()
		var got []string
		for _, r := range Risks(nodes, s) {
			got = append(got, r.Defaults)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d nodes, %+v: got %q, want %q", nodes, s, got, want)
		}
	}
	f(2, Settings{1, 1, true})
	f(3, Settings{})
	f(3, Settings{3, 2, false})
	f(3, Settings{1, 2, true}, "default.replication.factor=3")
	f(3, Settings{2, 1, false}, "default.replication.factor=3 and min.insync.replicas=2")
	f(5, Settings{3, 1, true}, "min.insync.replicas=2", "unclean.leader.election.enable=false")
}
