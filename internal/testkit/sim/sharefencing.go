package sim

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// deposeTimeout limits each step of deposeShareLeader.
const deposeTimeout = 15 * time.Second

// deposeShareLeader cuts the leader of a share partition off from the active controller, but not from the share coordinator.
// A consumer renews its locks there until the next leader has delivered, and then accepts the records. Random faults rarely
// cause that, because locks expire sooner than a leader is replaced. The phase is skipped if the roles do not allow it.
func (s *simulation) deposeShareLeader() bool {
	img, _ := s.metadata.image()
	t, coordinator := img.Topic(txnTopic), img.Topic(topic.ShareGroupState).Partitions[0].Leader
	active := slices.IndexFunc(s.nodes, (*node).isActiveController)
	if active < 0 || s.nodes[active].id == coordinator {
		return true
	}
	for i, p := range t.Partitions {
		if p.Leader > 0 && p.Leader != coordinator && p.Leader != s.nodes[active].id {
			b := &injection{simulation: s, node: s.nodes[p.Leader-1], other: s.nodes[active], partition: int32(i), duration: time.Hour}
			b.acknowledgeAtDeposedLeader(&shareConsumer{s: s, topicID: t.ID}, p.LeaderEpoch)
			s.heal()
			return s.await("recovery after a share partition's leader was deposed", recoveryTimeout, s.healthy)
		}
	}
	return true
}

func (b *injection) acknowledgeAtDeposedLeader(sc *shareConsumer, epoch int32) {
	ctx, stop := context.WithCancel(b.ctx)
	defer stop()
	var holds, done atomic.Bool
	stepUntil := func(reached *atomic.Bool) {
		for began := time.Now(); !reached.Load() && !done.Load() && time.Since(began) < deposeTimeout; {
			b.step()
		}
	}
	b.startClient(b.partition, func(c *client) {
		defer done.Store(true)
		sc.client, c.at = c, int(b.node.id-1)
		sc.holdUntilTakeover(ctx, epoch, &holds)
	})
	stepUntil(&holds)
	if !holds.Load() {
		return
	}
	b.inject("depose a share partition's leader", fault{apply: func(b *injection) bool {
		return b.cut(b.node.Name, b.other.Name) && b.cut(b.other.Name, b.node.Name)
	}}, b)
	b.startClient(b.partition, func(c *client) { // the other consumers stay with the deposed leader
		c.at, c.avoided = int(b.other.id-1), new(atomic.Int32)
		c.avoided.Store(b.node.id)
		c.consumeShares(ctx, b.simulation)
	})
	stepUntil(&done)
}

// holdUntilTakeover acquires records, sets holds, and accepts them once a leader epoch after the given one has delivered.
func (sc *shareConsumer) holdUntilTakeover(ctx context.Context, epoch int32, holds *atomic.Bool) {
	sc.restart()
	sc.session = &shareSession{member: sc.member}
	own := func(kind int8) (acks []acknowledgement) {
		for _, r := range sc.held {
			if r.partition == sc.partition && !r.gap {
				acks = append(acks, acknowledgement{r.position, kind})
			}
		}
		return acks
	}
	for len(own(ackRenew)) == 0 {
		if !sc.fetch(ctx, nil) {
			return
		}
	}
	holds.Store(true)
	for taken := false; !taken; time.Sleep(retryBackoff) {
		taken = sc.checker.shares.hasDeliveredAfter(sc.partition, epoch)
		if !sc.acknowledge(ctx, own(ackRenew)) {
			return
		}
	}
	sc.acknowledge(ctx, own(ackAccept))
}

func (c *shareChecker) hasDeliveredAfter(partition, epoch int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.takeovers[partition], func(t takeover) bool { return t.epoch > epoch })
}
