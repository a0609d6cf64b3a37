package broker

import (
	"context"
	"fmt"
	"os"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/web"
)

// seriesLimits implements web.SeriesLimits.
func (b *Broker) seriesLimits() (partitions, groupOffsets int) {
	c := b.settings.now()
	return c.Int("gregor.metrics.max.partitions"), c.Int("gregor.metrics.max.group.offsets")
}

// newEndOffsets returns a client for the end offsets that other brokers have. It is closed when the broker stops.
func (b *Broker) newEndOffsets(c *config.Broker, purpose string) *rpc.EndOffsets {
	leaders := rpc.NewEndOffsets(func(id int32) peer.Options {
		return peer.Options{Dial: b.dialBroker(c, id), Verify: b.verifyPeer, ClientID: fmt.Sprintf("broker-%d-%s-lag", b.logs.NodeID(), purpose)}
	})
	b.onStop(purpose+" lag", func(context.Context) error {
		leaders.Close()
		return nil
	})
	return leaders
}

// collectClusterView adds the metrics of partitions and groups that only one broker of a cluster may report.
func (b *Broker) collectClusterView(c *config.Broker) {
	leaders := b.newEndOffsets(c, "consumer")
	view := &web.ClusterView{
		NodeID: b.logs.NodeID(), Metadata: b.image, Replicas: b.replicas, Limits: b.seriesLimits,
		Current: func() bool { return b.standing().Current },
	}
	b.web.Collect(web.Exporter(view), web.Groups(b.groups, view, leaders, b.logger))
}

// collectMemory adds the metrics of the memory budget.
func (b *Broker) collectMemory() {
	b.web.Collect(web.Memory(b.env.Memory(), b.memoryUse, b.unpooledMemory))
}

// processMetrics collects the metrics that Linux keeps for the whole process.
func processMetrics() web.Collector { return web.Process(os.DirFS("/proc/self")) }

// collectQuorum adds the metrics of the metadata quorum.
func (b *Broker) collectQuorum() {
	fetches := new(metrics.Traffic) // a standalone node sends none
	if b.member != nil {
		fetches = &b.member.fetches.Traffic
	}
	b.web.Collect(web.Cluster(b.logs.NodeID(), b.quorum), web.Raft(b.quorum, fetches), web.Failovers(b.failovers))
	if b.repairer != nil {
		b.web.Collect(web.SelfRepair(b.repairer))
	}
}
