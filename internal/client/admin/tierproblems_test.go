package admin

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestProblemOfATieredPartition(t *testing.T) {
	f := func(broker int32, code problem.Code, affected, want string) {
		t.Helper()
		names, more := strings.CutSuffix(affected, " and more")
		reported := brokerProblem{Problem{Code: code}, broker, problem.Problem{Partitions: strings.Fields(names), MorePartitions: more}}
		p := TieredPartition{Topic: "t", Leader: 1}
		if got := p.problemAmong([]brokerProblem{reported}); got != want {
			t.Errorf("%s on broker %d for %q: got %q, want %q", code, broker, affected, got, want)
		}
	}
	f(1, problem.NodeUnresponsive, "", "unknown: the leader does not report its problems")
	f(11, problem.NodeUnresponsive, "", "")
	f(1, problem.DiskOffline, "", "")
	f(1, problem.TierFrozen, "", "tiered storage is frozen")
	f(2, problem.TierStoreFailing, "", "the object store is failing on broker 2")
	f(1, problem.TierReadsFailing, "a-0 t-0", "remote reads fail")
	f(2, problem.TierReadsFailing, "t-0", "remote reads fail on broker 2")
	f(1, problem.TierReadsFailing, "at-0", "")
	f(1, problem.TierReadsFailing, "a-0 and more", "remote reads fail for some partitions of the leader")
	f(1, problem.TierPartitionsFailing, "", "tiering fails for some partitions of the leader")
}
