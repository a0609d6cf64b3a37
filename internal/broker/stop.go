package broker

import (
	"context"
	"time"
)

// stopTimeout limits the shutdown after a failed startup, and that of a broker with few replicas.
const stopTimeout = 10 * time.Second

// stop stops all components. The next startup recovers any logs that were not closed in time.
func (b *Broker) stop(ctx context.Context) error {
	ctx, cancel := b.limitStop(ctx)
	defer cancel()
	if b.logs != nil {
		b.logs.Halt() // so that the components that stop first do not wait for thousands of new logs
	}
	return b.started.Stop(ctx)
}

const (
	// StopTimeoutMax is the longest limit that Process.LimitShutdown sets. Kubernetes kills a pod after 30 seconds by default.
	StopTimeoutMax = 25 * time.Second
	// restartTimeout replaces that limit before a restart. No supervisor is about to kill the process, and a timeout would end it.
	restartTimeout = 2 * time.Minute
	// stopTimePerReplica covers a written log's producer snapshot, indexes and share of the controlled shutdown.
	stopTimePerReplica = 500 * time.Microsecond
)

// stopTimeoutFor returns the time that a broker with so many replicas has for its shutdown.
func stopTimeoutFor(replicas int) time.Duration {
	return min(max(time.Duration(replicas)*stopTimePerReplica, stopTimeout), StopTimeoutMax)
}

// limitStop applies Process.LimitShutdown. It takes no lock, because a disk may hang.
func (b *Broker) limitStop(ctx context.Context) (context.Context, context.CancelFunc) {
	if !b.process.LimitShutdown {
		return ctx, func() {}
	}
	if b.recovery.Restarting() != nil {
		return context.WithTimeout(ctx, restartTimeout)
	}
	replicas := 0
	if b.replicas != nil {
		replicas = b.replicas.Image().ReplicaCounts(b.NodeID()).Replicas
	}
	return context.WithTimeout(ctx, stopTimeoutFor(replicas))
}
