package controller

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func noBestLog(topic.Partition) bestlog.Decision { return bestlog.Decision{Best: bestlog.NoBroker} }

// offlineImage has one partition without leader, ISR and ELR in leader epoch 7. Its last leader is broker 1. There is one
// active broker with a replica for each argument, which says whether that broker reports its logs.
func offlineImage(t *testing.T, reporting ...bool) (*metadata.Image, *metadata.Topic) {
	p := &metadata.PartitionRecord{TopicID: uuid.UUID{1}, Leader: metadata.NoLeader, LeaderEpoch: 7, LastKnownELR: []int32{1}}
	records := []metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1}}
	for i, reports := range reporting {
		b := &metadata.RegisterBrokerRecord{BrokerID: int32(i + 1), BrokerEpoch: 1}
		if reports {
			b.Features = []metadata.BrokerFeature{AnnounceLogReports()}
		}
		records, p.Replicas = append(records, b), append(p.Replicas, b.BrokerID)
	}
	img, _, err := metadata.NewImage("").Apply(append(records, &metadata.TopicRecord{Name: "t", TopicID: p.TopicID}, p), 10, 1)
	if err != nil {
		t.Fatal(err)
	}
	return img, img.Topic("t")
}

func TestBrokersWithoutLogReportsKeepKafkasRules(t *testing.T) {
	f := func(want int32, reporting ...bool) {
		t.Helper()
		img, top := offlineImage(t, reporting...)
		changes := &partitionChanges{img: img, elr: true, rules: func(string) TopicRules { return TopicRules{} }}
		if got := changes.of(top, top.Partitions[0]).outcome().Leader; got != want {
			t.Errorf("reporting %v: got leader %d before any report, want %d", reporting, got, want)
		}
	}
	f(1, false, true, true)
	f(1, true, false, false)
	f(1, true)
	f(metadata.NoLeader, true, true, false)
}

func TestOutdatedLogReportsAreIgnored(t *testing.T) {
	f := func(brokerEpoch int64, leaderEpoch, laterEpochs int32, want bestlog.State) {
		t.Helper()
		img, top := offlineImage(t, true, true)
		s, now := &logSurvey{outages: map[partitionKey]*outage{}}, time.Unix(1, 0)
		s.store(img, &metadata.Broker{ID: 1, Epoch: brokerEpoch}, &bestlog.Report{TopicID: top.ID, LeaderEpoch: leaderEpoch}, now)
		later := *top.Partitions[0]
		later.LeaderEpoch += laterEpochs
		list, _ := s.replicas(img, &metadata.Topic{ID: top.ID, Partitions: []*metadata.Partition{&later}}, 0, now)
		if got := list[0].State; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(1, 7, 0, bestlog.Reported)
	f(0, 7, 0, bestlog.Silent)
	f(1, 5, 0, bestlog.Silent)
	f(1, 7, 2, bestlog.Silent)
}

// Without ELR, the last member of the ISR stays there after a crash, but may have lost committed records.
func TestCrashedLastISRMemberWaitsForComparison(t *testing.T) {
	f := func(crashed int32, want bool) {
		t.Helper()
		img, top := offlineImage(t, true, true, true)
		p := *top.Partitions[0]
		p.ISR, p.LastKnownELR = []int32{1}, nil
		changes := &partitionChanges{img: img, rules: func(string) TopicRules { return TopicRules{} }}
		c := changes.of(top, &p).without(crashed)
		c.lost = crashed
		after := p
		c.keepLastISR(&after)
		if got := hasUnverifiedISR(&after); got != want {
			t.Errorf("after a crash of broker %d: got %+v, want an unverified ISR: %t", crashed, after, want)
		}
	}
	f(1, true)
	f(2, false)
}
