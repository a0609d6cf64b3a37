package render

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestGroupTotalsText(t *testing.T) {
	wantText(t, groupTotals(&admin.GroupTotals{Partitions: 1}, "committed offset"), "", "total lag 0 in 1 partition")
	wantText(t, groupTotals(&admin.GroupTotals{Partitions: 4, Lag: 7, LagSeconds: 58, Unavailable: 1, Uncommitted: 2, UncommittedOffsets: 5}, "committed offset"),
		"", "total lag 7 in 4 partitions, at most 58 seconds",
		"not counted: 5 offsets in 2 partitions without a committed offset",
		"not counted: 1 partition whose end offset is unavailable")
}
