package broker

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/web"
)

// health reports whether this node can do its work and, if not, the causes and remedies. It never waits for a disk or
// for another node. The state determines which fields of the Broker are set and may be read.
func (b *Broker) health() web.Health {
	h := web.Health{State: web.State(b.state.Load())}
	if err := b.frozen.Load(); err != nil {
		h.Reasons = append(h.Reasons, fmt.Sprintf("metadata is frozen because a committed change cannot be applied: %v", *err))
	}
	switch h.State {
	case web.Starting:
		h.Reasons = slices.Concat(h.Reasons, b.recovery.Member().KafkaVoterProblems(), b.historyProblems())
		if why := b.recovery.Stopped(); why != "" {
			h.Reasons = append(h.Reasons, why)
		} else if b.mode.Clustered() {
			h.Reasons = append(h.Reasons, "joining the cluster, which needs a majority of the controllers to be running and reachable")
		}
	case web.Recovery:
		h.Reasons = slices.Concat(h.Reasons, []string{problems.Loading(b.logs.Progress())}, problems.Storage(b.logs, b.disks, b.quorum))
	case web.Running:
		h.Reasons = slices.Concat(h.Reasons, problems.Storage(b.logs, b.disks, b.quorum), problems.OfflineReplicas(b.replicas), b.clusterProblems())
		h.Warnings = slices.Concat(b.disks.SlowProblems(), b.rewind.Problems(), b.tier.Problems(), problems.SetAside(b.logs))
		b.addHistoryProblems(&h)
	case web.ShuttingDown:
		h.Reasons = append(h.Reasons, problems.Storage(b.logs, b.disks, b.quorum)...)
	}
	return h
}

func (b *Broker) clusterProblems() []string {
	if problem := b.standing().Problem; problem != "" {
		return append([]string{problem}, b.recovery.Member().KafkaVoterProblems()...)
	}
	return nil
}

// healthInSync is like health, but also requires that every replica on this broker is in its partition's ISR.
func (b *Broker) healthInSync() web.Health {
	h := b.health()
	if h.State != web.Running {
		return h
	}
	img := b.quorum.Image()
	if n := img.ReplicaCounts(b.NodeID()); n.OutOfSync > 0 {
		h.Reasons = append(h.Reasons, fmt.Sprintf("replicas that are not in sync: %d of %d, the first is %v", n.OutOfSync, n.Replicas, problems.FirstOutOfSync(img, b.NodeID())))
	}
	return h
}

// rejoinedCheck returns the readiness check for an orchestrator, which uses one check both to pace a rolling restart and
// to route clients. The check is like health, but fails until the node has once provided all the redundancy that it can.
// Replicas that fall out of sync later do not count, because the cause is often a failing leader on another node.
func (b *Broker) rejoinedCheck() func() web.Health {
	var rejoined atomic.Bool
	return func() web.Health {
		h := b.health()
		if h.State != web.Running || rejoined.Load() {
			return h
		}
		if n := problems.CatchingUp(b.quorum.Image(), b.NodeID()); n > 0 {
			h.Reasons = append(h.Reasons, fmt.Sprintf("replicas that are still catching up: %d", n))
		}
		if b.member != nil && b.member.WantsVote() {
			h.Reasons = append(h.Reasons, "this controller is not a voter yet")
		}
		if h.Ready() {
			rejoined.Store(true)
		}
		return h
	}
}

// describeHealth implements api.Deps.Health.
func (b *Broker) describeHealth(inSync bool) (state string, reasons []string) {
	check := b.health
	if inSync {
		check = b.healthInSync
	}
	h := check()
	return h.State.String(), h.Reasons
}
