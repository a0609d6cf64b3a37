package replication

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// No configurable timeout makes a shutdown miss its deadline, whatever has happened to the other nodes.
func TestShutdownWithLongTimeouts(t *testing.T) {
	t.Parallel()
	var settings []string
	for _, key := range []string{
		"controller.quorum.fetch.timeout.ms", "controller.quorum.request.timeout.ms", "controller.quorum.retry.backoff.ms", "controller.socket.timeout.ms",
		"broker.session.timeout.ms", "replica.socket.timeout.ms", "replica.fetch.wait.max.ms", "replica.fetch.backoff.ms", "request.timeout.ms",
		"offsets.commit.timeout.ms",
	} {
		settings = append(settings, key+"=20000")
	}
	for _, cutOff := range []bool{false, true} {
		for _, delay := range []time.Duration{-300 * time.Millisecond, 0, 300 * time.Millisecond, 3 * time.Second} {
			t.Run(fmt.Sprint("cut off ", cutOff, ", controller after ", delay), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c, active, _, _ := harness.Settled(t, settings...)
					defer c.Network.Heal()
					c.AddBroker()
					if cutOff {
						c.Partition(active)
					}
					var stopping sync.WaitGroup
					for _, id := range c.IDs() {
						b, wait := c.Node(id).Broker(), time.Second
						if id == active {
							wait += delay
						}
						stopping.Go(func() {
							time.Sleep(wait)
							ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
							defer cancel()
							if err := b.Close(ctx); err != nil {
								t.Errorf("node %d: %v", id, err)
							}
						})
					}
					stopping.Wait()
					for _, id := range c.IDs() {
						harness.WantNoCorruption(t, c.Node(id))
					}
				})
			})
		}
	}
}

// The metadata log's leader-epoch-checkpoint lags while a node runs. The log directory can be marked as clean although
// the metadata log was not closed, for example because its shutdown timed out.
func TestLaggingEpochCheckpointIsNoCorruption(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		const path = "/data/__cluster_metadata-0/"
		for range 2 { // the file has no entry in a node's first run
			time.Sleep(time.Second)
			for _, id := range c.IDs() {
				c.Node(id).FailDisk(syscall.ENOSPC, func(op vfs.Op) bool {
					return strings.HasPrefix(op.Name, path) && (strings.Contains(op.Name, checkpoint.LeaderEpochs) || strings.Contains(op.Name, checkpoint.ProducersSuffix))
				})
			}
			c.Kill(3)
			c.Stop(1, 2)
			for _, id := range c.IDs() {
				c.Node(id).RepairDisk()
				harness.WantNoCorruption(t, c.Node(id))
			}
			c.Start(1, 2, 3)
		}
	})
}
