package registry

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

const (
	clusterSize = 3

	// settling is how long the cluster runs before the kill. A node that dies in its first milliseconds is found only by its silence.
	settling = 2 * time.Second
)

// BenchmarkFailover measures the time from the kill of the leader of _schemas until another node has registered a new schema. The
// clock is real, and the disks and the network are in memory.
func BenchmarkFailover(b *testing.B) {
	var outages []time.Duration
	for b.Loop() {
		outages = append(outages, failover(b))
	}
	slices.Sort(outages)
	b.ReportMetric(outages[len(outages)/2].Seconds()*1000, "ms-median")
	b.ReportMetric(slices.Max(outages).Seconds()*1000, "ms-max")
}

// failover uses a new cluster, because the failure detectors are more patient with a node that has failed before.
func failover(b *testing.B) time.Duration {
	c := gregortest.NewCluster(b, clusterSize, schemaregistry.Listen(":8081"), func(o *gregor.Options) { o.Logger = slog.New(slog.DiscardHandler) })
	client := &http.Client{Transport: &http.Transport{DialContext: c.Dial}}
	defer client.CloseIdleConnections()
	register := func(node int, name string) {
		request(b, client, fmt.Sprintf("http://broker%d:8081/subjects/%s/versions", node, name), avroSchema(name, 4))
	}
	for node := 1; node <= clusterSize; node++ {
		register(node, fmt.Sprint("Before", node))
	}
	leader := awaitReplication(b, c)
	time.Sleep(settling)
	var killing sync.WaitGroup
	began := time.Now()
	killing.Go(c.Node(leader).Kill) // it returns only when the broker's goroutines have ended
	await(b, func() error {
		conn, err := c.Dial(b.Context(), "tcp", c.Addrs()[leader-1])
		if err != nil {
			return nil
		}
		conn.Close()
		return fmt.Errorf("node %d is still running", leader)
	})
	register(leader%clusterSize+1, "After")
	outage := time.Since(began)
	killing.Wait()
	for node := 1; node <= clusterSize; node++ {
		c.Node(node).Kill()
	}
	return outage
}

// awaitReplication returns the leader of _schemas once all nodes are in its ISR.
func awaitReplication(b *testing.B, c *gregortest.Cluster) int {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial), kgo.MetadataMinAge(10*time.Millisecond))
	check(b, err)
	defer client.Close()
	var p kadm.PartitionDetail
	await(b, func() error {
		m, err := kadm.NewClient(client).Metadata(b.Context(), topic.Schemas)
		if p = m.Topics[topic.Schemas].Partitions[0]; err == nil && len(p.ISR) < clusterSize {
			err = fmt.Errorf("the ISR is %v", p.ISR)
		}
		return err
	})
	return int(p.Leader)
}
