package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/broker/sampler"
	"github.com/gregor-kafka/gregor/internal/web/lag"
)

// startSampler samples the time series for the console's charts until shutdown. It must run before clients are served.
func (b *Broker) startSampler() {
	b.sampler.Start(sampler.Options{
		Logs: b.logs, Traffic: b.replicas.Stats, ProduceTimes: b.api.ProduceTimes,
		Lag: lag.Collector{
			NodeID: b.logs.NodeID(), Metadata: b.image, Groups: b.coordinators.Groups, Replicas: b.replicas, Leaders: b.api.EndOffsets, Logger: b.logger,
			Current: func() bool { return b.standing().Current },
		},
	})
	b.started.OnStop("sampler", func(context.Context) error {
		b.sampler.Stop()
		return nil
	})
}
