package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	faultEvery = 1800 * time.Millisecond // on average
	faultMax   = 8 * time.Second
)

// An injection holds the parameters of one fault. They are all drawn before the cluster's state is inspected, so they
// depend only on the seed.
type injection struct {
	*simulation
	node, other *node
	duration    time.Duration
	partition   int32
	rng         *rand.Rand
}

// A fault is a kind of failure. Its apply function reports false if the cluster's state does not allow the fault now.
type fault struct {
	name   string
	weight int
	apply  func(*injection) bool
}

var faults = []fault{
	{"cut one way", 3, func(b *injection) bool { return b.cut(b.node.Name, b.other.Name) }},
	{"cut both ways", 3, func(b *injection) bool { return b.cut(b.node.Name, b.other.Name) && b.cut(b.other.Name, b.node.Name) }},
	{"isolate", 2, (*injection).isolate},
	{"unplug", 1, (*injection).unplug},
	{"freeze", 2, (*injection).freeze},
	{"firewall", 3, (*injection).firewall},
	{"delay", 3, func(b *injection) bool { return b.delayFor(b.node, b.other, time.Second>>b.rng.IntN(4)) }},
	{"drop", 2, (*injection).drop},
	{"duplicate", 4, (*injection).duplicate},
	{"clock jump", 1, (*injection).jump},
	{"slow disk", 1, func(b *injection) bool { return b.slowDisk(upTo(b.rng, time.Second)) }},
	{"stop", 2, (*injection).stop},
	{"kill", 3, (*injection).kill},
	{"power loss", 4, (*injection).powerLoss},
	{"wiped disk", 3, (*injection).wipe},
	{"power loss everywhere", 2, (*injection).blackout},
	{"low on space", 2, (*injection).lowSpace},
	{"out of space", 1, (*injection).noSpace},
	{"change voters", 2, (*injection).changeVoters},
	{"reassign", 3, (*injection).reassign},
	{"elect preferred", 3, func(b *injection) bool { return b.sendAdmin(kmsg.NewPtrElectLeadersRequest()) }},
	{"delete records", 2, (*injection).deleteRecords},
}

// maybeFault is called at every tick, and injects one of the faults at an average interval.
func (s *simulation) maybeFault(from []fault, every time.Duration) {
	if upTo(s.rng, every) >= tick {
		return
	}
	f, b := s.draw(from)
	s.inject(f.name, f, b)
}

// draw picks a fault by weight, and its parameters.
func (s *simulation) draw(from []fault) (fault, *injection) {
	var urn []fault
	for _, f := range from {
		urn = append(urn, slices.Repeat([]fault{f}, f.weight)...)
	}
	f := pick(s.rng, urn)
	b := &injection{simulation: s, node: pick(s.rng, s.nodes), duration: upTo(s.rng, faultMax) >> s.rng.IntN(2), partition: s.rng.Int32N(partitions), rng: s.fork()}
	b.other = pick(s.rng, s.others(b.node))
	return f, b
}

// inject applies a fault and, if it took effect, counts and logs it under a name.
func (s *simulation) inject(name string, f fault, b *injection) {
	if f.apply(b) {
		s.faults[name]++
		s.logger.Info("FAULT "+name, "at", b.node.id, "other", b.other.id, "for", b.duration, "partition", b.partition)
	}
}

func (b *injection) duplicate() bool {
	for _, key := range repeatable {
		for _, r := range b.traffic.last(key) {
			if b.rng.IntN(2) == 0 && (key != kmsg.BrokerRegistration || b.rng.IntN(8) == 0 && !b.dataLost) { // replaying the registration of an earlier run counts as a kill
				b.running.Go(func() { b.replay(r) })
			}
		}
	}
	return true
}

func (s *simulation) replay(r request) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Second)
	defer cancel()
	if nc, err := s.clients.Dial(ctx, "tcp", r.address); err == nil {
		// The copy is a request of its own, which brokers may forward once more.
		frame := bytes.Clone(r.frame)
		binary.BigEndian.PutUint32(frame[8:], uint32(-s.serial.Add(1))) // the correlation ID
		_, _ = nc.Write(frame)                                          // it may get lost
		<-ctx.Done()
		nc.Close()
	}
}

func (b *injection) jump() bool {
	by := int64(upTo(b.rng, 20*time.Second) - 10*time.Second)
	b.expiring.clockSkewed(time.Duration(b.node.skew.Add(by)))
	b.after(b.duration, func() { b.expiring.clockSkewed(time.Duration(b.node.skew.Add(-by))) })
	return true
}

func (b *injection) slowDisk(sync time.Duration) bool {
	ctx, end := context.WithCancel(b.ctx)
	slow := &slowness{sync, ctx.Done()}
	b.node.faults.slow.Store(slow)
	b.after(b.duration, func() {
		b.node.faults.slow.CompareAndSwap(slow, nil)
		end()
	})
	return true
}

// takeDown keeps the supervisor from restarting the node for a while. It reports false if the node is already down.
func (b *injection) takeDown() bool {
	if b.node.process == nil || b.node.down {
		return false
	}
	b.node.down = true
	b.after(b.duration, func() { b.node.down = false })
	return true
}

func (b *injection) stop() bool {
	if b.dataLost || !b.takeDown() { // a shutdown that does not finish in time is a kill
		return false
	}
	b.node.process.stopping = true
	b.node.process.terminate()
	return true
}

// kill does nothing while a disk has lost data. The controller cannot tell a kill from data loss, and with
// min.insync.replicas=2 it only promises to survive one such failure (KIP-966).
func (b *injection) kill() bool {
	if b.dataLost || !b.takeDown() {
		return false
	}
	b.node.kill()
	return true
}

// loseData kills the node and replaces its disk with what is left of it. If silent is true, the other hosts learn
// nothing of that until the node is back.
func (b *injection) loseData(silent bool, left func(*vfs.Mem) *vfs.Mem) bool {
	if b.healthy() != nil || b.dataLost || !b.takeDown() {
		return false
	}
	if silent {
		b.unplug()
	}
	b.node.kill()
	b.node.Disk, b.dataLost = left(b.node.Disk), true
	return true
}

func (b *injection) powerLoss() bool {
	return b.loseData(true, func(d *vfs.Mem) *vfs.Mem { return d.CrashClone(b.rng) })
}

// blackout crashes all nodes at once, which flush.messages=1 promises to survive. They start again in any order.
func (b *injection) blackout() bool {
	if !b.plan.flush || b.dataLost {
		return false
	}
	for _, n := range b.nodes {
		one := &injection{simulation: b.simulation, node: n, duration: upTo(b.rng, time.Second)}
		one.unplug()
		n.kill()
		n.Disk = n.Disk.CrashClone(b.rng)
		if !n.down {
			n.down = true
			b.after(one.duration, func() { n.down = false })
		}
	}
	return true
}

// wipe replaces the node's disk with an empty one, unless the quorum could not survive that.
func (b *injection) wipe() bool {
	if b.healthy() != nil || len(b.node.broker().Quorum().Voters()) < 3 || time.Since(b.votersChanged) < 2*faultMax {
		return false
	}
	return b.loseData(b.rng.IntN(2) == 0, func(*vfs.Mem) *vfs.Mem {
		b.checker.forgetVotes(b.node.id)
		return vfs.NewMem()
	})
}

// changeVoters removes the node from the voters, or adds it.
func (b *injection) changeVoters() bool {
	if b.dataLost || b.node.broker() == nil || !b.node.config.Mode().Controller() {
		return false
	}
	b.votersChanged = time.Now()
	q := b.node.broker().Quorum()
	if seat, votes := q.VoterInfo(b.node.id); votes {
		return b.sendAdmin(&kmsg.RemoveRaftVoterRequest{VoterID: b.node.id, VoterDirectoryID: seat.DirectoryID})
	}
	return b.sendAdmin(&kmsg.AddRaftVoterRequest{VoterID: b.node.id, VoterDirectoryID: q.OwnVoterInfo().DirectoryID})
}

// reassign moves a partition of the main or the compacted topic to three random nodes, or cancels its reassignment.
func (b *injection) reassign() bool {
	var replicas []int32
	if b.rng.IntN(4) > 0 {
		replicas = b.drawReplicas()
	}
	p := topic.Partition{Topic: topicName, Partition: b.partition}
	if b.rng.IntN(4) == 0 && !b.plan.focused {
		p = topic.Partition{Topic: tableTopic}
	}
	if replicas != nil {
		b.targets[p]++
	}
	return b.sendAdmin(reassignRequest(p.Topic, replicas, p.Partition))
}

func (b *injection) drawReplicas() (replicas []int32) {
	for _, i := range b.rng.Perm(len(b.nodes))[:replicationFactor] {
		replicas = append(replicas, b.nodes[i].id)
	}
	return replicas
}

// deleteRecords deletes all records that may be deleted. With tiered storage it deletes a random part of them, so that
// the log start moves into a remote segment.
func (b *injection) deleteRecords() bool {
	part := 1.0
	if b.plan.tier.enabled {
		part = min(1, 1.25*b.rng.Float64())
	}
	for _, r := range replicasOf(b.nodes, b.partition) {
		if r.state.Leading {
			b.other = b.nodes[r.node-1]
		}
	}
	return b.sendAdmin(deleteRecordsRequest(b.partition, b.checker.release(b.partition, part)))
}

// sendAdmin sends an admin request to the other node, either once, or twice like a client that has missed the response.
func (b *injection) sendAdmin(req kmsg.Request) bool {
	times := 1 + b.rng.IntN(2)
	b.running.Go(func() {
		c := b.connect(b.other)
		defer c.Close()
		for range times {
			resp, err := c.Request(b.ctx, req, req.MaxVersion())
			b.logger.Info("ORDER "+kmsg.NameForKey(req.Key()), "response", resp, "err", err)
			if err == nil {
				b.checker.recordResponse(resp)
			}
		}
	})
	return true
}
