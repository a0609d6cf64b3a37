package broker

import (
	"fmt"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// healthInSync is like health, but also requires that every replica on this broker is in its partition's ISR.
func (b *Broker) healthInSync() web.Health {
	h := b.health()
	if h.State != web.Running {
		return h
	}
	img := b.quorum.Image()
	if n := img.ReplicaCounts(b.NodeID()); n.OutOfSync > 0 {
		h.Reasons = append(h.Reasons, fmt.Sprintf("replicas that are not in sync: %d of %d, the first is %v", n.OutOfSync, n.Replicas, firstOutOfSync(img, b.NodeID())))
	}
	return h
}

// firstOutOfSync returns the lowest partition that counts toward a broker's metadata.ReplicaCounts.OutOfSync.
func firstOutOfSync(img *metadata.Image, id int32) topic.Partition {
	for _, name := range img.TopicNames() {
		for i, p := range img.Topic(name).Partitions {
			if p.OutOfSync(id) {
				return topic.Partition{Topic: name, Partition: int32(i)}
			}
		}
	}
	return topic.Partition{}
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
		if n := b.replicasCatchingUp(); n > 0 {
			h.Reasons = append(h.Reasons, fmt.Sprintf("replicas that are still catching up: %d", n))
		}
		if b.member != nil && b.member.registrar != nil && b.member.registrar.wantsVote.Load() {
			h.Reasons = append(h.Reasons, "this controller is not a voter yet")
		}
		if h.Ready() {
			rejoined.Store(true)
		}
		return h
	}
}

// replicasCatchingUp counts this broker's replicas that are not in sync. It leaves out those that a reassignment is
// adding, and those without a leader, which cannot catch up until another node returns.
func (b *Broker) replicasCatchingUp() (n int) {
	img, id := b.quorum.Image(), b.NodeID()
	if counts := img.ReplicaCounts(id); counts.OutOfSync == 0 || counts.Leaderless == 0 {
		return counts.OutOfSync
	}
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			if p.Leader >= 0 && p.OutOfSync(id) {
				n++
			}
		}
	}
	return n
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
