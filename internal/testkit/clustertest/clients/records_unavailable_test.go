package clients

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
)

func TestConsumeNamesUnavailablePartitions(t *testing.T) {
	withQueue(t, 3, func(f *recordsFixture, c *gregortest.Cluster) {
		f.mustProduce(0, "a")
		var kills sync.WaitGroup // Kill takes long enough for a failover, so the nodes must go together
		kills.Go(c.Node(2).Kill)
		kills.Go(c.Node(3).Kill)
		kills.Wait()
		// The remaining broker is isolated, and closes its connections during the wait.
		o := records.ConsumeOptions{Brokers: f.brokers, Topics: []string{"t"}, To: new(admin.End()), Timeout: time.Minute}
		err := records.Consume(f.Context(), o, func([]*kgo.Record) error { return nil })
		f.wantMatch("error", err, `^timed out .*\nunavailable partitions: (t-\d \(leader [23] is unreachable\)(, )?){2}$`)
		f.wantMatch("advice", admin.Advice(err), "gregor cluster health")
	})
}
