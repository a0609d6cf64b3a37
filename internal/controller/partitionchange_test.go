package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A changeCase is a partition on brokers 1 to 4, the brokers that are active, and a change to apply.
type changeCase struct {
	p      metadata.Partition
	active []int32
	elr    bool
	minISR int
	level  int16 // 0 means the current metadata.version
	change func(*partitionChange)
}

// decide returns the changed partition as text, and the record of the change, if any.
func (c *changeCase) decide(t *testing.T) (string, *metadata.PartitionChangeRecord) {
	t.Helper()
	var records []metadata.Record
	for id := int32(1); id <= 4; id++ {
		records = append(records, &metadata.RegisterBrokerRecord{BrokerID: id, Fenced: !slices.Contains(c.active, id)})
	}
	if c.level > 0 {
		records = append(records, &metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: c.level})
	}
	if c.elr {
		records = append(records, &metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1})
	}
	img, _, err := metadata.NewImage("c").Apply(records, 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	rules := Rules{Topics: func(*metadata.Image) func(string) TopicRules {
		return func(string) TopicRules { return TopicRules{MinISR: c.minISR} }
	}}
	changing := newPartitionChanges(img, &rules, nil).of(&metadata.Topic{Name: "t"}, &c.p)
	c.change(changing)
	r, p := changing.record()
	state := ""
	if p.RecoveryState == metadata.Recovering {
		state = " recovering"
	}
	return fmt.Sprintf("leader %d/%d isr %v elr %v last %v replicas %v+%v-%v%s", p.Leader, p.LeaderEpoch, p.ISR, p.ELR, p.LastKnownELR, p.Replicas, p.AddingReplicas, p.RemovingReplicas, state), r
}

// Each case checks the leader, ISR and ELR after a change, and that nothing else changes.
func TestPartitionChange(t *testing.T) {
	f := func(what string, c changeCase, want string) {
		t.Helper()
		if c.p.Replicas == nil {
			c.p.Replicas = []int32{1, 2, 3}
		}
		if c.minISR == 0 {
			c.minISR = 1
		}
		got, r := c.decide(t)
		if want == "" {
			if r != nil {
				t.Errorf("%s: got %s, want no change", what, got)
			}
			return
		}
		if got != want || r == nil {
			t.Errorf("%s: got\n%s, want\n%s", what, got, want)
		}
	}
	isr := func(ids ...int32) func(*partitionChange) { return func(c *partitionChange) { c.isr = ids } }
	held := func(e election) func(*partitionChange) { return func(c *partitionChange) { c.election = e } }
	p := func(leader int32, isr ...int32) metadata.Partition {
		return metadata.Partition{Leader: leader, ISR: isr}
	}
	elr := func(leader int32, isr, elr, last []int32) metadata.Partition {
		return metadata.Partition{Leader: leader, ISR: isr, ELR: elr, LastKnownELR: last}
	}
	all := []int32{1, 2, 3, 4}

	f("nothing", changeCase{p: p(1, 1, 2, 3), active: all, change: isr(1, 2, 3)}, "")
	f("a follower leaves", changeCase{p: p(1, 1, 2, 3), active: all, change: isr(1, 3)}, "leader 1/0 isr [1 3] elr [] last [] replicas [1 2 3]+[]-[]")
	f("a follower leaves, before 3.6", changeCase{p: p(1, 1, 2, 3), active: all, level: 11, change: isr(1, 3)}, "leader 1/1 isr [1 3] elr [] last [] replicas [1 2 3]+[]-[]")
	f("a follower comes, before 3.6", changeCase{p: p(1, 1, 2), active: all, level: 11, change: isr(1, 2, 3)}, "leader 1/0 isr [1 2 3] elr [] last [] replicas [1 2 3]+[]-[]")
	f("the leader leaves", changeCase{p: p(1, 1, 2, 3), active: all, change: isr(3, 2)}, "leader 2/1 isr [3 2] elr [] last [] replicas [1 2 3]+[]-[]")
	f("the first in sync is fenced", changeCase{p: p(1, 1, 2, 3), active: []int32{1, 3}, change: isr(2, 3)}, "leader 3/1 isr [2 3] elr [] last [] replicas [1 2 3]+[]-[]")
	f("the last in sync leaves: it stays in the list", changeCase{p: p(1, 1), active: []int32{2, 3}, change: isr()}, "leader -1/1 isr [1] elr [] last [] replicas [1 2 3]+[]-[]")
	f("it is back", changeCase{p: p(-1, 1), active: all, change: isr(1)}, "leader 1/1 isr [1] elr [] last [] replicas [1 2 3]+[]-[]")
	f("others are back", changeCase{p: p(-1, 1), active: []int32{2, 3}, change: isr(1)}, "")
	f("others may lead all the same", changeCase{p: p(-1, 1), active: []int32{3}, change: held(electUnclean)}, "leader 3/1 isr [3] elr [] last [] replicas [1 2 3]+[]-[] recovering")
	f("unclean election allowed but not needed", changeCase{p: p(2, 2), active: all, change: held(electUnclean)}, "")
	f("unclean election allowed, no active replica", changeCase{p: p(-1, 1), active: []int32{4}, change: held(electUnclean)}, "")
	f("preferred", changeCase{p: p(2, 1, 2), active: all, change: held(electPreferred)}, "leader 1/1 isr [1 2] elr [] last [] replicas [1 2 3]+[]-[]")
	f("preferred leads", changeCase{p: p(1, 1, 2), active: all, change: held(electPreferred)}, "")
	f("preferred is not in sync", changeCase{p: p(2, 2), active: all, change: held(electPreferred)}, "")
	f("preferred is fenced", changeCase{p: p(2, 1, 2), active: []int32{2}, change: held(electPreferred)}, "")
	f("preferred is not in sync, no leader", changeCase{p: p(-1, 3), active: all, change: held(electPreferred)}, "leader 3/1 isr [3] elr [] last [] replicas [1 2 3]+[]-[]")
	f("a new epoch", changeCase{p: p(1, 1, 2), active: all, change: func(c *partitionChange) { c.newEpoch = true }}, "leader 1/1 isr [1 2] elr [] last [] replicas [1 2 3]+[]-[]")
	f("another comes before the election", changeCase{p: p(-1, 2, 3), active: all, change: func(c *partitionChange) { c.first = 3 }}, "leader 3/1 isr [2 3] elr [] last [] replicas [1 2 3]+[]-[]")

	// KIP-966
	with := func(minISR int, p metadata.Partition, active []int32, change func(*partitionChange)) changeCase {
		return changeCase{p: p, active: active, elr: true, minISR: minISR, change: change}
	}
	f("enough are left", with(2, p(1, 1, 2, 3), all, isr(1, 2)), "leader 1/0 isr [1 2] elr [] last [] replicas [1 2 3]+[]-[]")
	f("too few are left", with(2, p(1, 1, 2), all, isr(1)), "leader 1/0 isr [1] elr [2] last [] replicas [1 2 3]+[]-[]")
	two := metadata.Partition{Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}, ELR: []int32{2}}
	f("all of its own few replicas are enough (KAFKA-21266)", with(3, two, all, isr(1, 2)), "leader 1/0 isr [1 2] elr [] last [] replicas [1 2]+[]-[]")
	f("the ISR becomes empty", with(2, elr(1, []int32{1}, []int32{2}, nil), nil, isr()), "leader -1/1 isr [] elr [1 2] last [1] replicas [1 2 3]+[]-[]")
	f("all leave at once", with(3, p(2, 1, 2, 3), nil, isr()), "leader -1/1 isr [] elr [1 2 3] last [2] replicas [1 2 3]+[]-[]")
	f("with one that must be in sync", with(1, p(1, 1), nil, isr()), "leader -1/1 isr [] elr [1] last [1] replicas [1 2 3]+[]-[]")
	f("an eligible one is back", with(2, elr(-1, nil, []int32{1, 2}, []int32{1}), []int32{2, 3}, isr()), "leader 2/1 isr [2] elr [1] last [] replicas [1 2 3]+[]-[]")
	f("and commits alone", with(1, elr(-1, nil, []int32{1, 2}, []int32{1}), []int32{2, 3}, isr()), "leader 2/1 isr [2] elr [] last [] replicas [1 2 3]+[]-[]")
	f("one that is not eligible is back", with(2, elr(-1, nil, []int32{1, 2}, []int32{1}), []int32{3}, isr()), "")
	f("the ELR is not used while the ISR has a member", with(2, elr(1, []int32{1}, []int32{2}, nil), []int32{2, 3}, isr(1)), "leader -1/1 isr [1] elr [2] last [] replicas [1 2 3]+[]-[]")
	f("one of them is in sync again", with(3, elr(1, []int32{1}, []int32{2, 3}, nil), all, isr(1, 3)), "leader 1/0 isr [1 3] elr [2] last [] replicas [1 2 3]+[]-[]")
	f("enough are in sync again", with(2, elr(1, []int32{1}, []int32{2, 3}, nil), all, isr(1, 3)), "leader 1/0 isr [1 3] elr [] last [] replicas [1 2 3]+[]-[]")
	lost := func(id int32, isr ...int32) func(*partitionChange) {
		return func(c *partitionChange) { c.isr, c.lost = isr, id }
	}
	f("back after an unclean stop", with(2, elr(-1, nil, []int32{1, 2}, []int32{1}), nil, lost(2)), "leader -1/0 isr [] elr [1] last [1] replicas [1 2 3]+[]-[]")
	f("of the last in sync", with(2, p(1, 1), nil, lost(1)), "leader -1/1 isr [] elr [] last [1] replicas [1 2 3]+[]-[]")
	f("the last known leader is elected if the ELR is empty", with(2, elr(-1, nil, nil, []int32{1}), []int32{1, 3}, isr()), "leader 1/1 isr [1] elr [] last [] replicas [1 2 3]+[]-[] recovering")
	f("another one does not", with(2, elr(-1, nil, nil, []int32{1}), []int32{3}, isr()), "")
	f("no election among several last known leaders", with(2, elr(-1, nil, nil, []int32{1, 2}), []int32{1, 2}, isr()), "")
	f("the last known leader waits while the ELR has a member", with(2, elr(-1, nil, []int32{2}, []int32{1}), []int32{1}, isr()), "")
	f("the ELR takes precedence over an unclean election", with(2, elr(-1, nil, []int32{3}, nil), all, held(electUnclean)), "leader 3/1 isr [3] elr [] last [] replicas [1 2 3]+[]-[]")
	f("unclean empties the list", with(2, elr(-1, nil, []int32{3}, []int32{3}), []int32{2}, held(electUnclean)), "leader 2/1 isr [2] elr [] last [] replicas [1 2 3]+[]-[] recovering")
	f("the feature is off again", changeCase{p: elr(1, []int32{1}, []int32{2}, []int32{3}), active: all, minISR: 2, change: isr(1)}, "leader 1/0 isr [1] elr [] last [] replicas [1 2 3]+[]-[]")
	f("the feature is off again, empty ISR", changeCase{p: elr(-1, nil, []int32{2}, []int32{3}), active: all, minISR: 2, change: isr()}, "leader 2/1 isr [2] elr [] last [] replicas [1 2 3]+[]-[]")
}
