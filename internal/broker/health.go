package broker

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/web"
)

// health returns the state of this node and its problems. It is the only place that collects and classifies them, for
// /health, the metrics, the commands and the console. It never waits for a disk or for another node. The state determines
// which fields of the Broker are set and may be read.
func (b *Broker) health() web.Health {
	h := web.Health{State: web.State(b.state.Load())}
	if err := b.frozen.Load(); err != nil {
		h.Add(problem.Error, problem.Metadata, problems.Frozen(*err))
	}
	switch h.State {
	case web.Starting:
		b.addStartupProblems(&h)
	case web.Recovery:
		h.Add(problem.Error, problem.Startup, problems.Loading(b.logs.Progress()))
		h.Add(problem.Error, problem.Disk, problems.Storage(b.logs, b.disks, b.quorum)...)
	case web.Running:
		b.addRunningProblems(&h)
	case web.ShuttingDown:
		h.Add(problem.Error, problem.Disk, problems.Storage(b.logs, b.disks, b.quorum)...)
	}
	return h
}

func (b *Broker) addStartupProblems(h *web.Health) {
	h.Add(problem.Error, problem.Membership, b.recovery.Member().KafkaVoterProblems()...)
	h.Add(problem.Error, problem.OtherCluster, b.historyProblems()...)
	if why := b.recovery.Stopped(); why != nil {
		h.Add(problem.Error, problem.Metadata, *why)
	} else if b.mode.Clustered() {
		h.Add(problem.Error, problem.Startup, problem.New("joining the cluster", lifecycle.QuorumRemedy))
	}
}

func (b *Broker) addRunningProblems(h *web.Health) {
	h.Add(problem.Error, problem.Disk, problems.Storage(b.logs, b.disks, b.quorum)...)
	h.Add(problem.Error, problem.OfflineReplicas, problems.OfflineReplicas(b.replicas)...)
	standing := b.standing()
	if standing.Problems != nil {
		h.Add(problem.Error, problem.Membership, slices.Concat(standing.Problems, b.recovery.Member().KafkaVoterProblems())...)
	}
	if h.Ready() { // another node's volume must not take this node out of service
		h.Add(problem.Notice, problem.OtherCluster, b.historyProblems()...)
	} else {
		h.Add(problem.Error, problem.OtherCluster, b.historyProblems()...)
	}
	h.Add(problem.Error, problem.Startup, b.pending()...)
	h.Add(problem.Warning, problem.Disk, b.disks.SlowProblems()...)
	h.Add(problem.Warning, problem.Metadata, b.rewind.Problems()...)
	h.Add(problem.Warning, problem.TieredStorage, b.tier.Problems()...)
	h.Add(problem.Warning, problem.SetAside, problems.SetAside(b.logs, b.replicas == nil)...)
	h.Add(problem.Warning, problem.OtherCluster, b.quorum.SplitProblems()...)
	h.Add(problem.Warning, problem.Security, b.channels.Problems()...)
	if b.isReadOnly() {
		h.Problems = append(h.Problems, b.process.ReadOnly.Problems...)
	}
	registry := b.registry.Status()
	h.Add(problem.Warning, problem.SchemaRegistry, registry.Warnings...)
	h.Add(problem.Notice, problem.SchemaRegistry, registry.Notices...)
	if !b.metadataCurrent() && h.Ready() { // otherwise the cause is already listed
		h.Add(problem.Warning, problem.Membership, problem.New("this node's metadata may be outdated, because it has lost contact with the active controller",
			lifecycle.QuorumRemedy))
	}
	if b.replicas != nil {
		h.Problems = append(h.Problems, b.mirrors.Problems()...)
		led := problems.Leaderships{Logs: b.logs, Replicas: b.replicas}
		h.Add(problem.Warning, problem.CorruptData, led.Unrepaired()...)
		h.Add(problem.Notice, problem.CorruptData, led.MissingOldest()...)
		h.Add(problem.Notice, problem.CorruptData, problems.Gaps(b.replicas, b.env.Now())...)
		h.Add(problem.Warning, problem.Replication, led.Uncommitted()...)
	}
}

// service implements api.Deps.Service.
func (b *Broker) service() api.Service {
	led := &problems.Leaderships{Logs: b.logs, Replicas: b.replicas, Disks: b.disks, RemoteReads: b.tier.ReadHealth()}
	s := api.Service{Obstacle: led.Obstacle}
	if standing := b.standing(); standing.Problems != nil {
		s.Doubt = standing.Problems[0].Cause
	} else if !b.metadataCurrent() {
		s.Doubt = "its metadata is not current"
	}
	return s
}

const waitRemedy = "if this lasts, run gregor cluster health"

// healthInSync is like health, but also requires that every replica on this broker is in its partition's ISR.
func (b *Broker) healthInSync() web.Health {
	h := b.health()
	if h.State != web.Running {
		return h
	}
	img := b.quorum.Image()
	if n := img.ReplicaCounts(b.NodeID()); n.OutOfSync > 0 {
		cause := fmt.Sprintf("replicas that are not in sync: %d of %d, the first is %v", n.OutOfSync, n.Replicas, problems.FirstOutOfSync(img, b.NodeID()))
		h.Add(problem.Error, problem.Replication, problem.New(cause, waitRemedy))
	}
	return h
}

// rejoinedCheck returns the readiness check for an orchestrator, which routes clients by it and restarts the next node
// when it succeeds. It fails until the node has once been ready and provided all the redundancy that it can. After that
// the node's errors are only warnings, because a running node still serves reads, and full disks or a lost quorum would
// otherwise leave clients without any node. For the same reason the check does not wait for a node whose disk is full.
func (b *Broker) rejoinedCheck() func() web.Health {
	var rejoined atomic.Bool
	return func() web.Health {
		h := b.health()
		if h.State != web.Running {
			return h
		}
		if rejoined.Load() || b.disks.Full() {
			return h.Tolerated()
		}
		if n := problems.CatchingUp(b.quorum.Image(), b.NodeID()); n > 0 {
			h.Add(problem.Error, problem.Replication, problem.New(fmt.Sprintf("replicas that are still catching up: %d", n), waitRemedy))
		}
		if b.member != nil && b.member.WantsVote() {
			h.Add(problem.Error, problem.Membership, problem.New("this controller is not a voter yet", waitRemedy))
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
	return h.State.String(), h.Reasons()
}
