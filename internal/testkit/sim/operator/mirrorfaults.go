package operator

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

// episode combines up to one mistake with faults of the link and of the other site, and audits the copy afterwards.
func (m *mirrorRun) episode() {
	mistake := pick(m.rng, mirrorMistakes)
	end := m.beginFaults(mistake.atSource, mistake.atTarget)
	m.target.wait(2 * time.Second)
	m.record("episode: " + mistake.name)
	mistake.make(m)
	m.pass(pick(m.rng, []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 4 * time.Second, 8 * time.Second, zeroLagMax + 4*time.Second}))
	end()
	m.auditCopy()
}

// beginFaults injects up to one fault into the link, and into each site that is not spared. One fault cannot make a cluster of
// three nodes lose a committed record. end returns when both sites are in sync again.
func (m *mirrorRun) beginFaults(spareSource, spareTarget bool) (end func()) {
	var ends []func()
	begin := []func(){func() {
		m.healSites = sync.OnceFunc(pick(m.rng, []func() func(){m.cutSites, m.cutSites, m.slowSites, m.cutTwoNodes})())
		ends = append(ends, m.healSites)
	}}
	for _, s := range []*site{m.source, m.target} {
		if s == m.source && !spareSource || s == m.target && !spareTarget {
			begin = append(begin, func() { ends = append(ends, m.disturb(s)) })
		}
	}
	m.healSites = func() {}
	m.recordSourceEpochs()
	for _, b := range shuffled(m.rng, begin) {
		if oneIn(m.rng, 2) {
			b()
			m.target.wait(time.Second)
		}
	}
	return func() {
		for _, end := range shuffled(m.rng, ends) {
			end()
			m.target.wait(2 * time.Second)
		}
		ends = nil
		m.source.settle()
		m.target.settle()
	}
}

// disturb injects one fault into a site.
func (m *mirrorRun) disturb(s *site) (end func()) {
	faults := []func(*site) func(){m.killNode, m.stopNode, m.cutPower, m.cutPower, m.fillDisk}
	if len(s.nodes) > 1 {
		faults = append(faults, m.emptyDisk, m.isolateNode, m.isolateNode, m.slowNodes, m.moveReplicas, m.moveReplicas)
	}
	return pick(m.rng, faults)(s)
}

// victim picks a node for a fault, and counts the fault.
func (m *mirrorRun) victim(s *site, fault string) *node {
	n := pick(m.rng, s.nodes)
	m.record(m.role(s)+": "+fault, "at", n)
	return n
}

func (m *mirrorRun) killNode(s *site) (end func()) {
	n := m.victim(s, "kill a node")
	kill(n)
	return func() { start(n) }
}

func (m *mirrorRun) stopNode(s *site) (end func()) {
	n := m.victim(s, "stop a node")
	stop(n)
	return func() { start(n) }
}

// losesWithPower reports whether a power loss can corrupt committed records that no other replica has.
func (s *site) losesWithPower() bool { return len(s.nodes) == 1 && !s.plan.durable }

// cutPower makes a node lose unsynced data. It only kills one that would lose committed records.
func (m *mirrorRun) cutPower(s *site) (end func()) {
	if s.losesWithPower() {
		return m.killNode(s)
	}
	n := m.victim(s, "power loss")
	kill(n)
	m.dropUnsynced(n)
	return func() { start(n) }
}

func (m *mirrorRun) dropUnsynced(n *node) {
	n.attach(n.disk().CrashClone(pick(m.rng, []*rand.Rand{nil, m.source.fork()})))
}

// cutTargetPower is like cutPower, but lets a single node lose records, which it must copy again.
func (m *mirrorRun) cutTargetPower() {
	if !m.target.losesWithPower() {
		m.cutPower(m.target)()
		return
	}
	n := m.victim(m.target, "power loss of the only replicas")
	kill(n)
	m.forgetLost(n, func() { m.dropUnsynced(n) })
	m.corrupt = true
	start(n)
}

// forgetLost expects no entry any more from the first one on that a crash removes from the only node of the target.
func (m *mirrorRun) forgetLost(n *node, crash func()) {
	before := map[topic.Partition]*logView{}
	for p := range m.copies {
		before[p] = cmp.Or(m.target.scanLogs(p)[n.host], new(logView))
	}
	crash()
	for p, c := range m.copies {
		after := cmp.Or(m.target.scanLogs(p)[n.host], new(logView))
		i := slices.IndexFunc(before[p].entries, func(e entry) bool { return !after.has(e) })
		maps.DeleteFunc(c.served, func(e entry, _ bool) bool { return i >= 0 && e.offset >= before[p].entries[i].offset })
		c.next = -1
	}
}

// expectRollback must be called when the source is about to lose committed records.
func (m *mirrorRun) expectRollback() {
	m.recordHistories(m.source)
	m.load.forget()
	m.wentBack = true
}

func (m *mirrorRun) emptyDisk(s *site) (end func()) {
	n := m.victim(s, "emptied disk")
	kill(n)
	n.attach(vfs.NewMem())
	s.emptied = true
	return func() { start(n) }
}

// fillDisk leaves room only for the metadata log.
func (m *mirrorRun) fillDisk(s *site) (end func()) {
	n := m.victim(s, "full disk")
	n.disk().SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && !strings.Contains(op.Name, metadataLog) && (path.Ext(op.Name) == ".log" || strings.Contains(op.Name, "-probe")) {
			return syscall.ENOSPC
		}
		return nil
	})
	return func() { n.disk().SetHook(nil) }
}

// isolateNode cuts a node off from its cluster. Clients and the other site still reach it.
func (m *mirrorRun) isolateNode(s *site) (end func()) {
	n := m.victim(s, "isolate a node")
	return m.cutLinks([]*node{n}, without(s.nodes, n))
}

func (m *mirrorRun) slowNodes(s *site) (end func()) {
	n := m.victim(s, "slow links")
	m.delayLinks([]*node{n}, without(s.nodes, n), 400*time.Millisecond)
	return func() { m.delayLinks([]*node{n}, without(s.nodes, n), linkDelay) }
}

// moveReplicas removes a node from all partitions of a topic, and later adds it again as their leader.
func (m *mirrorRun) moveReplicas(s *site) (end func()) {
	n, name := m.victim(s, "reassignment"), pick(m.rng, m.topics)
	s.reassign(name, without(s.nodes, n))
	return func() {
		s.reassign(name, append([]*node{n}, without(s.nodes, n)...))
		s.settle()
		s.elect(name, preferredElection)
	}
}

func (s *site) reassign(name string, replicas []*node) {
	var ids []int32
	for _, n := range replicas {
		ids = append(ids, n.id)
	}
	for _, p := range s.describeTopic(name).Partitions {
		req := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: p.Partition, Replicas: ids}},
		}}}
		adminRequest(s, req, 0, func(r *kmsg.AlterPartitionAssignmentsResponse) int16 {
			if r.ErrorCode != 0 {
				return r.ErrorCode
			}
			return r.Topics[0].Partitions[0].ErrorCode
		})
	}
	time.Sleep(100 * time.Millisecond) // until the brokers have the new assignment
}

// The types of ElectLeaders.
const (
	preferredElection = 0
	uncleanElection   = 1
)

// elect holds an election for partition 0 of a topic, if one is needed.
func (s *site) elect(name string, kind int8) {
	req := &kmsg.ElectLeadersRequest{
		ElectionType: kind, TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0}}},
	}
	adminRequest(s, req, 2, func(r *kmsg.ElectLeadersResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	}, kerr.ElectionNotNeeded, kerr.UnknownTopicOrPartition)
}

func (m *mirrorRun) cutSites() (end func()) {
	m.record("cut the link between the sites")
	heal := m.cutLinks(m.source.nodes, m.target.nodes)
	m.unreachableSince = time.Now()
	return func() {
		m.unreachableSince = time.Time{}
		heal()
	}
}

func (m *mirrorRun) cutTwoNodes() (end func()) {
	a, b := pick(m.rng, m.source.nodes), pick(m.rng, m.target.nodes)
	m.record("cut the link between two nodes of the sites", "from", a, "to", b)
	return m.cutLinks([]*node{a}, []*node{b})
}

func (m *mirrorRun) slowSites() (end func()) {
	m.record("slow the link between the sites")
	m.delayLinks(m.source.nodes, m.target.nodes, pick(m.rng, []time.Duration{200 * time.Millisecond, 2 * time.Second}))
	return func() { m.delayLinks(m.source.nodes, m.target.nodes, siteDelay) }
}

// cutLinks drops or rejects all traffic between two sets of nodes.
func (m *mirrorRun) cutLinks(these, those []*node) (heal func()) {
	action := pick(m.rng, actions)
	var rules []func()
	for a, b := range pairs(these, those) {
		for _, port := range []uint16{clientPort, controllerPort} {
			rules = append(rules, m.source.network.BlockPort(a, b, port, action))
		}
	}
	return func() {
		m.source.logger.Info("OPERATOR heals links", "from", fmt.Sprint(these), "to", fmt.Sprint(those), "rejected", action == memnet.Reject)
		for _, unblock := range rules {
			unblock()
		}
	}
}

func (m *mirrorRun) delayLinks(these, those []*node, most time.Duration) {
	for a, b := range pairs(these, those) {
		rng := m.source.fork()
		m.source.network.Link(a, b).SetDelay(func() time.Duration { return upTo(rng, most) })
	}
}

// pairs yields the hosts at the ends of each link between two sets of nodes, in both directions.
func pairs(these, those []*node) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, a := range these {
			if slices.ContainsFunc(those, func(b *node) bool { return !yield(a.host, b.host) || !yield(b.host, a.host) }) {
				return
			}
		}
	}
}
