package mirror

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The source's partition ends at offset 5.
func TestPartitionObstacles(t *testing.T) {
	f := func(p mirroring.Partition, want string, waits bool) {
		t.Helper()
		s, ends := &mirroring.Mirror{Topics: []mirroring.Topic{{Name: "t", Partitions: []mirroring.Partition{p}}}}, map[topic.Partition]int64{t0: 5}
		wantText(t, partitionObstacles(s, ends), want)
		wantEqual(t, mayCatchUp(s, ends), waits)
	}
	at := func(highWatermark int64, missed *mirroring.Missed) mirroring.Partition {
		return mirroring.Partition{Verified: true, HighWatermark: highWatermark, Missed: missed}
	}
	f(at(5, nil), "", false)
	f(at(6, nil), "", false)
	f(at(4, nil), "t-0 lacks 1 records", true)
	f(at(2, &mirroring.Missed{First: 2, End: 5}), "t-0 lacks 3 records", true)
	f(at(2, &mirroring.Missed{First: 2, End: 4}), "t-0 lacks 3 records", true)
	f(at(5, &mirroring.Missed{First: 2, End: 5}), "", false)
	f(mirroring.Partition{HighWatermark: 5, Reason: "no leader"}, "t-0 is not being copied: no leader", true)
	f(mirroring.Partition{State: mirroring.Failed}, "t-0 is not being copied", false)
	f(mirroring.Partition{State: mirroring.Promoting, Verified: true, HighWatermark: 5, Transactions: make([]mirroring.Transaction, 1)}, "", false)
	f(mirroring.Partition{State: mirroring.Promoted, Verified: true, HighWatermark: 5, Transactions: make([]mirroring.Transaction, 1)}, "", false)
	f(mirroring.Partition{Partition: 1, Verified: true}, "t-0 has no copy yet", false)
}

func TestPromotionObstacles(t *testing.T) {
	row := func(name string, prepare func(*fixture), obstacle, warning string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			prepare(f)
			resp := f.serve(mirroring.Request{Action: mirroring.Promote, Execute: true})
			wantText(f.T, resp.Promotion.Obstacles, obstacle)
			wantText(f.T, resp.Promotion.Warnings, warning)
			wantEqual(f.T, strings.HasPrefix(resp.Error, "nothing was promoted"), obstacle != "")
			wantEqual(f.T, slices.ContainsFunc(f.changes, func(c mirrorstate.Change) bool { return c.Promote != nil }), obstacle == "")
		})
	}
	peerWith := func(g mirroring.Groups) func(*fixture) {
		return func(f *fixture) { f.peer.Mirrors = []mirroring.Mirror{{Groups: g}}; f.apply(brokerRecord(2)) }
	}
	row("complete", unchanged, "", "")
	row("catches up", func(f *fixture) { f.atSource(func(t *fakeTopic) { t.write(0, nil) }) }, "", "")
	row("lag", func(f *fixture) { f.atSource(func(t *fakeTopic) { t.end += 2 }) }, "[t-0 lacks 2 records]", "")
	row("transaction", openTransaction, "open transaction of producer 7 since offset 5", "")
	row("paused", paused, "[the mirror is paused", "")
	row("source down", sourceDown, "cannot read the source's topics...cannot reach the source", "")
	row("one broker down", func(f *fixture) { f.stopSource(2) }, "cannot reach broker 2 of the source", "")
	row("recreated", recreated, "created it again", "")
	row("new partition", func(f *fixture) { f.atSource(func(t *fakeTopic) { t.partitions = 2 }) }, "[t-1 has no copy yet]", "")
	row("20 obstacles", func(f *fixture) { f.atSource(func(t *fakeTopic) { t.partitions = 21 }) }, "t-20 has no copy yet]", "")
	row("21 obstacles", func(f *fixture) { f.atSource(func(t *fakeTopic) { t.partitions = 22 }) }, "t-20 has no copy yet,and 1 more]", "")
	row("skipped topic", func(f *fixture) {
		f.remote.change(func() { f.remote.topics["u"] = &fakeTopic{id: idT, partitions: 1} })
	}, "is selected, but not copied", "")
	row("source is a current copy", sourceIsCopy(0), "", "")
	row("source is a lagging copy", sourceIsCopy(1), "topic t is itself a copy", "")
	row("groups fail", peerWith(mirroring.Groups{Error: "denied"}), "the offsets of groups cannot be copied: denied", "")
	row("groups run", peerWith(mirroring.Groups{Running: []string{"g"}}), "", "still have members at the source: 1")
	row("silent broker", func(f *fixture) { f.apply(brokerRecord(2)) }, "cannot be copied: broker 2: ", "broker 2 does not report")
	row("producers run", func(f *fixture) {
		time.AfterFunc(quietFor/2, func() { f.atSource(func(t *fakeTopic) { t.write(0, nil) }) })
	}, "the source is still being written to", "")
	row("leaders disagree", func(f *fixture) {
		onResponse(f.remote, func(broker int32, r *kmsg.MetadataResponse) {
			r.Topics[0].Partitions[0].Leader = broker
			r.Topics[0].Partitions[0].LeaderEpoch += broker
		})
	}, "disagree about the leaders of topic t", "")
	row("end unreadable", func(f *fixture) {
		onResponse(f.remote, func(_ int32, r *kmsg.ListOffsetsResponse) { r.Topics = nil })
	}, "cannot read the end of t-0", "")
}

func TestPromotionCommands(t *testing.T) {
	row := func(name string, prepare func(*fixture), r mirroring.Request, changes, want string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			prepare(f)
			resp := f.serve(r)
			wantText(f.T, resp.Error, "")
			wantText(f.T, resp.Promotion, want)
			f.wantChanges(changes)
		})
	}
	completes := func(f *fixture) { f.onChange = func(mirrorstate.Change) { f.partition.Markers = 2; failedOver(f) } }
	promote, failover := mirroring.Request{Action: mirroring.Promote, Execute: true}, mirroring.Request{Action: mirroring.Failover, Execute: true}
	const ofT = "promote:{topics:[[1,...]]"
	row("dry run", unchanged, mirroring.Request{Action: mirroring.Promote}, "", "synced:0},done:false")
	row("planned", completes, promote, ofT+",planned:true,close:true}", "state:promoted...promotedAt:5,markers:2...done:true")
	row("some topics", completes, mirroring.Request{Action: mirroring.Promote, Execute: true, Topics: "t"}, ofT+",planned:true}", "done:true")
	row("failover", both(sourceDown, completes), failover, ofT+",close:true}", "done:true")
	deleted := func(f *fixture) {
		f.onChange = func(mirrorstate.Change) { f.apply(&metadata.RemoveTopicRecord{TopicID: idT}) }
	}
	row("deleted meanwhile", deleted, failover, ofT, "topics:[]...the copy of topic t was deleted while this command ran...done:true")
	row("not complete in time", unchanged, failover, ofT, "done:false")
	row("repeated", both(sourceDown, both(failedOver, closed)), promote, "promote:{topics:null", "lag:{records:null...lag:{records:null...done:true")
	row("only closing remains", both(sourceDown, failedOver), mirroring.Request{Action: mirroring.Promote}, "", "cannot reach the source...done:true")
	row("expiring", func(f *fixture) { f.configure("retention.ms", "12600000") }, mirroring.Request{Action: mirroring.Failover}, "", "expiring:2")

	scenario(t, "a topic appears after the check", func(f *fixture) {
		f.addU(1)
		wantText(f.T, f.l.beginPromotion(f.Context(), command{}, []mirroring.Topic{{Name: "t"}}, handover{}), "has just found new topics")
		f.wantChanges("")
	})
}

func TestEarlierPromotionsHaveNoLag(t *testing.T) {
	for _, s := range mirroring.States() {
		p := mirroring.Partition{State: s, Progress: mirroring.NoProgress(), LogEnd: 9, PromotedAt: new(int64(5))}
		topics := []mirroring.Topic{{Partitions: []mirroring.Partition{p}}}
		showEarlierPromotions(topics)
		wantEqual(t, topics[0].Partitions[0].LogEnd, 5)
		wantEqual(t, topics[0].Partitions[0].Lag.Records == nil, s == mirroring.Promoting || s == mirroring.Promoted)
	}
}

func TestLeaderEndsPromotion(t *testing.T) {
	begin := func(f *fixture) {
		f.topic.Epoch = sourceEpoch + metadata.EpochMargin
		promoting(f)
	}
	scenario(t, "open transactions are listed first", func(f *fixture) {
		openTransaction(f)
		wantEqual(f.T, f.l.promoteLed(), true)
		f.wantChanges("")
		begin(f)
		f.result.Rejected = map[int]string{0: "old epoch"}
		wantEqual(f.T, f.l.promoteLed(), false)
		f.wantChanges("aborted:[{producerId:7,firstOffset:5}]}]}]")
		wantEqual(f.T, f.log().Offsets().End, 6)
		f.result.Rejected = nil
		wantEqual(f.T, f.l.promoteLed(), true)
		f.wantChanges("aborted:...promotedAt:6,markers:2")
	})
	scenario(t, "no transaction", func(f *fixture) {
		f.fetch()
		begin(f)
		wantEqual(f.T, f.l.promoteLed(), true)
		wantEqual(f.T, len(f.changes), 1)
		f.wantChanges("promotedAt:5}")
		f.partition.PromotedAt = new(int64(5))
		f.store()
		wantEqual(f.T, f.l.promoteLed(), true)
		f.wantChanges("")
	})
	scenario(t, "the leader epoch has not begun", func(f *fixture) {
		f.topic.Epoch = math.MaxInt32
		promoting(f)
		wantEqual(f.T, f.l.promoteLed(), false)
		f.wantChanges("")
		wantText(f.T, f.l.m.Problems(), "promotion is not complete...the log is not committed yet")
	})
}
