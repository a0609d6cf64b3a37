package clocks

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

const month = 30 * 24 * time.Hour

// A testCluster has brokers that are controllers too. Node 0 is the active one.
type testCluster struct {
	skews   []time.Duration
	watches []*Watch
	image   *metadata.Image
}

func newCluster(t *testing.T, skews ...time.Duration) *testCluster {
	c := &testCluster{skews: skews, image: metadata.NewImage("c")}
	for i := range skews {
		id := int32(i)
		c.apply(t, &metadata.RegisterBrokerRecord{BrokerID: id}, &metadata.RegisterControllerRecord{ControllerID: id})
		now := func() time.Time { return time.Now().Add(c.skews[id]) }
		c.watches = append(c.watches, NewWatch(id, now, func() *metadata.Image { return c.image }))
	}
	return c
}

func (c *testCluster) apply(t *testing.T, records ...metadata.Record) {
	t.Helper()
	var err error
	if c.image, _, err = c.image.Apply(records, c.image.Offset+int64(len(records)), 1); err != nil {
		t.Fatal(err)
	}
}

func (c *testCluster) beat(nodes ...int32) {
	for _, id := range nodes {
		sent := Decode(Encode(c.watches[id].Own()))
		c.watches[id].Learn(Decode(Encode(c.watches[0].Exchange(id, sent))))
	}
}

func (c *testCluster) wantSuspect(t *testing.T, when string, want ...int) {
	t.Helper()
	var got []int
	for id, w := range c.watches {
		if w.Suspect() {
			got = append(got, id)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: got the suspect nodes %v, want %v", when, got, want)
	}
}

func TestMajorityDecides(t *testing.T) {
	f := func(name string, skews []time.Duration, want ...int) {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t, skews...)
			for i := range 2 * len(skews) {
				c.beat(int32(i % len(skews)))
			}
			c.wantSuspect(t, name, want...)
			for id, w := range c.watches {
				if got := w.Problems(); (got != nil) != slices.Contains(want, id) {
					t.Errorf("%s: node %d has the problems %v", name, id, got)
				}
			}
		})
	}
	f("alone", []time.Duration{month})
	f("at the limit", []time.Duration{0, LeadMax, 0})
	f("a broker is ahead", []time.Duration{0, LeadMax + time.Second, 0}, 1)
	f("the controller is ahead", []time.Duration{month, 0, 0}, 0)
	f("the controller is behind", []time.Duration{-month, 0, 0})
	f("two agree", []time.Duration{0, month, month})
	f("two nodes", []time.Duration{0, month}, 1)
	f("a tie", []time.Duration{0, 0, month, month}, 2, 3)
}

func TestStartupWaitsForOtherClocks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, month, 0, 0)
		time.Sleep(time.Hour)
		c.wantSuspect(t, "before any heartbeat", 0, 1, 2)
		c.beat(0)
		c.wantSuspect(t, "after the controller's own heartbeat", 0, 1, 2)
		if got := c.watches[0].Problems(); got != nil {
			t.Errorf("got the problems %v before a comparison", got)
		}
		time.Sleep(firstWait)
		c.wantSuspect(t, "while the other brokers stay silent", 1, 2)
		c.watches[1].Learn(nil)
		c.wantSuspect(t, "with Kafka's controller", 2)
	})
}

func TestResultLastsWithoutHeartbeats(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 0, 0)
		c.beat(0, 1)
		time.Sleep(month)
		c.wantSuspect(t, "after a long silence")
		c.skews[0] = month
		c.wantSuspect(t, "at a step of the clock", 0)
		if got := c.watches[0].Problems(); len(got) != 1 || !strings.Contains(got[0].Cause, "node 0 is 30d0h ahead of the nodes [1]") {
			t.Errorf("got the problems %v", got)
		}
		c.skews[0] = 0
		c.wantSuspect(t, "at its correction", 0)
		time.Sleep(settleTime)
		c.wantSuspect(t, "after its correction")
		c.skews[0] = month
		c.apply(t, &metadata.UnregisterBrokerRecord{BrokerID: 1}, &metadata.UnregisterControllerRecord{ControllerID: 1})
		c.wantSuspect(t, "without the other node")
	})
}
