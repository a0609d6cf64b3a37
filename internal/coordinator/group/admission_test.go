package group

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// testHeap gives the groups a limit of 512 KiB, and 128 KiB of headroom.
const testHeap = 2 << 20

// fill repeats a request until it is rejected for lack of memory, and returns how often it succeeded.
func (m *memoryTest) fill(request func(i int) error) int {
	m.t.Helper()
	for i := range 20_000 {
		err := request(i)
		if errors.Is(err, ErrMemoryFull) && strings.Contains(err.Error(), "gregor_state_limit_bytes") {
			m.checkInvariants(m.t)
			return i
		}
		if err != ErrMemberIDRequired {
			m.must(err)
		}
	}
	m.t.Fatalf("nothing was rejected, and the groups take %d bytes", m.account.Used())
	return 0
}

func (m *memoryTest) flood() int {
	m.t.Helper()
	return m.fill(func(i int) error { return m.store(longName(i), 1) })
}

// wantWorking lets the group "old" do what a running application does. It has 10 offsets and a member.
func (m *memoryTest) wantWorking() {
	m.t.Helper()
	for i := range int64(20) {
		m.must(m.commitAs(0, "old", 10, strings.Repeat("m", int(i))))
		m.must(m.commitAs(7, "old", 10, ""))
		m.shard.EndTransaction(7, true)
		m.leaveClassic("old")
		m.must(m.runClassic("old", 100))
	}
	m.checkInvariants(m.t)
}

func newRunningTest(t *testing.T) *memoryTest {
	m := newMemoryTest(t, testHeap)
	m.must(m.runClassic("old", 100))
	m.must(m.store("old", 10))
	return m
}

func TestNewGroupsAreRejectedAtTheLimit(t *testing.T) {
	f := func(name string, create func(m *memoryTest, id string) error) {
		t.Run(name, func(t *testing.T) {
			m := newRunningTest(t)
			m.must(m.runClassic("not committed", 100))
			m.shard.expect("only fetched")
			n := m.fill(func(i int) error { return create(m, longName(i)) })
			used, limit := m.account.Used(), m.account.Limit()
			if used < limit-limit/8 || used > limit+limit/100 || !m.account.Short() || m.shard.groups[longName(n)] != nil {
				t.Errorf("%d groups take %d of %d bytes", len(m.shard.groups), used, limit)
			}
			m.wantWorking()
			m.must(m.store("old", 20))
			m.must(m.store("not committed", 100))
			m.must(m.store("only fetched", 100))
			m.shard.expect("late")
			if err := m.store("late", 100); !errors.Is(err, ErrMemoryFull) {
				t.Errorf("a group that was first fetched at the limit: got %v", err)
			}
		})
	}
	f("offsets", func(m *memoryTest, id string) error { return m.store(id, 10) })
	f("transactions", func(m *memoryTest, id string) error { return m.commitAs(8, id, 10, "") })
	f("classic", func(m *memoryTest, id string) error { return m.joinAs(id, 100, false) })
	f("consumer", func(m *memoryTest, id string) error { return m.joinConsumer(id, "m", "t") })
	f("share", func(m *memoryTest, id string) error { return m.joinShare(id, "m") })
	f("streams", func(m *memoryTest, id string) error { return m.joinStreams(id, "m", 3) })
}

func TestOneGroupCannotTakeAllHeadroom(t *testing.T) {
	f := func(name string, grow func(m *memoryTest, i int) error) {
		t.Run(name, func(t *testing.T) {
			m := newRunningTest(t)
			m.fill(func(i int) error { return grow(m, i) })
			most := m.account.Limit() + m.account.Headroom()/2
			if used := m.account.Used(); used > most+most/100 {
				t.Errorf("the groups take %d bytes, want at most %d", used, most)
			}
			m.wantWorking()
			m.must(m.store("old", 20))
		})
	}
	f("partitions", func(m *memoryTest, i int) error { return m.store("g", 200*(i+1)) })
	f("metadata", func(m *memoryTest, i int) error { return m.commitAs(0, "g", 200, strings.Repeat("m", 100*i)) })
	f("transactions", func(m *memoryTest, i int) error { return m.commitAs(int64(100+i), "g", 10, "") })
	f("member IDs", func(m *memoryTest, _ int) error { return m.joinAs("g", 0, true) })
	f("classic members", func(m *memoryTest, _ int) error { return m.joinAs("g", 1000, false) })
	f("assignments", func(m *memoryTest, i int) error {
		if i > 0 {
			m.leaveClassic("g")
		}
		return m.runClassic("g", 50_000*i)
	})
	f("consumer members", func(m *memoryTest, i int) error { return m.joinConsumer("g", longName(i), "t") })
	f("subscriptions", func(m *memoryTest, i int) error {
		topics := []string{"t"}
		for j := range 500 * i {
			topics = append(topics, longName(j))
		}
		return m.joinConsumer("g", "m", topics...)
	})
	f("streams members", func(m *memoryTest, i int) error { return m.joinStreams("g", longName(i), 1) })
}

func TestOffsetsLeaveHeadroomForMembersAndTransactions(t *testing.T) {
	m := newRunningTest(t)
	m.flood()
	m.fill(func(i int) error { return m.store(longName(i), 3) })
	if used, most := m.account.Used(), m.account.Limit()+m.account.Headroom(); used > most {
		t.Errorf("the groups take %d bytes, want at most %d", used, most)
	}
	m.wantWorking()

	m.now = m.now.Add(time.Second)
	if err := m.store("old", 100); !errors.Is(err, ErrMemoryFull) {
		t.Errorf("got %v", err)
	}
	if stored := m.shard.groups["old"].offsets["t"]; len(stored) != 10 || stored[9].offset != m.now.Unix() {
		t.Errorf("the rejected commit has not advanced the 10 existing offsets: %d, the last %+v", len(stored), stored[len(stored)-1])
	}
}

func TestGroupsKeepWorkingWithLessMemory(t *testing.T) {
	m := newRunningTest(t)
	m.ledger.SetHeap(2 * testHeap)
	n := m.flood()
	m.ledger.SetHeap(testHeap)
	m.reload()
	m.wantWorking()
	if by, _ := m.account.MainCreator(); by.ClientID != "flood" {
		t.Errorf("the main creator is %v", by)
	}
	if err := m.store("new", 1); !errors.Is(err, ErrMemoryFull) {
		t.Errorf("got %v", err)
	}
	for i := range n {
		m.delete(longName(i))
	}
	m.must(m.store("new", 1))
}

func TestCommitsOfOneBatchShareTheRoom(t *testing.T) {
	m := newMemoryTest(t, testHeap)
	m.hold = true
	m.flood()
	m.commit()
	if used := m.account.Used(); used > m.account.Limit() {
		t.Errorf("the groups take %d bytes", used)
	}
}

func TestOnlyIdleStateGivesWayWhenMemoryIsShort(t *testing.T) {
	for _, failover := range []bool{false, true} {
		m := newMemoryTest(t, testHeap)
		exists := func(id string) bool { return m.shard.groups[id] != nil }
		for i := range 30 {
			m.must(m.store(fmt.Sprint("idle-", i), 100))
			m.now = m.now.Add(time.Hour)
		}
		m.now = m.now.Add(8 * day)
		m.step(m.shard.Tick)
		if failover {
			m.reload()
		}
		m.must(m.runClassic("unused", 0))
		m.leaveClassic("unused")
		m.advance(2 * reclaimDelay)
		if !exists("idle-0") || !exists("unused") {
			t.Fatal("state gave way although there is room")
		}
		create := func(i int) error {
			m.advance(2 * reclaimDelay)
			return m.store(longName(i), 100)
		}
		for i := range 30 {
			m.must(create(i))
		}
		if exists("unused") || exists("idle-0") || !exists("idle-29") || m.account.Short() {
			t.Errorf("unused %v, oldest %v, newest %v, short %v", exists("unused"), exists("idle-0"), exists("idle-29"), m.account.Short())
		}
		n := 30 + m.fill(func(i int) error { return create(30 + i) })
		m.advance(time.Hour)
		if len(m.shard.groups) != n || exists("idle-29") {
			t.Errorf("%d groups exist, want the %d recent ones", len(m.shard.groups), n)
		}
	}
}

func TestUnusedGroupsNeverFillTheMemory(t *testing.T) {
	m := newMemoryTest(t, testHeap)
	for i := range 2000 {
		m.must(m.runClassic(longName(i), 0))
		m.leaveClassic(longName(i))
		m.advance(reclaimDelay / 10)
	}
}
