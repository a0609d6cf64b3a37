package broker

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/web"
)

// health returns the state of this node and its problems. It is the only place that collects them, for
// /health, the metrics, the commands and the console. It never waits for a disk or for another node. The state determines
// which fields of the Broker are set and may be read.
func (b *Broker) health() web.Health {
	h := web.Health{State: web.State(b.state.Load())}
	if err := b.frozen.Load(); err != nil {
		h.Add(problems.Frozen(*err))
	}
	switch h.State {
	case web.Starting:
		b.addStartupProblems(&h)
	case web.Recovery:
		h.Add(problems.Loading(b.logs.Progress()))
		h.Add(problems.Storage(b.logs, b.disks, b.quorum)...)
	case web.Running:
		b.addRunningProblems(&h)
	case web.ShuttingDown:
		h.Add(problems.Storage(b.logs, b.disks, b.quorum)...)
	}
	return h
}

// loginProblems describes the failed logins to other nodes.
func (b *Broker) loginProblems() (list []problem.Problem) {
	for _, dialer := range []*channels.Dialer{&b.channels.ToControllers, &b.channels.ToBrokers} {
		if p, failed := dialer.LoginProblem(); failed {
			list = append(list, p)
		}
	}
	return list
}

// quorumRemedy ends the messages about a missing active controller. The quorum may be intact if this node cannot log in.
func (b *Broker) quorumRemedy() string {
	if p, failed := b.channels.ToControllers.LoginProblem(); failed {
		return p.String()
	}
	return lifecycle.QuorumRemedy
}

func (b *Broker) addStartupProblems(h *web.Health) {
	h.Add(b.recovery.Member().KafkaVoterProblems()...)
	h.Add(b.loginProblems()...)
	h.Add(b.historyProblems()...)
	if why := b.recovery.Stopped(); why != nil {
		h.Add(*why)
	} else if b.mode.Clustered() {
		h.Add(problem.Joining.New("joining the cluster", b.quorumRemedy()))
	}
}

func (b *Broker) addRunningProblems(h *web.Health) {
	h.Add(problems.Storage(b.logs, b.disks, b.quorum)...)
	h.Add(problems.OfflineReplicas(b.replicas)...)
	standing := b.standing()
	for _, p := range standing.Problems {
		if p.Code == problem.NoController {
			p.Remedy = b.quorumRemedy()
		}
		h.Add(p)
	}
	if standing.Problems != nil {
		h.Add(b.recovery.Member().KafkaVoterProblems()...)
	}
	for _, p := range b.historyProblems() {
		if h.Ready() { // another node's volume must not take this node out of service
			p = p.AsNotice()
		}
		h.Add(p)
	}
	h.Add(b.pending()...)
	h.Add(b.disks.SlowProblems(b.logs.Statuses())...)
	h.Add(b.rollback.Problems()...)
	if b.deleted != nil {
		h.Add(b.deleted.Problems()...)
	}
	h.Add(b.recovery.Notices()...)
	h.Add(b.stored.Problems()...)
	h.Add(b.tier.Problems()...)
	h.Add(problems.SetAside(b.logs, b.replicas)...)
	h.Add(b.quorum.SplitProblems()...)
	h.Add(b.channels.Problems()...)
	h.Add(b.loginProblems()...)
	if b.isReadOnly() {
		h.Add(b.process.ReadOnly.Problems...)
	}
	h.Add(b.registry.Status().Problems...)
	if !b.metadataCurrent() && h.Ready() { // otherwise the cause is already listed
		h.Add(problem.MetadataStale.New("this node's metadata may be stale, because it has lost contact with the active controller",
			b.quorumRemedy()))
	}
	h.Add(problems.State(b.pools.State)...)
	if b.replicas != nil {
		h.Add(problems.Memory(b.image(), b.NodeID(), b.pools.Heap())...)
		h.Add(b.mirrors.Problems()...)
		h.Add(b.coordinators.DeadLetters.Problems()...)
		led := problems.Leaderships{Logs: b.logs, Replicas: b.replicas}
		h.Add(led.Unrepaired()...)
		h.Add(led.MissingOldest()...)
		h.Add(problems.Gaps(b.replicas, b.env.Now())...)
		h.Add(led.Uncommitted()...)
		h.Add(led.OldTimestamps(b.env.Now())...)
		if b.metadataCurrent() {
			h.Add(problems.Backup(b.image(), b.settings.Now(), b.env.Now(), time.Since(b.began))...)
		}
	}
	if b.replicas != nil || b.quorum.Leads() { // a dedicated controller learns the other times only while it is active
		h.Add(b.clocks.Problems()...)
	}
}

// countMetadata returns a subscriber of the metadata that counts its memory, and logs when new partitions begin to
// make memory short.
func (b *Broker) countMetadata() func(*metadata.Image, *metadata.Delta) {
	wasShort := false
	return func(img *metadata.Image, _ *metadata.Delta) {
		b.pools.State.Account(statebudget.Partitions).Set(controller.StateBytes(img, b.logs.NodeID()))
		b.pools.State.Account(statebudget.Metadata).Set(img.Footprint().Total())
		list := problems.Memory(img, b.logs.NodeID(), b.pools.Heap())
		if len(list) > 0 && !wasShort {
			b.logger.Warn("memory is short", "cause", list[0].Cause, "remedy", list[0].Remedy)
		}
		wasShort = len(list) > 0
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
		h.Add(problem.CatchingUp.New(cause, waitRemedy))
	}
	return h
}

// rejoinedCheck returns the readiness check for an orchestrator, which routes clients by it and restarts the next node
// when it succeeds. It fails until the node has once been ready and provided all the redundancy that it can. After that
// the node's errors are only warnings, because a running node still serves reads, and full disks or a lost quorum would
// otherwise leave clients without any node.
//
// The check does not wait for what this node cannot change, because the rest of the rollout may be the remedy: for controllers
// that are down, for space on a full disk, or for the decision about a partition whose only disk is lost.
func (b *Broker) rejoinedCheck() func() web.Health {
	var rejoined atomic.Bool
	return func() web.Health {
		h := b.health()
		isJoining := !rejoined.Load() && (h.State == web.Starting || h.State == web.Running)
		if m := b.probed.Load(); isJoining && m != nil && m.WaitsForDownVoters() {
			h.Excused = true
			return h.Tolerated()
		}
		if h.State != web.Running {
			return h
		}
		if rejoined.Load() || b.disks.Full() {
			return h.Tolerated()
		}
		if problems.OnlyLacksLostDisks(b.replicas) {
			h = h.Tolerated(problem.DiskLost)
		}
		if n := problems.CatchingUp(b.quorum.Image(), b.NodeID()); n > 0 {
			h.Add(problem.CatchingUp.New(fmt.Sprintf("replicas that are still catching up: %d", n), waitRemedy))
		}
		if b.member != nil && b.member.WantsVote() {
			h.Add(problem.NotVoting.New("this controller is not a voter yet", waitRemedy))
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
