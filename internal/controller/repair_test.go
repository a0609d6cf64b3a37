package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Broker 3 sends no reports, like one of Apache Kafka. Partition 0 is on the brokers 1 and 2. The tests of whole clusters are in
// internal/testkit/clustertest.
func TestRepairTargets(t *testing.T) {
	id, rules := uuid.UUID{1}, &Rules{Topics: func(*metadata.Image) func(string) TopicRules {
		return func(string) TopicRules { return TopicRules{MinISR: 1} }
	}}
	logs := int64(100) // the most that replicas use of a disk
	// f watches for two minutes. free has the free percentage of each broker that reports, and the reports are as old as age.
	f := func(name, want string, absent bool, free map[int32]int64, age time.Duration) {
		t.Helper()
		p := metadata.NewPartitionRecord()
		p.TopicID, p.PartitionID, p.Replicas, p.ISR, p.Leader = id, 0, []int32{1, 2}, []int32{1, 2}, 1
		if absent {
			p.ISR = p.ISR[:1]
		}
		img, _, err := metadata.NewImage("").Apply([]metadata.Record{
			&metadata.RegisterBrokerRecord{BrokerID: 1}, &metadata.RegisterBrokerRecord{BrokerID: 2, Fenced: absent}, &metadata.RegisterBrokerRecord{BrokerID: 3},
			&metadata.TopicRecord{Name: "t", TopicID: id}, p,
		}, 4, 0)
		if err != nil {
			t.Fatal(err)
		}
		now := time.Unix(0, 0)
		w, s := newRepairWatch(0, now), RepairSettings{Enabled: true, Absence: time.Minute, DiskPercent: 85}
		var v *repairView
		for range 120 {
			reports := map[int32]*diskReport{}
			for broker, n := range free {
				reports[broker] = &diskReport{&selfrepair.Report{Disks: []selfrepair.Disk{{Total: 100, Free: n, Logs: min(100-n, logs)}}, Other: 10}, nil, now.Add(-age)}
			}
			v, now = w.observe(img, s, reports, now), now.Add(time.Second)
		}
		got := "nothing"
		for _, m := range v.schedule(rules).moves {
			got = fmt.Sprint(m.From, " to ", m.To)
		}
		if got != want {
			t.Errorf("%s: moves %s, want %s", name, got, want)
		}
	}
	f("an absent broker, and a target without reports", "2 to 3", true, map[int32]int64{1: 50}, 0)
	f("an absent broker, and a target that has stopped reporting", "nothing", true, map[int32]int64{3: 50}, 2*reportAgeMax)
	f("an absent broker, and a target without room", "nothing", true, map[int32]int64{1: 50, 3: 20}, 0)
	f("a filling disk", "2 to 3", false, map[int32]int64{1: 50, 2: 10, 3: 50}, 0)
	f("a filling disk, and a target without reports", "nothing", false, map[int32]int64{1: 50, 2: 10}, 0)
	f("a filling disk, and a target that would lose its margin", "nothing", false, map[int32]int64{1: 50, 2: 10, 3: 28}, 0)
	logs = 0
	f("an absent broker, and a target that other files fill", "2 to 3", true, map[int32]int64{1: 14, 3: 14}, 0)
	f("a filling disk, and a target that other files fill", "nothing", false, map[int32]int64{1: 50, 2: 10, 3: 14}, 0)
}

// A controller that was suspended for an hour has not watched its brokers for that long.
func TestRepairClockIgnoresSuspension(t *testing.T) {
	now := time.Unix(0, 0)
	w := newRepairWatch(0, now)
	w.observe(metadata.NewImage(""), RepairSettings{}, nil, now.Add(time.Hour))
	if w.clock != clockStepMax {
		t.Errorf("%v were counted, want %v", w.clock, clockStepMax)
	}
}

// A broker can register and report after a step has taken its image.
func TestRepairKeepsReportOfNewBroker(t *testing.T) {
	s := newScript(t)
	r, earlier := NewRepairer(s.Controller, nil), s.q.Tail()
	epoch, err := s.RegisterBroker(t.Context(), registration(1))
	if err == nil {
		err = r.Report(1, epoch, &selfrepair.Report{})
	}
	if err != nil {
		t.Fatal(err)
	}
	r.step(t.Context(), earlier.Image, earlier.Epoch, RepairSettings{})
	if r.reports[1] == nil {
		t.Error("the step has dropped the report")
	}
}

// A move from broker 1 to broker 4 has copied the partition, and waits for the brokers 2 and 3.
func TestEndOfMoveDropsTheLeastUsefulReplica(t *testing.T) {
	f := func(name string, elr, fenced []int32, want ...int32) {
		t.Helper()
		cluster := newFleet(t)
		cluster.startBrokers(1, 2, 3, 4)
		for _, id := range fenced {
			cluster.beat(id, func(h *Heartbeat) { h.WantFence = true })
		}
		m := repairMove{Before: []int32{1, 2, 3}, From: 1, To: 4}
		p := &metadata.Partition{
			Replicas:    []int32{4, 2, 3, 1},
			Directories: make([]uuid.UUID, 4),
			Leader:      1,
			ISR:         []int32{1, 4},
			ELR:         elr,
		}
		if got := m.replicasAtEnd(cluster.img, p); !slices.Equal(got, want) {
			t.Errorf("%s: got the replicas %v, want %v", name, got, want)
		}
	}
	f("one is offline", nil, []int32{3}, 4, 2, 1)
	f("both are offline, and one is eligible", []int32{2}, []int32{2, 3}, 4, 2, 1)
	f("both are online, and one is eligible", []int32{2}, nil, 4, 2, 1)
	f("only the eligible one is offline", []int32{2}, []int32{2}, 4, 3, 1)
	f("both are offline and eligible", []int32{2, 3}, []int32{2, 3}, 4, 3, 1)
}
