package admin

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// randomCluster returns a cluster of 4 to 7 brokers. Its partitions have up to three replicas, all on the first four brokers.
func randomCluster(t *rapid.T, racks int) *clusterState {
	s := &clusterState{brokers: map[int32]kgo.BrokerMetadata{}}
	for id := range rapid.Int32Range(4, 7).Draw(t, "brokers") {
		s.brokers[id] = kgo.BrokerMetadata{Rack: new(strconv.Itoa(int(id) % racks))}
	}
	for n := range rapid.Int32Range(0, 40).Draw(t, "partitions") {
		replicas := rapid.SliceOfNDistinct(rapid.Int32Range(0, 3), 1, 3, rapid.ID).Draw(t, "replicas")
		s.partitions = append(s.partitions, kadm.PartitionDetail{Topic: "t", Partition: n, Replicas: replicas})
	}
	return s
}

// applyMoves applies the moves to s. It checks that each keeps the replication factor and uses distinct brokers.
func applyMoves(t *rapid.T, s *clusterState, moves []Move, err error) {
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range moves {
		if len(m.To) != len(m.From) || len(slices.Compact(slices.Sorted(slices.Values(m.To)))) != len(m.To) {
			t.Fatalf("move changes the replication factor or repeats a broker: %+v", m)
		}
		s.partitions[m.Partition.Partition].Replicas = m.To
	}
}

func TestPlanRebalance(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.IntRange(1, 3).Draw(t, "racks")
		s := randomCluster(t, racks)
		moves, err := planRebalance(s)
		applyMoves(t, s, moves, err)
		spread := func(replicas []int32) int {
			seen := map[int]bool{}
			for _, id := range replicas {
				seen[int(id)%racks] = true
			}
			return len(seen)
		}
		for _, m := range moves {
			if spread(m.To) < spread(m.From) {
				t.Errorf("move reduces the number of racks: %+v", m)
			}
		}
		nodes := slices.SortedFunc(maps.Values(s.nodes()), func(a, b *Node) int { return a.Replicas - b.Replicas })
		if least, most := nodes[0].Replicas, nodes[len(nodes)-1].Replicas; racks == 1 && most-least > 1 {
			t.Errorf("brokers have between %d and %d replicas, want a difference of at most 1", least, most)
		}
		if again, _ := planRebalance(s); len(again) > 0 {
			t.Errorf("a balanced cluster needs more moves: %+v", again)
		}
	})
}

func TestPlanDrain(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := randomCluster(t, 2)
		had := s.nodes()[1].Replicas
		moves, err := planDrain(s, []int32{1})
		applyMoves(t, s, moves, err)
		if len(moves) != had || s.nodes()[1].Replicas > 0 || slices.ContainsFunc(moves, func(m Move) bool { return len(m.Added()) != 1 }) {
			t.Errorf("want one move for each of the %d replicas of broker 1, got %+v", had, moves)
		}
	})
}

// Apache Kafka reports only offline directories.
func TestProblemsOfOtherBrokers(t *testing.T) {
	f := func(resp *kmsg.DescribeLogDirsResponse, want string) {
		t.Helper()
		list, err := problemsIn(1, resp)
		var got []string
		for _, p := range list {
			got = append(got, fmt.Sprintf("%s: %s", p.Kind, p.Message))
		}
		if err != nil || strings.Join(got, "\n") != want {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
	resp := &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{{Dir: "/a"}, {Dir: "/b", ErrorCode: kerr.KafkaStorageError.Code}}}
	f(resp, "storage: broker 1: log directory /b is offline; repair or replace the disk, then restart the broker")
	resp.UnknownTags.Set(extension.ProblemsTag, []byte(`[{"code":"disk-full","kind":"disk","cause":"a disk is full","remedy":"free space"},
		{"code":"records-set-aside","kind":"set-aside","cause":"data is set aside","remedy":"save it"}]`))
	f(resp, "storage: broker 1: a disk is full; free space\nset-aside: broker 1: data is set aside; save it")
}

func TestProblems(t *testing.T) {
	s := &clusterState{brokers: map[int32]kgo.BrokerMetadata{1: {}}, partitions: []kadm.PartitionDetail{{Topic: "lone", Leader: -1, Replicas: []int32{2}}}}
	for n := range int32(7) {
		s.partitions = append(s.partitions, kadm.PartitionDetail{Topic: "t", Partition: n, Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}})
	}
	s.quorum.CurrentVoters = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
		{ReplicaID: 1, LastCaughtUpTimestamp: 9000}, {ReplicaID: 2, LastCaughtUpTimestamp: -1}, {ReplicaID: 3, LastCaughtUpTimestamp: 4000},
	}
	want := []string{
		"offline-broker<: broker 2 is offline or fenced and has 8 replicas; start it, or check its /health endpoint if it is running",
		"lagging-voter<node-offline: voter 2 lags the active controller by more than 5s; start it, or check its network and its metadata disk",
		"offline-partitions<node-offline: offline partitions (no leader): lone-0; start the brokers that have their replicas",
		"under-replicated-partitions<node-offline: under-replicated partitions: t-0, t-1, t-2, t-3, t-4, and 2 more; " +
			"start the replicas that are down, or wait until they have caught up",
	}
	var got []string
	for _, p := range s.problems() {
		got = append(got, fmt.Sprintf("%s<%s: %s; %s", p.Kind, p.CausedBy, p.Cause, p.Remedy))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	s.quorumErr = errors.New("late")
	if got := s.problems()[0]; got.Kind != NoController || got.Cause != "no active controller responds" || got.Detail != "late" {
		t.Errorf("got %+v, want the quorum error first", got)
	}
	if _, err := planRebalance(s); err == nil {
		t.Error("planned a rebalance although broker 2 is offline")
	}
}

func TestPlanReplicas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks, factor := rapid.IntRange(1, 3).Draw(t, "racks"), rapid.IntRange(1, 4).Draw(t, "factor")
		s := randomCluster(t, racks)
		for i := range s.partitions {
			p := &s.partitions[i]
			p.Leader, p.ISR = rapid.SampledFrom(p.Replicas).Draw(t, "leader"), p.Replicas
		}
		spread := func(replicas []int32) int {
			seen := map[int]bool{}
			for _, id := range replicas {
				seen[int(id)%racks] = true
			}
			return len(seen)
		}
		moves, err := planReplicas(s, []string{"t"}, factor)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range moves {
			p, added := &s.partitions[m.Partition.Partition], max(0, factor-len(m.From))
			distinct := len(slices.Compact(slices.Sorted(slices.Values(m.To))))
			if distinct != factor || len(m.Added()) != added || !slices.Contains(m.To, p.Leader) || spread(m.To) != min(factor, racks, spread(m.From)+added) {
				t.Fatalf("move %+v with leader %d: want %d replicas, the same leader, no needless copy and the most racks", m, p.Leader, factor)
			}
			p.Replicas = m.To
		}
		if i := slices.IndexFunc(s.partitions, func(p kadm.PartitionDetail) bool { return len(p.Replicas) != factor }); i >= 0 {
			t.Fatalf("partition %d keeps %v", i, s.partitions[i].Replicas)
		}
	})
}

func TestPlanReplicasIsBalanced(t *testing.T) {
	for brokers := int32(3); brokers <= 7; brokers++ {
		for _, change := range [][2]int32{{1, 2}, {1, 3}, {3, 2}} {
			s := &clusterState{brokers: map[int32]kgo.BrokerMetadata{brokers: {}}, cordoned: map[int32]bool{brokers: true}}
			for n := range 2 * brokers {
				s.brokers[n%brokers] = kgo.BrokerMetadata{}
				replicas := []int32{n % brokers, (n + 1) % brokers, (n + 2) % brokers}[:change[0]]
				s.partitions = append(s.partitions, kadm.PartitionDetail{Topic: "t", Partition: n, Leader: replicas[0], Replicas: replicas, ISR: replicas})
			}
			moves, err := planReplicas(s, []string{"t"}, int(change[1]))
			load := make([]int32, brokers+1)
			for _, m := range moves {
				for _, id := range m.To {
					load[id]++
				}
			}
			if want := append(slices.Repeat([]int32{2 * change[1]}, int(brokers)), 0); err != nil || !slices.Equal(load, want) {
				t.Errorf("factor %v on %d brokers and a cordoned one: got %v, %v, want %v", change, brokers, load, err, want)
			}
		}
	}
}

func TestPlanDirMoves(t *testing.T) {
	id := func(n int32) topic.Partition { return topic.Partition{Topic: "t", Partition: n} }
	f := func(o DirMoveOptions, want string) {
		t.Helper()
		plan, err := planDirMoves(dirListing{
			dirs: []LogDir{
				{Path: "/a", Online: true, Cordoned: true, Free: 999}, {Path: "/b", Online: true, Free: 100}, {Path: "/c", Online: true, Free: 70}, {Path: "/d"},
			},
			replicas: []Replica{
				{Partition: id(0), Path: "/a", Size: 10}, {Partition: id(1), Path: "/a", Size: 80}, {Partition: id(2), Path: "/b"},
				{Partition: id(3), Path: "/a", Size: 5}, {Partition: id(3), Path: "/b", Future: true},
			},
		}, o)
		if got := fmt.Sprint(plan, err); !strings.Contains(got, want) {
			t.Errorf("%+v: got %s, want %s", o, got, want)
		}
	}
	f(DirMoveOptions{From: "/a/"}, "[{t-0 /a /c 10} {t-1 /a /b 80} {t-3 /a /b 5}]")
	f(DirMoveOptions{From: "/a", To: "/c"}, "/c on broker 0 has too little free space for t-1")
	f(DirMoveOptions{From: "/b", To: "/a"}, "/a on broker 0 is cordoned")
	f(DirMoveOptions{From: "/c", To: "/b"}, "[]")
	f(DirMoveOptions{From: "/b", To: "/b"}, "both the source and the target")
	f(DirMoveOptions{From: "/d"}, "/d on broker 0 is offline")
	f(DirMoveOptions{From: "/e"}, "want one of /a, /b, /c, /d")
	f(DirMoveOptions{To: "/b", Partitions: []Selection{{"t", []int32{4}}}}, "has no replica of t-4")
}

func TestParseRelease(t *testing.T) {
	for text, want := range map[string]int16{"3.3-IV3": 7, "3.7": 19, "3.9.1": 21, "4.0-iv1": 23, "4.1": 27, "4.4": 33, "4": 0, "4.1.x": 0, "4.9": 0, "": 0} {
		if got, err := ParseRelease(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("ParseRelease(%q) = %d, %v, want %d", text, got, err, want)
		}
	}
}

func TestPlanFeaturesForRelease(t *testing.T) {
	features := map[string]Feature{
		metadataFeature: {Level: 23, MinLevel: 7, MaxLevel: 33}, kraftFeature: {MaxLevel: 1},
		elrFeature: {Level: 1, MaxLevel: 1}, "transaction.version": {MaxLevel: 2}, "share.version": {MaxLevel: 2},
	}
	f := func(o FeatureOptions, want string) {
		t.Helper()
		plan, err := planFeatures(features, o)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(slices.DeleteFunc(plan.Changes, func(c FeatureChange) bool { return c.Old == c.New }))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%+v: got %s, want %s", o, got, want)
		}
	}
	f(FeatureOptions{Release: 25}, "[{metadata.version 23 25} {transaction.version 0 2}]")
	f(FeatureOptions{Release: HighestLevel, Levels: map[string]int16{"transaction.version": 1}}, "[{metadata.version 23 33} {share.version 0 2} {transaction.version 0 1}]")
	f(FeatureOptions{Release: 21, Downgrade: true}, "[{eligible.leader.replicas.version 1 0} {metadata.version 23 21}]")
	f(FeatureOptions{Release: 21}, "is 23 (4.0-IV1), so 21 (3.9-IV0) is a downgrade")
	f(FeatureOptions{Levels: map[string]int16{kraftFeature: 2}}, "the broker supports 0 to 1")
	f(FeatureOptions{Levels: map[string]int16{"group": 1}}, `unknown feature "group"`)
}
