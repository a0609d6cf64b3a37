package sim

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/sim/operator"
)

// If a schedule of faults loses no acknowledged record with fast failover off, it loses none with fast failover on. The
// runs are compared as a whole, because a record that only one of them acknowledges would be retried in the other.
func TestFastFailoverLosesNoMore(t *testing.T) {
	var compared int
	for seed := *first; seed < *first+seedCount() && !t.Failed(); seed++ {
		var lines bytes.Buffer
		handler := slog.DiscardHandler
		if *history {
			handler = slog.NewTextHandler(&lines, nil)
		}
		var on, off operator.Result
		bubble.Test(t, func(*testing.T) { off = operator.RunSchedule(seed, false, slog.New(handler)) })
		bubble.Test(t, func(*testing.T) { on = operator.RunSchedule(seed, true, slog.New(handler)) })
		switch {
		case on.Violation != "" || off.Violation != "":
			t.Errorf("seed %d: violation %q with fast failover, and %q without\n%s", seed, on.Violation, off.Violation, &lines)
		case off.Lost > 0:
			t.Logf("schedule %d loses %d records without fast failover, and %d with it", seed, off.Lost, on.Lost)
		case on.Lost > 0:
			t.Errorf("seed %d: %d acknowledged records are lost only with fast failover\n%s", seed, on.Lost, &lines)
		default:
			compared++
		}
	}
	t.Logf("%d schedules lose no record in either mode", compared)
	if compared == 0 {
		t.Error("no schedule was compared")
	}
}
