package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// raceDelay keeps most messages in flight for longer than a tick, so that a crash can overtake them.
const raceDelay = 200 * time.Millisecond

// runRaces injects faults at moments that random faults rarely hit. The cluster is healthy before and after each phase.
func (s *simulation) runRaces() {
	if !s.build() || !s.await("replication of the new topics", recoveryTimeout, s.healthy) {
		return
	}
	producing, stop := context.WithCancel(s.ctx)
	defer stop()
	for p := range int32(partitions) {
		s.startClient(p, func(c *client) { c.produce(producing, 0) })
	}
	for p := range int32(transactors) {
		s.startClient(p, func(c *client) { c.transact(producing, s) })
	}
	for _, phase := range []func(*injection) bool{
		(*injection).backUpBetweenMarkers, (*injection).repeatISRChanges, (*injection).crashCandidate, (*injection).fetchInEarlierEpoch,
		(*injection).restartWithoutLeader, (*injection).backUpDuringPurges, (*injection).interruptChanges,
	} {
		if !s.awaitTransaction() || !phase(&injection{simulation: s, duration: time.Hour}) || !s.endRace() {
			return
		}
	}
	if !(&injection{simulation: s, duration: time.Hour}).crashCoordinator() {
		return
	}
	stop() // the markers of a later transaction would hide the lost ones
	if s.endRace() && s.await("recovery after the last fault", recoveryTimeout, s.settled) {
		s.checker.checkFinal(s.nodes, false)
	}
}

func (s *simulation) endRace() bool {
	s.heal()
	return s.await("recovery after a race", recoveryTimeout, s.healthy)
}

// awaitTransaction returns in the tick in which a coordinator has confirmed the end of a transaction.
func (s *simulation) awaitTransaction() bool {
	began := time.Now()
	return s.await("a transaction", recoveryTimeout, func() error {
		s.checker.mu.Lock()
		defer s.checker.mu.Unlock()
		if s.checker.transactionServed.Before(began) {
			return errors.New("none has completed")
		}
		return nil
	})
}

// backUpBetweenMarkers takes backups that see one partition of the transactions later than the other.
func (b *injection) backUpBetweenMarkers() bool {
	const count = 6
	b.backups = newBackups()
	for i := range count {
		img, _ := b.metadata.image()
		b.backups.distant = b.nodes[img.Topic(txnTopic).Partitions[i%transactors].Leader-1].address()
		var taken backup
		ok := b.insist("a backup", backupTimeout, func(ctx context.Context) (err error) {
			taken, err = b.backUp(ctx, 0)
			return err
		})
		if !ok {
			return false
		}
		if err := b.checkCommits(taken); err != nil {
			b.checker.violate("backup %s: %v", taken.ID, err)
		}
		if !taken.maySplitTransactions() {
			b.faults["backup with whole transactions"]++
		}
	}
	return true
}

// backUpDuringPurges takes backups that a processor outruns. Each must report that it is incomplete, or miss no input.
func (b *injection) backUpDuringPurges() bool {
	ok := b.createWorkTopic()
	processing, stop := context.WithCancel(b.ctx)
	defer stop()
	b.startClient(0, func(c *client) { c.runProcessor(processing) })
	for i := 0; i < 2 && ok; i++ {
		img, _ := b.metadata.image()
		b.backups.distant = b.nodes[img.Topic(workTopic).Partitions[inputPartition].Leader-1].address()
		var taken backup
		ok = b.insist("a backup during purges", 5*backupTimeout, func(ctx context.Context) (err error) {
			taken, err = b.backUp(ctx, 0)
			if taken.Result == nil {
				return err
			}
			return nil
		})
		if ok && taken.State == archive.Complete {
			b.auditProcessor([]backup{taken})
		}
	}
	return ok
}

// repeatISRChanges has a follower leave an ISR, return and leave again. It then delivers the leader's requests again.
func (b *injection) repeatISRChanges() bool {
	for p := range int32(partitions) {
		if !b.chooseFollower(p) || b.node.isActiveController() { // that node sends no requests to itself
			continue
		}
		if !b.dropFollower(func() {}) || !b.endRace() || !b.dropFollower(func() {}) {
			return false
		}
		b.faults["repeated ISR changes"]++
		for _, r := range b.traffic.last(kmsg.AlterPartition) {
			b.running.Go(func() { b.replay(r) })
			b.step()
			b.step()
		}
		break
	}
	return true
}

// fetchInEarlierEpoch cuts a follower off, and delivers the fetches that it could have sent with a longer log in an earlier epoch.
func (b *injection) fetchInEarlierEpoch() bool {
	for p := range int32(partitions) {
		for _, r := range replicasOf(b.nodes, p) {
			if !r.state.Leading || r.state.LeaderEpoch == 0 || !b.chooseFollower(p) {
				continue
			}
			b.faults["fetches from an earlier epoch"]++
			return b.dropFollower(func() {
				req := fetchRequest(topicName, p, r.log.Offsets().End, 1)
				req.Version, req.ReplicaID, req.Topics[0].Partitions[0].CurrentLeaderEpoch = 12, b.other.id, r.state.LeaderEpoch-1
				b.running.Go(func() { b.replay(request{b.node.address(), kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)}) })
			})
		}
	}
	return true
}

// restartWithoutLeader cuts the power of all nodes if they sync each record. A leader returns last, so that its followers must
// have synced what it has acknowledged.
func (b *injection) restartWithoutLeader() bool {
	if !b.plan.flush || !b.chooseFollower(0) || !b.takeDown() {
		return true
	}
	b.rng = b.fork()
	b.inject("power loss everywhere", fault{apply: (*injection).blackout}, b)
	for began := time.Now(); time.Since(began) < serviceTimeout && b.checker.servedSince(began) != nil; {
		b.step()
	}
	return true
}

// chooseFollower sets node to the leader of a partition, and other to a follower that is not the active controller.
func (b *injection) chooseFollower(partition int32) bool {
	img, _ := b.metadata.image()
	p := img.Topic(topicName).Partitions[partition]
	for _, id := range p.ISR {
		if id != p.Leader && !b.nodes[id-1].isActiveController() {
			b.partition, b.node, b.other = partition, b.nodes[p.Leader-1], b.nodes[id-1]
			return true
		}
	}
	return false
}

// dropFollower cuts the chosen follower off from its leader, and calls meanwhile at each tick until the ISR has shrunk.
func (b *injection) dropFollower(meanwhile func()) bool {
	b.inject("cut a follower off", fault{apply: func(b *injection) bool { return b.cut(b.other.Name, b.node.Name) }}, b)
	return b.await("the removal of a follower", serviceTimeout, func() error {
		meanwhile()
		img, _ := b.metadata.image()
		isr := img.Topic(topicName).Partitions[b.partition].ISR
		if len(isr) == replicationFactor {
			return fmt.Errorf("partition %d has the ISR %v", b.partition, isr)
		}
		return nil
	})
}

// crashCoordinator crashes a coordinator that has decided a transaction, before its markers arrive.
func (b *injection) crashCoordinator() bool {
	img, _ := b.metadata.image()
	n := b.nodes[img.Topic(topic.TransactionState).Partitions[0].Leader-1]
	b.delayFrom(n)
	if !b.awaitTransaction() {
		return false
	}
	b.crash("crash after a decision", n, time.Hour)
	return true
}

// crashCandidate crashes the active controller, and then the first candidate, before its requests for votes arrive. The
// candidate restarts while another voter stands in the same epoch.
func (b *injection) crashCandidate() bool {
	active, epoch := slices.IndexFunc(b.nodes, (*node).isActiveController), b.quorumEpoch()
	if active < 0 {
		return true
	}
	for _, n := range b.nodes {
		b.delayFrom(n)
	}
	b.crash("crash of the active controller", b.nodes[active], time.Hour)
	stood := b.await("an election", serviceTimeout, func() error {
		i := slices.IndexFunc(b.nodes, func(n *node) bool { return b.checker.hasStood(n.id, epoch+1) })
		if i < 0 {
			return errors.New("there is no candidate")
		}
		b.crash("crash of a candidate", b.nodes[i], 0)
		return nil
	})
	return stood && b.await("an election after the crash of a candidate", recoveryTimeout, func() error {
		if !slices.ContainsFunc(b.nodes, (*node).isActiveController) {
			return errors.New("there is no active controller")
		}
		return nil
	})
}

func (b *injection) delayFrom(n *node) {
	for _, o := range b.others(n) {
		b.delayFor(n, o, raceDelay)
	}
}

// crash kills a node for a time, and loses its messages in flight.
func (s *simulation) crash(name string, n *node, down time.Duration) {
	for _, o := range s.others(n) {
		n.Host.ResetConnections(o.Host)
	}
	s.inject(name, fault{apply: (*injection).kill}, &injection{simulation: s, node: n, other: n, duration: down})
}

func (n *node) isActiveController() bool { return n.broker() != nil && n.broker().Quorum().Leads() }

// hasStood reports whether a node has stored a vote for itself in an epoch.
func (c *checker) hasStood(node, epoch int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.votes[[2]int32{node, epoch}] == node
}
