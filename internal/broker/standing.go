package broker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// standing returns how far this node is part of its cluster. It waits for neither a disk nor another node. On a broker
// it may be called only after the registration.
func (b *Broker) standing() lifecycle.Standing {
	return lifecycle.StandingOf(b.standingFacts(), b.timings, time.Now())
}

// metadataCurrent decides whether the metrics, the health checks and the status of partitions may rely on the metadata.
func (b *Broker) metadataCurrent() bool { return b.standing().Current }

func (b *Broker) standingFacts() lifecycle.Facts {
	f := lifecycle.Facts{Unapplied: b.hasUnappliedMetadata()}
	switch {
	case b.lifecycle != nil:
		f.Role, f.Self = lifecycle.Broker, b.quorum.Image().Broker(b.logs.NodeID())
		f.Heartbeats, f.LeaderHeard = b.lifecycle.Heartbeats(), b.quorum.LeaderHeard()
	case b.mode.Clustered():
		f.Role = lifecycle.Controller
		if seen := b.controllerSeen.Load(); seen != nil {
			f.LeaderSeen = *seen
		}
	}
	return f
}

// confirmMetadata waits until this node has applied all that the active controller has committed.
func (b *Broker) confirmMetadata(ctx context.Context) error {
	if !b.mode.Clustered() {
		return nil
	}
	return b.member.CatchUp(ctx)
}

// hasUnappliedMetadata returns Facts.Unapplied.
func (b *Broker) hasUnappliedMetadata() bool {
	return b.frozen.Load() != nil || b.applier.Ahead() != nil
}

// quorumAvailable returns Standing.HasQuorum, and may also be called during startup.
func (b *Broker) quorumAvailable() bool {
	if web.State(b.state.Load()) == web.Starting {
		return !b.mode.Clustered()
	}
	return b.standing().HasQuorum
}

// watchQuorum records when a node that sends no heartbeats last knew the leader of the quorum. It has its own goroutine because
// Quorum.Leader can wait for the disk.
func (b *Broker) watchQuorum() {
	check := func() {
		if b.quorum.Leader().ID >= 0 {
			b.controllerSeen.Store(new(time.Now()))
		}
	}
	check()
	b.started.Background("quorum watch", func(ctx context.Context) {
		for periodic.Wait(ctx, lifecycle.LeaderCheckInterval) {
			check()
		}
	})
}

// watchIsolation starts to check whether this broker is isolated, unless fast failover is disabled.
func (b *Broker) watchIsolation(server *wire.Server) {
	if !b.timings.Fast {
		return
	}
	o := lifecycle.IsolationOptions{Manager: b.lifecycle, Standing: b.standing, FollowersSilent: b.replicas.FollowersSilent, Disconnect: server.DisconnectUnpinned}
	b.started.Background("isolation watcher", func(ctx context.Context) { b.isolation.Run(ctx, o) })
}
