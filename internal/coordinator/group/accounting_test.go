package group

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// checkFootprints compares what the shard has counted with a count from scratch.
func (h *harness) checkFootprints(t testingT) {
	t.Helper()
	var total, overdraft int64
	for id, g := range h.shard.groups {
		want := g.recountedBytes() + g.offsets.bytes()
		for _, x := range h.shard.transactions {
			if x[id] != nil {
				want += transactionBytes + x[id].bytes()
			}
		}
		if g.footprint.bytes != want {
			t.Errorf("group %q: counted %d bytes, but it has %d", id, g.footprint.bytes, want)
		}
		total, overdraft = total+want, overdraft+g.footprint.overdraft
	}
	if h.shard.isLoaded && len(h.held) == 0 && (h.shard.bytes != total || h.shard.overdraft != overdraft) {
		t.Errorf("the shard has counted %d bytes and an overdraft of %d, want %d and %d", h.shard.bytes, h.shard.overdraft, total, overdraft)
	}
}

// A memoryTest is a shard with an account. Its methods send requests with fresh strings, as the network does.
type memoryTest struct {
	*harness
	t       *testing.T
	ledger  *statebudget.Ledger
	account *statebudget.Account
}

func newMemoryTest(t *testing.T, heap int64) *memoryTest {
	m := &memoryTest{harness: newHarness(), t: t, ledger: statebudget.New(heap)}
	m.account = m.ledger.Account(statebudget.Groups)
	m.cfg.InitialRebalanceDelay = 0
	m.configure = func(o *Options) {
		o.Memory, o.Now = m.account, func() time.Time { return m.now }
		o.KeepsUnread = func() bool { return true }
	}
	m.grow("t", 100)
	m.reload()
	return m
}

func (m *memoryTest) reload() {
	m.shard.Stop(coordinator.ErrNotCoordinator)
	if used := m.account.Used(); used != 0 {
		m.t.Fatalf("a stopped shard has left %d bytes in the account", used)
	}
	m.restart()
}

// commitAs commits the first partitions of t, in a transaction if producerID is not 0. It returns the first error.
func (m *memoryTest) commitAs(producerID int64, group string, partitions int, metadata string) (err error) {
	r := &CommitRequest{Group: group, Generation: -1, RetentionMs: -1, By: statebudget.Creator{Principal: "User:app", ClientID: "flood"}}
	if g := m.shard.groups[group]; g != nil && len(g.members) > 0 {
		r.MemberID, r.Generation = g.members[0].id, g.generation
	}
	if producerID != 0 {
		r.Transaction = &coordinator.InTransaction{Producer: record.Producer{ID: producerID}}
	}
	for p := range int32(partitions) {
		r.Offsets = append(r.Offsets, CommitOffset{Topic: "t", TopicID: idOf("t"), Partition: p, Offset: m.now.Unix(), Metadata: strings.Clone(metadata)})
	}
	m.step(func(step *coordinator.Step) {
		m.shard.Commit(step, r, func(errs []error, e error) { err = cmp.Or(append(errs, e)...) })
	})
	return err
}

func (m *memoryTest) store(group string, partitions int) error {
	return m.commitAs(0, group, partitions, "")
}

// joinAs sends a first JoinGroup, and returns its error if there is an immediate response.
func (m *memoryTest) joinAs(group string, metadataBytes int, needsID bool) (err error) {
	r := &JoinRequest{
		Group: group, ClientID: strings.Clone("consumer-1"), ClientHost: strings.Clone("/10.0.0.1"), SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
		ProtocolType: consumerType, Protocols: []Protocol{{Name: strings.Clone("range"), Metadata: append(subscriptionTo("t"), make([]byte, metadataBytes)...)}}, NeedKnownID: needsID,
	}
	m.step(func(step *coordinator.Step) { m.shard.Join(step, r, func(resp *JoinResponse) { err = resp.Err }) })
	return err
}

// runClassic makes a group Stable with one member.
func (m *memoryTest) runClassic(group string, assignmentBytes int) (err error) {
	if err := m.joinAs(group, 0, false); err != nil {
		return err
	}
	m.advance(0)
	g := m.shard.groups[group]
	r := &SyncRequest{Group: group, MemberID: g.leader, Generation: g.generation, Assignments: map[string][]byte{g.leader: make([]byte, assignmentBytes)}}
	m.step(func(step *coordinator.Step) { m.shard.Sync(step, r, func(resp *SyncResponse) { err = resp.Err }) })
	return err
}

func (m *memoryTest) leaveClassic(group string) {
	m.step(func(step *coordinator.Step) {
		m.shard.Leave(step, group, []LeavingMember{{MemberID: m.shard.groups[group].leader}}, func([]error, error) {})
	})
}

func (m *memoryTest) joinConsumer(group, member string, topics ...string) (err error) {
	r := &HeartbeatRequest{Group: group, MemberID: member, Topics: topics, RebalanceTimeout: new(time.Minute), Owned: consumer.Assignment{}}
	m.step(func(step *coordinator.Step) {
		m.shard.ConsumerHeartbeat(step, r, func(resp HeartbeatResponse) { err = resp.Err })
	})
	return err
}

func (m *memoryTest) joinShare(group, member string) (err error) {
	r := &ShareHeartbeatRequest{Group: group, MemberID: member, Topics: []string{"t"}}
	m.step(func(step *coordinator.Step) {
		m.shard.shareHeartbeat(step, r, false, func(resp shareReply) { err = resp.Err })
	})
	m.tasks = nil // there is no share coordinator
	return err
}

func (m *memoryTest) joinStreams(group, member string, subtopologies int) (err error) {
	list := []streams.Subtopology{{ID: "0", Sources: []string{"t"}}}
	for i := 1; i < subtopologies; i++ {
		list = append(list, streams.Subtopology{ID: fmt.Sprint(i), Sources: []string{fmt.Sprint("input-topic-", i)}, Changelogs: []streams.InternalTopic{{
			Name: fmt.Sprint(group, "-store-changelog-", i), Configs: []streams.KeyValue{{Key: strings.Clone("cleanup.policy"), Value: strings.Clone("compact")}},
		}}})
	}
	r := &StreamsRequest{Group: group,
		MemberID: member, RebalanceTimeout: new(time.Minute), Topology: streams.NewTopology(0, list), Owned: streams.Tasks{}, ProcessID: &member}
	m.step(func(step *coordinator.Step) {
		m.shard.StreamsHeartbeat(step, r, func(resp StreamsResponse) { err = resp.Err })
	})
	return err
}

func (m *memoryTest) delete(groups ...string) {
	m.t.Helper()
	m.step(func(step *coordinator.Step) {
		m.shard.Delete(step, groups, func(errs []error) { m.must(cmp.Or(errs...)) })
	})
}

func (m *memoryTest) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func longName(i int) string { return fmt.Sprintf("cache-%036d", i) }

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// dropShard returns the heap that the shard took, and what it had counted.
func (m *memoryTest) dropShard() (heap, counted int64) {
	m.checkFootprints(m.t)
	m.out.Reset()
	m.tasks, m.held = nil, nil
	counted, with := m.account.Used(), liveHeap()
	m.shard.Stop(coordinator.ErrNotCoordinator)
	m.shard = nil
	heap = with - liveHeap()
	runtime.KeepAlive(m)
	return heap, counted
}

// The test must not be parallel, because it measures the heap of the process.
func TestEstimateMatchesHeap(t *testing.T) {
	f := func(name string, n int, create func(m *memoryTest, id string) error) {
		t.Run(name, func(t *testing.T) {
			m := newMemoryTest(t, 0)
			for i := range n {
				m.must(create(m, longName(i)))
			}
			for _, phase := range []string{"running", "loaded"} {
				heap, counted := m.dropShard()
				t.Logf("%s: each takes %d bytes, estimated %d", phase, heap/int64(n), counted/int64(n))
				const slack = 64 << 10
				if heap > counted+counted/5+slack || counted > heap+heap/3+slack {
					t.Errorf("%s: estimated %d bytes, but the heap has %d", phase, counted, heap)
				}
				m.restart()
			}
		})
	}
	f("1 offset", 2000, func(m *memoryTest, id string) error { return m.store(id, 1) })
	f("12 offsets", 1000, func(m *memoryTest, id string) error { return m.store(id, 12) })
	f("100 offsets", 200, func(m *memoryTest, id string) error { return m.store(id, 100) })
	f("large metadata", 500, func(m *memoryTest, id string) error { return m.commitAs(0, id, 2, strings.Repeat("m", 3000)) })
	producerID := int64(0)
	f("transactions", 1000, func(m *memoryTest, id string) error { producerID++; return m.commitAs(producerID, id, 1, "") })
	f("classic", 1000, func(m *memoryTest, id string) error { return m.runClassic(id, 100) })
	f("classic members", 1000, func(m *memoryTest, _ string) error { return m.joinAs("g", 500, false) })
	f("pending members", 5000, func(m *memoryTest, _ string) error { _ = m.joinAs("g", 0, true); return nil })
	f("consumer", 200, func(m *memoryTest, id string) error { return m.joinConsumer(id, longName(0), "t") })
	f("consumer without partitions", 1000, func(m *memoryTest, id string) error { return m.joinConsumer(id, longName(0), "other") })
	f("consumer members", 2000, func(m *memoryTest, id string) error { return m.joinConsumer("g", id, "a"+id, "b"+id) })
	f("share", 1000, func(m *memoryTest, id string) error { return m.joinShare(id, longName(0)) })
	f("streams", 500, func(m *memoryTest, id string) error { return m.joinStreams(id, longName(0), 1) })
	f("streams with tasks", 100, func(m *memoryTest, id string) error {
		m.shard.o.Streams.Settings = func(string) streams.Settings { return streams.Settings{SessionTimeout: time.Hour} }
		return m.joinStreams(id, longName(0), 1)
	})
	f("large topologies", 100, func(m *memoryTest, id string) error { return m.joinStreams(id, longName(0), 50) })
	f("streams members", 2000, func(m *memoryTest, id string) error { return m.joinStreams("g", id, 1) })
}

// Go's maps keep the room of deleted entries, which the account does not count.
func TestRemovedStateLeavesNoMemory(t *testing.T) {
	f := func(name string, run func(m *memoryTest)) {
		t.Run(name, func(t *testing.T) {
			m := newMemoryTest(t, 0)
			run(m)
			for _, phase := range []string{"running", "loaded from the log that is not compacted"} {
				if heap, counted := m.dropShard(); heap > 64<<10 || counted > 16<<10 {
					t.Errorf("%s: the shard takes %d bytes, and has counted %d", phase, heap, counted)
				}
				m.restart()
			}
		})
	}
	f("groups", func(m *memoryTest) {
		var ids []string
		for i := range 5000 {
			ids = append(ids, longName(i))
			m.must(m.store(ids[i], 2))
		}
		m.delete(ids[1:]...)
	})
	f("members", func(m *memoryTest) {
		for i := range 3000 {
			m.must(m.joinConsumer("consumer", longName(i), longName(i)))
			_ = m.joinAs("classic", 0, true)
		}
		m.advance(2 * time.Minute)
	})
}

func TestTombstonesOfManyGroupsAreWrittenInTurns(t *testing.T) {
	m := newMemoryTest(t, 0)
	var ids []string
	for i := range 300 {
		ids = append(ids, longName(i))
		m.must(m.store(ids[i], 100))
	}
	m.step(func(step *coordinator.Step) {
		m.shard.Delete(step, ids, func(errs []error) { m.must(cmp.Or(errs...)) })
		records := 0
		for _, w := range step.Writes {
			records += len(w.Records)
		}
		if records > 300*100/4 {
			t.Errorf("%d tombstones are in memory at once", records)
		}
	})
	m.reload()
	if m.account.Used() != 0 || len(m.shard.groups) != 0 {
		t.Errorf("%d groups with %d bytes are left", len(m.shard.groups), m.account.Used())
	}
}
