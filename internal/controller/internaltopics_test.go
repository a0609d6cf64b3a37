package controller

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	offsetsFactorKey     = "offsets.topic.replication.factor"
	transactionFactorKey = "transaction.state.log.replication.factor"
	transactionMinISRKey = "transaction.state.log.min.isr"
	shareFactorKey       = "share.coordinator.state.topic.replication.factor"
	shareMinISRKey       = "share.coordinator.state.topic.min.isr"
)

// join registers and unfences a broker whose file has these settings; other keys have Kafka's defaults.
func (f *fleet) join(id int32, rack string, set map[string]int) {
	f.t.Helper()
	r := fleetRegistration(id, 1)
	r.Rack = &rack
	r.Features = featuresOf(set)
	if _, err := f.register(r); err != nil {
		f.t.Fatal(err)
	}
	f.beat(id, serving)
}

// settle runs the upkeep and lets followers catch up until nothing changes.
func (f *fleet) settle() {
	f.t.Helper()
	rules := fleetRules()
	for offset := int64(-2); offset != f.img.Offset; {
		offset = f.img.Offset
		for _, step := range upkeepSteps {
			f.apply(step.decide(f.img, &rules), nil)
		}
		for t := range f.img.Topics() {
			for n, p := range t.Partitions {
				active := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return !f.img.Broker(id).Active() })
				if p.Leader != metadata.NoLeader && len(p.ISR) < len(active) {
					f.alter(t.Name, n, active, unmodified)
				}
			}
		}
	}
}

// newSingleBroker returns a cluster of one broker that has both internal topics.
func newSingleBroker(t *testing.T, set map[string]int, byClient bool) *fleet {
	f := newFleet(t)
	f.join(1, "a", set)
	records, _, err := createTopics(f.img, []NewTopic{
		{Name: topic.ConsumerOffsets, Partitions: 6, ReplicationFactor: 1, ByClient: byClient},
		{Name: topic.TransactionState, Partitions: 6, ReplicationFactor: 1, ByClient: byClient, Configs: map[string]*string{minISRKey: new("1")}},
	}, f.newContext())
	if err := f.apply(records, err); err != nil {
		t.Fatal(err)
	}
	return f
}

// wantInternal settles, then compares the distinct replication factors of both topics and the min.insync.replicas.
func (f *fleet) wantInternal(want string) {
	f.t.Helper()
	f.settle()
	factors := func(name string) []int {
		seen := map[int]bool{}
		for _, p := range f.img.Topic(name).Partitions {
			seen[len(p.Replicas)] = true
		}
		return slices.Sorted(maps.Keys(seen))
	}
	got := fmt.Sprintf("offsets %v, transactions %v, min.isr %s",
		factors(topic.ConsumerOffsets), factors(topic.TransactionState), f.img.TopicConfigs(topic.TransactionState)[minISRKey])
	if got != want {
		f.t.Errorf("got %s, want %s", got, want)
	}
}

func TestInternalTopicsGrow(t *testing.T) {
	f := newSingleBroker(t, nil, false)
	f.wantInternal("offsets [1], transactions [1], min.isr 1")
	f.join(2, "a", nil)
	f.wantInternal("offsets [2], transactions [2], min.isr 1") // with 2, stopping either broker would stop transactions
	f.join(3, "a", map[string]int{offsetsFactorKey: 5})
	f.wantInternal("offsets [3], transactions [3], min.isr 2")
	f.join(4, "a", nil)
	f.wantInternal("offsets [3], transactions [3], min.isr 2")
}

func TestShareGroupStateGrows(t *testing.T) {
	check := func(set map[string]int, byClient bool, want string) {
		t.Helper()
		f := newFleet(t)
		f.join(1, "a", set)
		records, _, err := createTopics(f.img, []NewTopic{
			{Name: topic.ShareGroupState, Partitions: 1, ReplicationFactor: 1, ByClient: byClient, Configs: map[string]*string{minISRKey: new("1")}},
		}, f.newContext())
		if err := f.apply(records, err); err != nil {
			t.Fatal(err)
		}
		f.join(2, "a", nil)
		f.join(3, "a", nil)
		f.settle()
		replicas := len(f.img.Topic(topic.ShareGroupState).Partitions[0].Replicas)
		if got := fmt.Sprintf("%d replicas, min.isr %s", replicas, f.img.TopicConfigs(topic.ShareGroupState)[minISRKey]); got != want {
			t.Errorf("%v: got %s, want %s", set, got, want)
		}
	}
	check(nil, false, "3 replicas, min.isr 2")
	check(map[string]int{shareFactorKey: 2}, false, "2 replicas, min.isr 1")
	check(map[string]int{shareMinISRKey: 1}, false, "3 replicas, min.isr 1")
	check(nil, true, "1 replicas, min.isr 1")
}

// New replicas go to active brokers, to other racks first, and evenly.
func TestInternalTopicsPlacement(t *testing.T) {
	f := newSingleBroker(t, nil, false)
	for i, rack := range []string{"a", "b", "b", "c", "d"} {
		f.join(int32(i+2), rack, nil)
	}
	f.beat(6, func(h *Heartbeat) { h.WantFence = true })
	f.settle()
	held := map[int32]int{}
	for _, p := range f.img.Topic(topic.ConsumerOffsets).Partitions {
		for _, id := range p.Replicas {
			held[id]++
		}
	}
	if want := map[int32]int{1: 6, 3: 3, 4: 3, 5: 6}; !maps.Equal(held, want) {
		t.Errorf("replicas by broker: got %v, want %v", held, want)
	}
}

// An empty replica is not added to an offline partition, where an unclean election would choose it.
func TestInternalTopicsWaitForALeader(t *testing.T) {
	f := newSingleBroker(t, nil, false)
	(&fleetHistory{fleet: f}).configure(topic.ConsumerOffsets, "unclean.leader.election.enable", "true")
	f.beat(1, func(h *Heartbeat) { h.WantFence = true })
	f.join(2, "a", nil)
	f.wantInternal("offsets [1], transactions [1], min.isr 1")
	f.beat(1, serving)
	f.wantInternal("offsets [2], transactions [2], min.isr 1")
}

func TestInternalTopicsKeepTheOperatorsChoice(t *testing.T) {
	grow := func(f *fleet) *fleet {
		f.join(2, "a", nil)
		f.join(3, "a", nil)
		return f
	}
	t.Run("set in the file of one broker", func(t *testing.T) {
		f := grow(newSingleBroker(t, map[string]int{offsetsFactorKey: 2, transactionMinISRKey: 1}, false))
		f.wantInternal("offsets [2], transactions [3], min.isr 1")
	})
	t.Run("a broker announces no settings", func(t *testing.T) {
		f := grow(newSingleBroker(t, nil, false))
		f.startBrokers(4)
		f.wantInternal("offsets [1], transactions [1], min.isr 1")
	})
	t.Run("created by a client", func(t *testing.T) {
		grow(newSingleBroker(t, nil, true)).wantInternal("offsets [1], transactions [1], min.isr 1")
	})
	t.Run("lowered by hand", func(t *testing.T) {
		f := grow(newSingleBroker(t, nil, false))
		f.settle()
		f.reassign(topic.ConsumerOffsets, []int32{1, 2}, true)
		(&fleetHistory{fleet: f}).configure(topic.TransactionState, minISRKey, "1")
		f.wantInternal("offsets [2 3], transactions [3], min.isr 1")

		f.apply([]metadata.Record{&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: manualKey, Value: new("")}}, nil)
		f.wantInternal("offsets [3], transactions [3], min.isr 2")
	})
	t.Run("moved without a change of the factor", func(t *testing.T) {
		f := newSingleBroker(t, nil, false)
		f.join(2, "a", nil)
		f.settle()
		f.reassign(topic.ConsumerOffsets, []int32{2, 1}, true)
		f.join(3, "a", nil)
		f.wantInternal("offsets [3], transactions [3], min.isr 2")
	})
}

// A cluster that has eligible leader replicas without a min.insync.replicas gets the highest value of its nodes.
func TestClusterMinISRIsRestored(t *testing.T) {
	f := newFleet(t)
	want := func(value string) {
		t.Helper()
		f.settle()
		if f.img.Configs(clusterDefaults)[minISRKey] != value {
			t.Errorf("the cluster has %v, want %s=%s", f.img.Configs(clusterDefaults), minISRKey, value)
		}
	}
	f.join(1, "a", nil)
	f.join(2, "a", map[string]int{minISRKey: 2})
	want("") // without the feature, each broker uses its own configuration file
	f.startBrokers(3)
	f.apply(ELRRecords(0)[:1], nil)
	want("") // the value of broker 3 is unknown
	f.beat(3, func(h *Heartbeat) { h.WantFence = true })
	want("2")
	f.join(4, "a", map[string]int{minISRKey: 3})
	want("3")
}
