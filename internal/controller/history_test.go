package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A fleetModel models the logs of a fleet as record counts: the committed records of each partition, and the records of
// each replica. It replicates and commits as brokers do, and has no election logic.
type fleetModel struct {
	name string // of the history
	logs map[topic.Partition]*modelLog
}

type modelLog struct {
	committed int
	has       map[int32]int // records by broker
}

func (m *fleetModel) log(p topic.Partition) *modelLog {
	if m.logs[p] == nil {
		m.logs[p] = &modelLog{has: map[int32]int{}}
	}
	return m.logs[p]
}

// follow checks a metadata change against the logs. A new leader must have all committed records. After an unclean
// election, the records that it lacks are lost.
func (m *fleetModel) follow(t *testing.T, before, after *metadata.Image) {
	t.Helper()
	for _, name := range after.TopicNames() {
		for n, p := range after.Topic(name).Partitions {
			at := topic.Partition{Topic: name, Partition: int32(n)}
			old := before.Partition(at)
			if old == nil || old.PartitionEpoch == p.PartitionEpoch {
				continue
			}
			l := m.log(at)
			if p.Leader != metadata.NoLeader && p.Leader != old.Leader {
				switch has := l.has[p.Leader]; {
				case p.RecoveryState == metadata.Recovering && len(p.ISR) == 1:
					l.committed = min(l.committed, has)
				case has < l.committed:
					t.Fatalf("%s: %s is led by %d with %d of %d committed records; before %+v, after %+v", m.name, at, p.Leader, has, l.committed, old, p)
				}
			}
			for _, id := range slices.Concat(p.ISR, p.ELR) {
				if slices.Contains(p.ISR, id) && slices.Contains(p.ELR, id) || !slices.Contains(p.Replicas, id) {
					t.Fatalf("%s: %s: in sync %v, eligible %v, replicas %v", m.name, at, p.ISR, p.ELR, p.Replicas)
				}
			}
			if len(p.ELR) > 0 && after.Feature(metadata.ELRVersion) == 0 {
				t.Fatalf("%s: %s: the ELR is %v without the feature", m.name, at, p.ELR)
			}
			if len(p.LastKnownELR) > 0 && p.Leader != metadata.NoLeader {
				t.Fatalf("%s: %s: %d leads, and %v led last", m.name, at, p.Leader, p.LastKnownELR)
			}
		}
	}
}

// write makes every leader append a record. The ISR gets it, and it is committed if the ISR is large enough.
func (m *fleetModel) write(img *metadata.Image) {
	rules := topicRules(img)
	for _, name := range img.TopicNames() {
		for n, p := range img.Topic(name).Partitions {
			if p.Leader == metadata.NoLeader {
				continue
			}
			l := m.log(topic.Partition{Topic: name, Partition: int32(n)})
			has := l.has[p.Leader] + 1
			for _, id := range p.ISR {
				l.has[id] = has
			}
			if len(p.ISR) >= min(rules(name).MinISR, len(p.Replicas)) {
				l.committed = has
			}
		}
	}
}

// catchUp copies the leader's records to a replica.
func (m *fleetModel) catchUp(at topic.Partition, p *metadata.Partition, id int32) {
	l := m.log(at)
	l.has[id] = l.has[p.Leader]
}

// loseEnd drops the last records of all logs of a broker, as a power loss does.
func (m *fleetModel) loseEnd(id int32, n int) {
	for _, l := range m.logs {
		l.has[id] = max(l.has[id]-n, 0)
	}
}

// A fleetHistory applies random events to a fleet.
type fleetHistory struct {
	*fleet
	random   *rand.Rand
	elr      bool
	unclean  bool
	restarts map[int32]int
}

func newFleetHistory(t *testing.T, number uint64) *fleetHistory {
	random := rand.New(rand.NewPCG(number, 9))
	h := &fleetHistory{fleet: newFleet(t), random: random, elr: random.IntN(3) > 0, unclean: random.IntN(3) == 0, restarts: map[int32]int{}}
	h.model = &fleetModel{name: fmt.Sprintf("history %d, elr %t, unclean %t", number, h.elr, h.unclean), logs: map[topic.Partition]*modelLog{}}
	features := []metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.LevelCurrent}}
	if h.elr {
		features = append(features, &metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1})
	}
	h.apply(features, nil)
	h.startBrokers(1, 2, 3, 4)
	h.create("a", 3, 3)
	h.create("b", 2, 1)
	h.create("c", 3, 2)
	h.create("d", 2, 4)
	for _, name := range h.img.TopicNames() {
		h.configure(name, "min.insync.replicas", strconv.Itoa(1+random.IntN(3)))
	}
	return h
}

func (h *fleetHistory) configure(name, key, value string) {
	h.t.Helper()
	g := h.newContext()
	a := AlterConfig{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}, Changes: []ConfigChange{{key, ConfigSet, &value}}}
	records, results, err := alterConfigs(h.img, []AlterConfig{a}, g)
	if err := h.apply(records, err); err != nil || results[0] != nil {
		h.t.Fatal(err, results)
	}
}

// restart registers a new incarnation of a broker. Its logs may lose records after an unclean shutdown, but only with
// ELR enabled, because nothing else protects against that (KIP-966).
func (h *fleetHistory) restart(id int32) {
	h.restarts[id]++
	r := fleetRegistration(id, 2+h.restarts[id])
	if b := h.img.Broker(id); b != nil && h.random.IntN(2) == 0 {
		r.PreviousEpoch = b.Epoch
	} else if h.elr {
		h.model.loseEnd(id, h.random.IntN(3))
	}
	h.register(r)
}

func (h *fleetHistory) partition() (at topic.Partition, p *metadata.Partition) {
	names := h.img.TopicNames()
	at.Topic = names[h.random.IntN(len(names))]
	list := h.img.Topic(at.Topic).Partitions
	at.Partition = int32(h.random.IntN(len(list)))
	return at, list[at.Partition]
}

// alterSome makes a leader add followers to the ISR or remove them.
func (h *fleetHistory) alterSome() {
	at, p := h.partition()
	if p.Leader == metadata.NoLeader {
		return
	}
	isr := []int32{p.Leader}
	for _, id := range p.Replicas {
		if id == p.Leader || h.random.IntN(3) == 0 || !h.img.Broker(id).Active() {
			continue
		}
		isr = append(isr, id)
		if !slices.Contains(p.ISR, id) {
			h.model.catchUp(at, p, id)
		}
	}
	h.alter(at.Topic, int(at.Partition), isr, func(*ISRChange) {})
}

// elect runs elections, either as requested by a client or as a periodic task.
func (h *fleetHistory) elect() {
	rules := testRules()
	switch kind := h.random.IntN(4); kind {
	case 0:
		h.apply(balanceLeaders(h.img, &rules), nil)
	case 1:
		h.apply(electUncleanly(h.img, &rules), nil)
	case 2:
		if !h.unclean {
			return
		}
		fallthrough
	default:
		at, _ := h.partition()
		records, _, err := electLeaders(h.img, ElectionType(kind&1^1), []topic.Partition{at}, &rules, noBestLog)
		h.apply(records, err)
	}
}

// reassign begins, changes or cancels a reassignment.
func (h *fleetHistory) reassign() {
	at, _ := h.partition()
	a := Reassignment{Partition: at}
	if h.random.IntN(4) > 0 {
		for _, n := range h.random.Perm(4)[:1+h.random.IntN(4)] {
			a.Replicas = append(a.Replicas, int32(n+1))
		}
	}
	rules := testRules()
	records, _, err := alterReassignments(h.img, []Reassignment{a}, true, &rules)
	if err := h.apply(records, err); err != nil {
		h.t.Fatal(err)
	}
	if again, _, _ := alterReassignments(h.img, []Reassignment{a}, true, &rules); len(again) > 0 {
		h.t.Fatalf("%s: repeating %+v changes %+v by %+v", h.model.name, a, h.img.Partition(at), again[0])
	}
}

func (h *fleetHistory) step() {
	id := int32(h.random.IntN(4) + 1)
	switch h.random.IntN(19) {
	case 0, 1, 2:
		h.beat(id, serving)
	case 3:
		h.beat(id, func(b *Heartbeat) { b.WantShutdown = true })
	case 4:
		h.beat(id, func(b *Heartbeat) { b.WantFence = true })
	case 5, 6:
		h.restart(id)
	case 7:
		h.now = h.now.Add(time.Duration(h.random.IntN(8000)) * time.Millisecond)
		h.fenceExpired()
	case 8:
		h.epoch++
		h.now = h.now.Add(time.Duration(h.random.IntN(20000)) * time.Millisecond)
	case 9:
		at, _ := h.partition()
		h.configure(at.Topic, "min.insync.replicas", strconv.Itoa(1+h.random.IntN(3)))
	case 10:
		if h.unclean {
			at, _ := h.partition()
			h.configure(at.Topic, "unclean.leader.election.enable", strconv.FormatBool(h.random.IntN(2) == 0))
		}
	case 11:
		h.elect()
	case 12:
		h.reassign()
	default:
		h.alterSome()
	}
	h.model.write(h.img)
}

// For any sequence of broker and leader actions, leaders have all committed records, epochs only grow, and the ELR is
// correct (fleetModel.follow, fleet.checkPartition). Once all brokers are unfenced again, every partition has a leader.
func TestRandomFleetHistories(t *testing.T) {
	for number := range testsize.Of[uint64](200, 600) {
		h := newFleetHistory(t, number)
		for range 80 {
			h.step()
		}
		h.recoverAll()
		if t.Failed() {
			t.Fatal(h.model.name)
		}
	}
}

// recoverAll unfences all brokers and checks that every partition has a leader.
func (h *fleetHistory) recoverAll() {
	h.t.Helper()
	for id := int32(1); id <= 4; id++ {
		h.restarts[id]++
		r := fleetRegistration(id, 2+h.restarts[id])
		r.PreviousEpoch = h.img.Broker(id).Epoch
		if _, err := h.register(r); err != nil {
			h.t.Fatal(err)
		}
		if a, err := h.beat(id, serving); err != nil || a.Fenced {
			h.t.Fatalf("%s: broker %d: %+v, %v", h.model.name, id, a, err)
		}
	}
	rules := testRules()
	h.apply(electUncleanly(h.img, &rules), nil)
	for t := range h.img.Topics() {
		for n, p := range t.Partitions {
			if p.Leader == metadata.NoLeader {
				h.t.Fatalf("%s: %s-%d has no leader: %+v", h.model.name, t.Name, n, p)
			}
		}
	}
}
