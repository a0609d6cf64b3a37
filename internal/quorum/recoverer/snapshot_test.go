package recoverer

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
)

func TestRewritePartition(t *testing.T) {
	type ids = []int32
	f := func(name string, w rewrite, p metadata.PartitionRecord, want string) {
		t.Helper()
		w.epoch, p.Replicas, p.CleanEpochs = million, ids{1, 2, 3}, 5
		w.partition(&p)
		got := fmt.Sprintf("leader=%d isr=%v elr=%v last=%v recovering=%d", p.Leader, p.ISR, p.EligibleLeaderReplicas, p.LastKnownELR, p.LeaderRecoveryState)
		if got != want || p.LeaderEpoch != million || p.PartitionEpoch != million || p.CleanEpochs != 0 {
			t.Errorf("%s: got %s in %+v, want %s in the new epochs", name, got, p, want)
		}
	}
	led := metadata.PartitionRecord{Leader: 2, ISR: ids{1, 2}}
	offline := metadata.PartitionRecord{Leader: -1, EligibleLeaderReplicas: ids{3}, LastKnownELR: ids{1}}
	f("standalone", rewrite{standalone: true}, led, "leader=2 isr=[1 2] elr=[] last=[] recovering=0")
	f("with ELR", rewrite{elr: true, surveyed: ids{1, 2}}, led, "leader=-1 isr=[] elr=[] last=[2] recovering=0")
	f("without ELR", rewrite{surveyed: ids{1, 2}}, led, "leader=-1 isr=[2] elr=[] last=[] recovering=1")
	f("leader not surveyed", rewrite{elr: true, surveyed: ids{1, 3}}, led, "leader=-1 isr=[] elr=[] last=[1] recovering=0")
	f("no candidate surveyed", rewrite{elr: true, surveyed: ids{3}}, led, "leader=-1 isr=[] elr=[] last=[2] recovering=0")
	f("leader lost", rewrite{elr: true, lost: ids{2}}, led, "leader=-1 isr=[] elr=[] last=[1] recovering=0")
	f("sole replica in sync", rewrite{elr: true, lost: ids{2, 3}}, led, "leader=-1 isr=[1] elr=[] last=[] recovering=0")
	f("sole replica out of sync", rewrite{elr: true, lost: ids{1, 2}}, led, "leader=-1 isr=[] elr=[] last=[] recovering=0")
	f("sole replica eligible", rewrite{elr: true, lost: ids{1, 2}}, offline, "leader=-1 isr=[3] elr=[] last=[] recovering=0")
	f("sole replica last known", rewrite{elr: true, lost: ids{2, 3}}, offline, "leader=-1 isr=[] elr=[] last=[1] recovering=0")
	f("offline", rewrite{elr: true}, offline, "leader=-1 isr=[] elr=[] last=[3] recovering=0")
}

func TestSnapshot(t *testing.T) {
	snapshot := func(m mode.Mode, lost []int32, nodes ...*node) *metalog.Copy {
		s := surveyOf(nodes...)
		return must(metalog.DecodeCopy(must(s.snapshot(decide(s, nil), lost, metalog.Options{Mode: m, Now: time.Now})), "c"))
	}
	changed := func(r metadata.Record) *metalog.Copy {
		c := *newer
		c.Image = imageOf(append(slices.Collect(c.Image.Records()), r)...)
		return &c
	}
	source := changed(&metadata.ProducerIdsRecord{NextProducerID: 1000})
	c := snapshot(mode.Voter, []int32{3}, controller(1, older).with(func(n *node) { n.NextProducerID = 7000 }), broker(4, source))
	if c.End != (metalog.OffsetAndEpoch{Offset: metadata.SkippedIDs + 20, Epoch: million}) || c.Image.NextProducerID != metadata.SkippedIDs+7000 || !c.Includes(&newer.Extent) {
		t.Errorf("got %+v and the producer ID %d, want a continuation far above all reports", c.Extent, c.Image.NextProducerID)
	}
	if c.Image.NumTopics() != 2 || c.Image.Broker(3) != nil || !c.Image.Broker(4).Fenced || !reflect.DeepEqual(c.Voters, []metalog.VoterInfo{voterOf(1)}) {
		t.Errorf("got the voters %v and the brokers %v, want voter 1 and the fenced brokers 4 and 5", c.Voters, c.Image.Brokers())
	}

	c = snapshot(mode.Standalone, nil, controller(1, older).with(func(n *node) { n.UsedEpoch = 2 * million }))
	if c.End.Offset != 3*metadata.SkippedIDs || c.Image.NextProducerID != 3*metadata.SkippedIDs || c.Image.Broker(4).Fenced {
		t.Errorf("third recovery of a standalone node: got %+v, the producer ID %d and %+v", c.End, c.Image.NextProducerID, c.Image.Broker(4))
	}

	static := *older
	static.Voters = nil
	if c = snapshot(mode.Voter, nil, controller(1, &static)); c.Voters != nil {
		t.Errorf("got the voters %v for a static quorum, want none", c.Voters)
	}

	replicated := &metadata.PartitionRecord{TopicID: metatest.TopicID(1), PartitionID: 1, Replicas: []int32{4, 5}, ISR: []int32{4, 5}, Leader: 4, Directories: make([]uuid.UUID, 2)}
	for level, wantISR := range [][]int32{{4}, nil} {
		source = changed(replicated)
		source.Image = imageOf(append(slices.Collect(source.Image.Records()), &metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: int16(level)})...)
		if p := snapshot(mode.Voter, nil, controller(1, source)).Image.Topic("topic-1").Partitions[1]; !slices.Equal(p.ISR, wantISR) {
			t.Errorf("ELR level %d: got %+v, want the ISR %v", level, p, wantISR)
		}
	}
}

func TestVoterInfo(t *testing.T) {
	f := func(name string, self, want metalog.VoterInfo, before ...metalog.VoterInfo) {
		t.Helper()
		if got := voterInfo(self, before); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	standalone := metalog.VoterInfo{NodeID: 1, DirectoryID: uuid.UUID{7}}
	moved := metalog.VoterInfo{Identity: standalone.Identity, Endpoints: voterOf(9).Endpoints}
	f("new address and disk", moved, moved, voterOf(1))
	f("standalone", standalone, voterOf(1), voterOf(1), voterOf(2))
	f("standalone and no voter", standalone, standalone, voterOf(2))
}

func TestHighestEpoch(t *testing.T) {
	for _, epochs := range [][2]int32{{7, 3}, {3, 7}} {
		records := metatest.TopicRecords(1)
		p := records[1].(*metadata.PartitionRecord)
		p.LeaderEpoch, p.PartitionEpoch = epochs[0], epochs[1]
		if got := highestEpoch(imageOf(append(records, metatest.TopicRecords(2)...)...)); got != 7 {
			t.Errorf("got %d for the epochs %v, want 7", got, epochs)
		}
	}
}
