package controller

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A replica that cannot write is withdrawn by assigning it to the directory uuid.Lost (KIP-858). That takes it out of
// the ISR and out of elections, under Kafka's controllers too, until its broker assigns it to its real directory again.

// A WithdrawalCause says why a replica is assigned to uuid.Lost. The values are sent in extension.WithdrawalTag.
type WithdrawalCause byte

const (
	// ReplicaOffline means that the replica serves nothing, or that its broker has given no cause.
	ReplicaOffline WithdrawalCause = iota
	// DiskUnwritable means that the disk is full or stalled. The replica may still serve some requests, and the other
	// replicas may be in the same state.
	DiskUnwritable
	// MetadataStalled means that the replica works, but its broker learns of no metadata changes.
	MetadataStalled
)

// metadataStallGrace is how long heartbeats may report stalled metadata before the broker is treated as DiskUnwritable.
const metadataStallGrace = 15 * time.Second

// MayWithdraw reports whether a partition still has minISR in-sync replicas, and at least one, without the replica of a
// broker. If not, the replica is needed even if it is slow or cannot write.
func MayWithdraw(img *metadata.Image, p *metadata.Partition, broker int32, minISR int) bool {
	others := 0
	for _, id := range p.ISR {
		if replaces(img, p, id, broker) {
			others++
		}
	}
	// A partition with fewer replicas than min.insync.replicas needs all of them.
	required := max(topic.RequiredISR(minISR, p.Replicas, p.AddingReplicas), 1)
	// An older metadata.version cannot store the assignment to uuid.Lost.
	return metadata.AssignsDirectories(img.Feature(metadata.MetadataVersion)) && others >= required
}

// replaces reports whether the ISR member id can serve a partition instead of broker.
func replaces(img *metadata.Image, p *metadata.Partition, id, broker int32) bool {
	return id != broker && img.Broker(id).Active() && img.Online(p, id)
}

// MinISRs returns a function that gives a topic's min.insync.replicas for MayWithdraw. Where static configurations
// decide it, the highest one counts, so that the controller does not withdraw a replica that its broker then restores.
func MinISRs(img *metadata.Image, rules *Rules) func(topic string) int {
	static := 0
	of := rules.Topics(img)
	if img.Configs(clusterDefaults)[minISRKey] == "" {
		static = max(highestMinISR(img, rules), of("").MinISR)
	}
	last := ""
	value := 0 // the partitions of a topic are adjacent
	return func(topic string) int {
		if topic == last {
			return value
		}
		last = topic
		value = of(topic).MinISR
		if img.TopicConfigs(topic)[minISRKey] == "" {
			value = max(value, static)
		}
		return value
	}
}

// A withdrawal decides which roles the replicas of one broker give up. The broker cannot decide that alone, because
// equal brokers become slow or full at the same moment, and each sees the others in the ISR.
type withdrawal struct {
	changes  *partitionChanges
	sessions *sessions // nil on a single node
	broker   int32
	minISR   func(topic string) int
}

func (s *sessions) withdrawal(img *metadata.Image, broker int32, rules *Rules) withdrawal {
	return withdrawal{newPartitionChanges(img, rules, nil), s, broker, MinISRs(img, rules)}
}

// of returns a change after which the broker does not lead a partition, or nil if it has to remain the leader. The
// replica stays in the ISR if min.insync.replicas requires that.
func (w withdrawal) of(t *metadata.Topic, p *metadata.Partition, cause WithdrawalCause) *partitionChange {
	img := w.changes.img
	if cause == ReplicaOffline {
		// A replica that is not in an online directory can always be reported as lost. Otherwise the last in-sync
		// replica must stay: restoring it would erase the last known leader, and the partition could stay offline for
		// good.
		dir, _ := p.Directory(w.broker)
		inOnlineDir := slices.Contains(img.Broker(w.broker).LogDirs, dir)
		if inOnlineDir && !MayWithdraw(img, p, w.broker, 1) {
			return nil
		}
		return w.changes.assign(t, p, w.broker, uuid.Lost)
	}
	leaves := MayWithdraw(img, p, w.broker, w.minISR(t.Name))
	leader := p.Leader
	if leader == w.broker {
		leader = w.successor(p, cause)
		// A broker whose metadata has stalled would not follow the new leader, which needs it to commit.
		wouldBlockCommits := !leaves && cause == MetadataStalled
		if leader == metadata.NoLeader || wouldBlockCommits {
			return nil
		}
	}
	c := w.changes.of(t, p)
	if leaves {
		c = w.changes.assign(t, p, w.broker, uuid.Lost)
	}
	c.first = leader
	return c
}

// successor returns the first in-sync replica whose broker is in a better state than the withdrawing one, or NoLeader.
func (w withdrawal) successor(p *metadata.Partition, cause WithdrawalCause) int32 {
	if w.sessions == nil {
		return metadata.NoLeader
	}
	own := w.sessions.known[w.broker]
	for _, id := range p.Replicas {
		other := w.sessions.known[id]
		// A broker that has no newer metadata may have stalled too, and would not learn of its election.
		better := !other.impaired() && (cause != MetadataStalled || other.offset > own.offset)
		if better && slices.Contains(p.ISR, id) && replaces(w.changes.img, p, id, w.broker) {
			return id
		}
	}
	return metadata.NoLeader
}

// withdrawAll withdraws a broker's in-sync replicas in its stalled directories, or all if it cannot write at all. The
// broker cannot always request that itself: if the disk of its metadata log hangs, it does not learn of new partitions
// or of changes to the ISR. withdrawAll also replaces the broker where it has missed its election.
func (s *sessions) withdrawAll(img *metadata.Image, h *Heartbeat, g decisionContext) []metadata.Record {
	w := s.withdrawal(img, h.Broker, &g.Rules)
	cause := DiskUnwritable
	if h.WantFence && g.now.Sub(s.known[h.Broker].unwritableSince) < metadataStallGrace {
		cause = MetadataStalled
	}
	missed := h.FrozenRoles.missedElections(img, h.Broker)
	return w.changes.each(img.PartitionsOf(h.Broker), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		// The partition is unavailable although it has a leader, and no ISR member can take over.
		if missed[p] && w.successor(p, DiskUnwritable) == metadata.NoLeader {
			return w.electEligible(t, p)
		}
		dir, _ := p.Directory(h.Broker)
		if !h.Unwritable && !slices.Contains(h.StalledDirs, dir) {
			return nil
		}
		if !isInSync(p, h.Broker) || !MayWithdraw(img, p, h.Broker, 1) {
			// The replica has no role to give up, or no other one could serve the partition.
			return nil
		}
		if p.Leader != h.Broker && !MayWithdraw(img, p, h.Broker, w.minISR(t.Name)) {
			// A follower has only its place in the ISR to give up, and writes with acks=all need it there.
			return nil
		}
		return w.of(t, p, cause)
	})
}

// impaired reports whether a broker should get no new roles. One stalled directory is enough, because it can keep the
// broker from applying metadata changes.
func (s session) impaired() bool { return s.unwritable || s.stalled }

// unwritable returns the brokers that are impaired according to their last heartbeat.
func (s *sessions) unwritable() (brokers []int32) {
	if s == nil {
		return nil
	}
	for id, known := range s.known {
		if known.impaired() {
			brokers = append(brokers, id)
		}
	}
	slices.Sort(brokers)
	return brokers
}
