package controller

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// elect runs an election for partition 0 of the named topics, or for all partitions, and returns the results.
func (f *fleet) elect(kind ElectionType, names ...string) []Kind {
	f.t.Helper()
	var list []topic.Partition
	for _, name := range names {
		list = append(list, topic.Partition{Topic: name})
	}
	if list == nil {
		list = kind.candidates(f.img)
	}
	rules := testRules()
	records, elected, err := electLeaders(f.img, kind, list, &rules, noBestLog)
	if err := f.apply(records, err); err != nil {
		return []Kind{KindOf(err)}
	}
	var kinds []Kind
	for i, e := range elected {
		if len(names) > 0 && e.Partition != list[i] {
			f.t.Errorf("result %d is for %s, want %s", i, e.Partition, list[i])
		}
		kinds = append(kinds, KindOf(e.Err))
	}
	return kinds
}

func (f *fleet) wantElected(what string, got []Kind, want ...Kind) {
	f.t.Helper()
	if !slices.Equal(got, want) {
		f.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestElectLeaders(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3)
	for i, name := range []string{"a", "b", "c"} {
		f.assigned(name, int32(i+1), int32((i+1)%3+1))
	}
	f.wantElected("all lead", f.elect(ElectPreferred, "a", "b", "nosuch", "a"), ElectionNotNeeded, ElectionNotNeeded, UnknownTopicOrPartition, ElectionNotNeeded)
	f.wantElected("all lead, of all", f.elect(ElectPreferred))
	f.wantElected("another type", f.elect(7, "a"), InvalidRequest)

	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	f.wantElected("1 is fenced", f.elect(ElectPreferred, "a", "b"), PreferredLeaderNotAvailable, ElectionNotNeeded)
	f.wantElected("1 is fenced, all partitions", f.elect(ElectPreferred), PreferredLeaderNotAvailable)
	f.beat(1, serving)
	f.wantElected("1 is not in sync", f.elect(ElectPreferred, "a"), PreferredLeaderNotAvailable)
	f.alter("a", 0, []int32{1, 2}, unmodified)
	f.wantElected("1 is back", f.elect(ElectPreferred, "a", "a"), "", ElectionNotNeeded)
	f.wantPartition("a", "leader 1/2 isr [1 2] replicas [1 2]+[]-[]")

	f.wantElected("they lead", f.elect(ElectUnclean, "a", "b"), ElectionNotNeeded, ElectionNotNeeded)
	f.alter("a", 0, []int32{1}, unmodified)
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	f.wantElected("only 1 could", f.elect(ElectPreferred, "a"), PreferredLeaderNotAvailable)
	f.wantElected("2 may, all but one need none", f.elect(ElectUnclean), "")
	f.wantPartition("a", "leader 2/4 isr [2] replicas [1 2]+[]-[]")
	f.beat(2, func(h *Heartbeat) { h.WantFence = true })
	f.wantElected("all replicas are fenced", f.elect(ElectUnclean, "a"), EligibleLeadersNotAvailable)
}

func TestRepeatedElectionNamesTheNewLeader(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2)
	f.assigned("a", 1, 2)
	electTwice := func(kind ElectionType, want string) {
		t.Helper()
		rules := testRules()
		twice := []topic.Partition{{Topic: "a"}, {Topic: "a"}}
		records, elected, err := electLeaders(f.img, kind, twice, &rules, noBestLog)
		if err := f.apply(records, err); err != nil || elected[0].Err != nil {
			t.Fatal(err, elected)
		}
		if got := elected[1].Err; KindOf(got) != ElectionNotNeeded || !strings.Contains(got.Error(), want) {
			t.Errorf("got %v, want %s with %q", got, ElectionNotNeeded, want)
		}
	}
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	f.beat(1, serving)
	f.alter("a", 0, []int32{1, 2}, unmodified)
	electTwice(ElectPreferred, "already has broker 1 as")

	f.alter("a", 0, []int32{1}, unmodified)
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	electTwice(ElectUnclean, "already has broker 2 as")
}

// Preferred replicas that are in sync and active become leaders again.
func TestBalanceLeaders(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2, 3)
	f.assigned("a", 1, 2)
	f.assigned("b", 1, 2)
	f.assigned("c", 2, 1)
	rules := testRules()
	balance := func(want int) {
		t.Helper()
		records := balanceLeaders(f.img, &rules)
		if len(records) != want {
			t.Errorf("%d partitions get their leader, want %d", len(records), want)
		}
		f.apply(records, nil)
	}
	balance(0)
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	balance(0)
	f.beat(1, serving)
	balance(0) // the preferred replica is not in sync
	f.alter("b", 0, []int32{2, 1}, unmodified)
	balance(1)
	f.wantLeader("a", 0, 2)
	f.wantLeader("b", 0, 1)
	f.wantLeader("c", 0, 2)
}

// Enabling unclean.leader.election.enable immediately elects leaders for leaderless partitions, and later for
// partitions that lose their leader.
func TestUncleanElections(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2)
	h := &fleetHistory{fleet: f}
	for _, name := range []string{"a", "b", "c"} {
		f.assigned(name, 1, 2)
		f.alter(name, 0, []int32{1}, unmodified)
	}
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	f.wantLeader("a", 0, metadata.NoLeader)
	h.configure("a", "unclean.leader.election.enable", "true")
	f.wantPartition("a", "leader 2/2 isr [2] replicas [1 2]+[]-[]")
	f.wantLeader("b", 0, metadata.NoLeader)

	yes := "true"
	a := AlterConfig{Resource: metadata.ConfigResource{Type: metadata.ResourceBroker}, Changes: []ConfigChange{{"unclean.leader.election.enable", ConfigSet, &yes}}}
	no := AlterConfig{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "c"}, Changes: []ConfigChange{{"unclean.leader.election.enable", ConfigSet, new(string)}}}
	records, results, err := alterConfigs(f.img, []AlterConfig{no, a}, f.newContext())
	if err := f.apply(records, err); err != nil || results[0] != nil || results[1] != nil {
		t.Fatal(err, results)
	}
	f.wantLeader("b", 0, 2)
	f.wantLeader("c", 0, metadata.NoLeader)

	f.beat(1, serving)
	f.wantLeader("c", 0, 1) // cleanly
	f.alter("a", 0, []int32{2, 1}, unmodified)
	f.alter("a", 0, []int32{2}, unmodified)
	f.beat(2, func(h *Heartbeat) { h.WantFence = true })
	f.wantPartition("a", "leader 1/3 isr [1] replicas [1 2]+[]-[]")
}

// The active controller balances leaders at its interval, which is counted from when it became active.
func TestPeriodicTasks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.sessions, f.now = newSessions(time.Hour), time.Now()
		f.startBrokers(1, 2)
		f.assigned("t", 1, 2)
		r := metadata.NewPartitionChangeRecord()
		r.PartitionID, r.TopicID, r.Leader = 0, f.img.Topic("t").ID, 2
		f.apply([]metadata.Record{r}, nil)
		q := &fakeQuorum{tail: quorum.Tail{Image: f.img, NextOffset: f.img.Offset + 1}, commit: make(chan error), called: make(chan struct{}, 10000)}
		close(q.commit)
		var leads atomic.Bool
		c := New(Options{Quorum: q, Rules: testRules(), Leads: leads.Load, SessionTimeout: 8 * time.Second, BalanceInterval: time.Minute, UncleanInterval: time.Hour})
		defer c.Close()
		led := func(want int32) {
			t.Helper()
			synctest.Wait()
			if got := q.Tail().Image.Topic("t").Partitions[0].Leader; got != want {
				t.Errorf("after %v it is led by %d, want %d", time.Since(f.now), got, want)
			}
		}
		time.Sleep(3 * time.Minute)
		led(2)
		leads.Store(true)
		keep := time.NewTicker(4 * time.Second)
		defer keep.Stop()
		for range 14 {
			<-keep.C
			for id := int32(1); id <= 2; id++ {
				if _, err := c.Heartbeat(t.Context(), Heartbeat{Broker: id, BrokerEpoch: q.Tail().Image.Broker(id).Epoch, MetadataOffset: 1 << 40}); err != nil {
					t.Error(err)
				}
			}
		}
		led(2)
		time.Sleep(6 * time.Second)
		led(1)
	})
}
