package catalog

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The replay does not pass a corrupt batch, and continues once the batch is repaired.
func TestReplayWaitsForRepair(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newFakeLog(1)
		must(t, l.Create(t.Context()))
		first, second := segmentOf(1, 0, 9), segmentOf(2, 10, 19)
		l.put(t, 0, AppendSegment(nil, &first))
		l.put(t, 0, AppendSegment(nil, &second))
		flip := func() { l.partitions[0].batches[0][70] ^= 1 }
		l.change(flip)
		c := run(t, l, 1, nil)
		defer c.stop()
		time.Sleep(time.Minute)
		if views, _ := c.Partitions(); len(views) > 0 {
			t.Errorf("got %d partitions from after the corrupt batch", len(views))
		}
		l.change(flip)
		time.Sleep(5 * time.Second)
		wantSegments(t, c, first, second)
	})
}
