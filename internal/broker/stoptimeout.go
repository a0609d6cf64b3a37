package broker

import (
	"context"
	"time"
)

const (
	// StopTimeoutMax is the longest limit that Process.LimitShutdown sets. Kubernetes kills a pod after 30 seconds by default.
	StopTimeoutMax = 25 * time.Second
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
	replicas := 0
	if b.replicas != nil {
		replicas = b.replicas.Image().ReplicaCounts(b.NodeID()).Replicas
	}
	return context.WithTimeout(ctx, stopTimeoutFor(replicas))
}
