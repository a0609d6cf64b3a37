package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// All other nodes, including a broker without a vote, forward a request to the new active controller within these times.
func TestTimeToNewController(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tc := range []struct {
		setting  string
		frozen   bool
		min, max time.Duration
	}{
		{"gregor.fast.failover.enable=true", false, 0, 100 * ms},
		{"gregor.fast.failover.enable=true", true, 1300 * ms, 1850 * ms},
		{"controller.quorum.fetch.timeout.ms=5000", true, 4500 * ms, 5100 * ms},
		{"gregor.fast.failover.enable=false", false, 1500 * ms, 30 * time.Second},
	} {
		t.Run(fmt.Sprintf("%s frozen=%t", tc.setting, tc.frozen), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, tc.setting)
				c.AddBroker()
				old := int(c.ActiveController(4))
				began := time.Now()
				if tc.frozen {
					c.Partition(old)
					defer c.Network.Heal()
				} else {
					c.Node(old).Machine.Kill() // c.Kill returns only when the goroutines have ended
					defer c.Kill(old)
				}
				for _, id := range []int{4, old%3 + 1, (old+1)%3 + 1} {
					leader := int(c.ActiveController(id))
					if took := time.Since(began); leader == old || took < tc.min || took > tc.max {
						t.Errorf("node %d reports leader %d after %v, want the successor of %d after %v to %v", id, leader, took, old, tc.min, tc.max)
					}
				}
			})
		})
	}
}
