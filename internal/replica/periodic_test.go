package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The periodic tasks leave a partition alone while its followers have all records. A follower that then loses some still
// leaves the ISR, although the leader's log does not change.
func TestPeriodicTasksSkipIdlePartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, p, sent := led(t, testNode, 2, 3)
		mustAppend(t, p, "a")
		b.follow(2, 1, nil)
		b.follow(3, 1, nil)
		var visited commitlog.Cursor
		b.o.Logs.Changed(&visited)

		b.follow(2, 1, nil)
		b.ShrinkISRs()
		(&repairer{m: b.Manager}).round(t.Context())
		if n := len(b.o.Logs.Changed(&visited)); n > 0 || b.mayHaveOffline() {
			t.Errorf("the next run visits partitions (%d have changed), want none", n)
		}

		b.follow(3, 0, nil)
		b.ShrinkISRs()
		time.Sleep(40 * time.Second)
		b.ShrinkISRs()
		if len(*sent) != 1 || fmt.Sprint((*sent)[0].ISR) != "[1 2]" {
			t.Errorf("requested %+v, want the removal of broker 3", *sent)
		}
	})
}
