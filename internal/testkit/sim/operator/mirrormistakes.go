package operator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A mirrorMistake is an action of the operator, or an accident that needs one. The sites that it needs get no fault at the same time.
type mirrorMistake struct {
	name               string
	atSource, atTarget bool
	make               func(*mirrorRun)
}

var mirrorMistakes = []mirrorMistake{
	{"only faults", false, false, func(*mirrorRun) {}},
	{"only faults", false, false, func(*mirrorRun) {}},
	{"only faults", false, false, func(*mirrorRun) {}},
	{"unclean election", true, false, (*mirrorRun).electUnclean},
	{"restore of all disks", true, false, (*mirrorRun).restoreSource},
	{"power loss at the target", false, true, (*mirrorRun).cutTargetPower},
	{"recreated topic", true, false, (*mirrorRun).recreateTopic},
	{"deleted records", true, false, (*mirrorRun).deleteRecords},
	{"deleted records", true, false, (*mirrorRun).deleteRecords},
	{"added partition", true, false, (*mirrorRun).addPartition},
	{"long pause", false, true, (*mirrorRun).pauseTooLong},
	{"writes to the copy", false, true, (*mirrorRun).writeToCopy},
	{"drill", false, true, (*mirrorRun).drill},
	{"drill", false, true, (*mirrorRun).drill},
	{"needless commands", false, true, (*mirrorRun).repeatCommands},
	{"recreated mirror", true, true, (*mirrorRun).recreateMirror},
}

// electUnclean makes a stale replica the leader. Two nodes must keep running for the quorum, so the topic gets two replicas.
func (m *mirrorRun) electUnclean() {
	s, name := m.source, pick(m.rng, m.topics)
	if len(s.nodes) == 1 {
		m.restoreSource()
		return
	}
	order := shuffled(m.rng, s.nodes)
	stale, current := order[0], order[1]
	s.reassign(name, order[:2])
	s.setMinISR(name, 1)
	stop(stale)
	m.pass(2 * time.Second)
	kill(current)
	m.expectRollback()
	if name == tableTopic {
		m.recordLostTombstones(current, stale)
	}
	start(stale)
	s.await("starting the stale replica", time.Minute, func() error { return ready(stale) })
	s.await("electing the stale replica", time.Minute, func() error {
		s.elect(name, uncleanElection)
		_, err := s.logStart(s.ctx, topic.Partition{Topic: name})
		return err
	})
	m.record("source: unclean election", "topic", name, "leader", stale)
	m.pass(upTo(m.rng, 4*time.Second))
	start(current)
	s.settle()
	s.setMinISR(name, s.plan.minISR)
	s.reassign(name, order)
}

// recordLostTombstones records the keys whose tombstones an unclean election removes. The former leader may have compacted such a
// key away already, so the replicas of the source itself disagree about it.
func (m *mirrorRun) recordLostTombstones(current, stale *node) {
	logs := m.source.scanLogs(tablePartition)
	kept := cmp.Or(logs[stale.host], new(logView))
	for _, e := range cmp.Or(logs[current.host], new(logView)).entries {
		if e.kind == plainEntry && e.value == "" && e.offset >= kept.end {
			m.disputedKeys = append(m.disputedKeys, e.key)
		}
	}
}

func (s *site) setMinISR(name string, n int) {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new(fmt.Sprint(n))}},
	}}}
	adminRequest(s, req, 1, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
}

// restoreSource takes all disks back to snapshots, so that the source uses the same leader epochs and offsets again. It often
// overtakes the copy before the mirror reaches it.
func (m *mirrorRun) restoreSource() {
	s := m.source
	snapshots := map[*node]*vfs.Mem{}
	for _, n := range s.nodes {
		snapshots[n] = copyOf(n.disk())
	}
	m.pass(time.Second + upTo(m.rng, 3*time.Second))
	m.recordSourceEpochs()
	kill(s.nodes...)
	m.expectRollback()
	heal := m.cutLinks(s.nodes, m.target.nodes)
	m.record("source: restore all disks")
	for n, disk := range snapshots {
		n.attach(disk)
	}
	start(s.nodes...)
	s.settle()
	m.pass(pick(m.rng, []time.Duration{0, 3 * time.Second, 6 * time.Second}))
	heal()
}

func (m *mirrorRun) createTopic(s *site, name string) {
	configs := []kmsg.CreateTopicsRequestTopicConfig{{Name: "segment.ms", Value: new("10000")}}
	if name == tableTopic {
		configs = []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "delete.retention.ms", Value: new(fmt.Sprint(m.tombstonesKept.Milliseconds()))},
			{Name: "segment.ms", Value: new("2000")}, {Name: "min.cleanable.dirty.ratio", Value: new("0.001")},
		}
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: m.partitionCount(name), ReplicationFactor: -1, Configs: configs,
	}}}
	adminRequest(s, req, 5, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode }, kerr.TopicAlreadyExists)
	time.Sleep(100 * time.Millisecond) // until the brokers have it
}

func (m *mirrorRun) deleteTopic(s *site, name string) {
	m.record(m.role(s)+": delete a topic", "topic", name)
	req := &kmsg.DeleteTopicsRequest{TimeoutMillis: int32(requestTimeout.Milliseconds()), TopicNames: []string{name}}
	adminRequest(s, req, 5, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode }, kerr.UnknownTopicOrPartition)
	time.Sleep(100 * time.Millisecond) // until the brokers have stopped serving it
}

// recreateTopic deletes a topic at the source, and creates it again at once or after the mirror has noticed the deletion.
func (m *mirrorRun) recreateTopic() {
	name := pick(m.rng, m.topics)
	m.recordHistories(m.source)
	m.recreated = append(m.recreated, name)
	began := time.Now()
	m.deleteTopic(m.source, name)
	m.dropped = append(m.dropped, droppedTopic{name, began, time.Now()})
	m.load.forget()
	m.pass(pick(m.rng, []time.Duration{0, 6 * time.Second}))
	m.createTopic(m.source, name)
	m.load.forget()
}

// deleteRecords raises a log start offset, often to the end.
func (m *mirrorRun) deleteRecords() {
	p := pick(m.rng, slices.DeleteFunc(m.partitions(), func(p topic.Partition) bool { return p == tablePartition }))
	m.pass(upTo(m.rng, 3*time.Second))
	v := m.readSource()[p]
	before := max(v.end-pick(m.rng, []int64{0, 1, 3, 10}), v.start)
	m.record("source: delete records", "partition", p, "before", before)
	m.recordHistory(m.source, p)
	m.deleted[p] = append(m.deleted[p], deletion{before, time.Now().UnixMilli()})
	adminRequest(m.source, deleteRecordsRequest(p, before), 2, deleteRecordsCode)
}

func deleteRecordsRequest(p topic.Partition, before int64) kmsg.Request {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.Partition, Offset: before}},
	}}}
}

func deleteRecordsCode(r *kmsg.DeleteRecordsResponse) int16 {
	return r.Topics[0].Partitions[0].ErrorCode
}

func (m *mirrorRun) addPartition() {
	m.plainPartitions.Store(min(m.plainPartitions.Load()+1, plainPartitionsMax))
	m.growPlainTopic(m.source)
}

func (m *mirrorRun) growPlainTopic(s *site) {
	adminRequest(s, growRequest(m.plainPartitions.Load()), 3, growCode, kerr.InvalidPartitions)
}

func growRequest(count int32) kmsg.Request {
	return &kmsg.CreatePartitionsRequest{TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: plainTopic, Count: count}}}
}

func growCode(r *kmsg.CreatePartitionsResponse) int16 { return r.Topics[0].ErrorCode }

// pauseTooLong often outlasts the tombstones of the source.
func (m *mirrorRun) pauseTooLong() {
	m.insist(mirroring.Pause)
	m.pass(pick(m.rng, []time.Duration{3 * time.Second, 14 * time.Second, zeroLagMax + 4*time.Second}))
	m.insist(mirroring.Resume)
}

// writeToCopy sends the requests that a copy must reject.
func (m *mirrorRun) writeToCopy() {
	s := m.target
	for _, p := range m.partitions() {
		w := m.newWrite(s, p)
		if s.operator.write(s.ctx, &w, nil, nil) == nil {
			m.violate("the copy of %v has accepted a record", p)
		}
		_, err := call(s.ctx, s.operator, p.String(), deleteRecordsRequest(p, -1), 2, deleteRecordsCode)
		if err == nil {
			m.violate("the copy of %v has accepted DeleteRecords", p)
		}
	}
	_, err := call(s.ctx, s.operator, "", growRequest(plainPartitionsMax+1), 3, growCode)
	if err == nil {
		m.violate("the copy of %s has accepted a new partition", plainTopic)
	}
}

// repeatCommands runs commands that are needless or have been run before, and interrupts some.
func (m *mirrorRun) repeatCommands() {
	for range 4 {
		r := mirroring.Request{Action: pick(m.rng, []mirroring.Action{mirroring.Create, mirroring.Alter, mirroring.Resume, mirroring.Recover, mirroring.Verify, mirroring.Delete})}
		if r.Action == mirroring.Create || r.Action == mirroring.Alter {
			r.Definition = m.definition(false)
			r.Definition.BytesPerSecond = pick(m.rng, []int64{0, 1 << 20})
		}
		timeout := pick(m.rng, []time.Duration{10 * time.Millisecond, 3 * time.Second})
		var timer *time.Timer
		resp, err := m.commandWith(r, func(interrupt func()) { timer = time.AfterFunc(timeout, interrupt) })
		if timer != nil {
			timer.Stop()
		}
		if err == nil && r.Action == mirroring.Delete {
			m.violate("a mirror with read-only topics was deleted without --delete-topics")
		}
		for _, c := range resp.Comparisons {
			p := topic.Partition{Topic: c.Topic, Partition: c.Partition}
			if c.Difference != "" && !m.wentBack {
				m.checkCause(p, c.Difference)
			}
		}
	}
}

// recreateMirror deletes the mirror with its topics, and copies them again.
func (m *mirrorRun) recreateMirror() {
	r := mirroring.Request{Action: mirroring.Delete, DeleteTopics: true}
	resp, err := m.riskyCommand(r, 0)
	m.target.await("deleting the mirror", time.Minute, func() error {
		if err != nil && !resp.NotFound {
			resp, err = m.command(r)
		}
		if resp.NotFound {
			return nil
		}
		return err
	})
	m.forgetCopies(m.topics...)
	m.healSites()
	m.createMirror(false)
}
