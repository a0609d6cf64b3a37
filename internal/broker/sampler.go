package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/broker/sampler"
	"github.com/gregor-kafka/gregor/internal/web/lag"
)

// startHistory samples the history for the console's charts until shutdown. It must run before clients are served.
func (b *Broker) startHistory() {
	b.history.Start(sampler.Options{
		Logs: b.logs, Traffic: b.replicas.Stats, ProduceTimes: b.api.ProduceTimes,
		Lag: lag.Collector{
			NodeID: b.logs.NodeID(), Metadata: b.image, Groups: b.coordinators.Groups, Replicas: b.replicas, Leaders: b.api.EndOffsets, Logger: b.logger,
			Current: func() bool { return b.standing().Current },
		},
	})
	b.started.OnStop("history", func(context.Context) error {
		b.history.Stop()
		return nil
	})
}
