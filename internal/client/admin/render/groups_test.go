package render

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestGroupTotalsText(t *testing.T) {
	wantText(t, groupTotals(&admin.GroupTotals{Partitions: 1}, admin.ClassicGroup), "", "total lag 0 in 1 partition")
	wantText(t, groupTotals(&admin.GroupTotals{Partitions: 1, Lag: 7, LagSeconds: 58}, admin.ClassicGroup), "", "total lag 7 in 1 partition, at most 58 seconds")
	wantText(t, groupTotals(&admin.GroupTotals{Partitions: 4, Lag: 7, LagAccuracy: admin.LowerBound, LagSeconds: 58, LagSecondsAccuracy: admin.LowerBound,
		Unavailable: 1, Uncommitted: 2, UncommittedOffsets: 5}, admin.ClassicGroup),
		"", "total lag 7 or more in 4 partitions, 58 seconds or more",
		"not counted: 5 offsets in 2 partitions without a committed offset",
		"not counted: 1 partition whose end offset is unavailable")
	wantText(t, groupTotals(&admin.GroupTotals{Partitions: 1, LagAccuracy: admin.NotKnown, Uncommitted: 1, UncommittedOffsets: 5}, admin.ShareGroup),
		"", "total lag unknown in 1 partition", "not counted: 5 offsets in 1 partition without a start offset")
}

func TestGroupLagsText(t *testing.T) {
	row := func(id string, totals *admin.GroupTotals, incomplete string) admin.GroupSummary {
		return admin.GroupSummary{Group: admin.Group{Group: id, Type: "classic", State: "Stable", Coordinator: 1, Totals: totals, Incomplete: incomplete}, MemberCount: 2}
	}
	wantText(t, GroupLags([]admin.GroupSummary{
		row("a", &admin.GroupTotals{Lag: 7, LagSeconds: 58}, ""),
		row("b", &admin.GroupTotals{LagAccuracy: admin.LowerBound, LagSecondsAccuracy: admin.NotKnown, Unavailable: 1}, ""),
		row("c", nil, "timeout"),
	}),
		"GROUP  TYPE     STATE   COORDINATOR  MEMBERS  LAG  SECONDS  NOT COUNTED",
		"a      classic  Stable  1            2        7    58       -",
		"b      classic  Stable  1            2        >=0  -        1 partition whose end offset is unavailable",
		"c      classic  Stable  1            2        -    -        all partitions: timeout")
}
