package mirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// observed has the inputs of a partition's status. The log has the offsets 1 to 4.
type observed struct {
	*fixture
	r      remote
	copied replica.MirrorStatus
}

// statusRow checks the status of a partition that is 3 records behind and is being fetched, after change.
func statusRow(t *testing.T, name string, change func(*observed), want string) {
	scenario(t, name, func(f *fixture) {
		o := &observed{fixture: f, r: remote{md: sourceWith(source.Topic{ID: idT, Partitions: ledIn(3)})}}
		o.copied = replica.MirrorStatus{Verified: true, SourceEnd: 8, SourceEpoch: 3, Contact: ago(0), Fetched: ago(0)}
		change(o)
		v, p := f.view()
		wantText(f.T, f.l.copyStatus(v, &o.r, p, &commitlog.Offsets{LogStart: 1, HighWatermark: 5, End: 5}, o.copied, time.Now()), want)
	})
}

func TestContactWithDeposedLeaderDoesNotCount(t *testing.T) {
	f := func(name string, change func(*observed), age time.Duration) {
		start := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // of virtual time
		statusRow(t, name, change, fmt.Sprintf("lastContact:%d,", start.Add(-age).UnixMilli()))
	}
	f("current leader", func(*observed) {}, 0)
	f("unreachable", func(o *observed) { o.copied.Err = errDown }, 0)
	f("later epoch", func(o *observed) { o.copied.SourceEpoch = 2 }, deposedMax)
	f("fenced", func(o *observed) { o.copied.Err = replica.ErrFencedLeaderEpoch }, deposedMax)
	f("confirmed by records", func(o *observed) { o.copied.SourceEpoch, o.copied.Confirmed = 2, ago(time.Second) }, time.Second)
	f("successor was polled", func(o *observed) {
		o.copied.SourceEpoch, o.copied.Contact, o.copied.Err = 2, ago(time.Second), replica.ErrFencedLeaderEpoch
		o.r.ends = map[topic.Partition]sourceEnd{t0: {9, ago(0), 3}}
	}, 0)
}

func TestLag(t *testing.T) {
	const unknown, three, ms = "lag:{records:null,seconds:null}", "lag:{records:3,", time.Millisecond
	f := func(name string, change func(*observed), want string) { statusRow(t, name, change, want) }
	idle := func(name string, change func(*observed), want string) {
		f(name, func(o *observed) { o.copied.Verified = false; change(o) }, want)
	}
	f("behind", func(*observed) {}, "lag:{records:3,seconds:null},records:4,remainingSeconds:null...verified:true")
	f("current", func(o *observed) { o.copied.SourceEnd = 5 }, "lag:{records:0,seconds:0},records:4,remainingSeconds:0")
	f("source has deleted some", func(o *observed) { o.copied.SourceStart = 7 }, "lag:{records:1,")
	f("age", func(o *observed) { o.copied.Current, o.copied.LastTimestamp = ago(9000*ms), ago(2500*ms) }, "seconds:2.5}")
	f("fetched in time", func(o *observed) { o.copied.Fetched = ago(pollInterval) }, "verified:true")
	f("fetched too long ago", func(o *observed) { o.copied.Fetched = ago(pollInterval + ms) }, "verified:false")
	f("empty responses under a quota", func(o *observed) { o.copied.SourceEnd, o.copied.Contact = 5, ago(contactMax+ms) }, unknown)
	f("fetches outlast polls", func(o *observed) { o.r.err = errDown }, three)
	f("failed", func(o *observed) { failed(o.fixture) }, "state:failed,reason:diverged,"+unknown)
	f("newer poll", func(o *observed) { o.copied.Contact--; o.r.ends = map[topic.Partition]sourceEnd{t0: {9, ago(0), 3}} }, "lag:{records:4,")
	f("poll as old as fetch", func(o *observed) { o.r.ends = map[topic.Partition]sourceEnd{t0: {9, ago(0), 3}} }, three)
	f("promoted", func(o *observed) { promoted(o.fixture) }, "lag:{records:0,...sourceEnd:8")
	f("failed over", func(o *observed) { failedOver(o.fixture) }, "sourceEnd:-1")
	f("falling", func(o *observed) {
		o.l.trends.begin()
		o.l.trends.observe(t0, 13, true, time.Now().Add(-trendWindow))
		o.l.trends.observe(t0, 3, true, time.Now())
	}, "remainingSeconds:1.5")
	idle("recent end", func(o *observed) { o.copied.Contact = ago(contactMax) }, three)
	idle("old end", func(o *observed) { o.copied.Contact = ago(contactMax + ms) }, unknown)
	idle("no contact", func(o *observed) { o.copied.Contact = 0 }, unknown+"...sourceEnd:-1")
	idle("source down", func(o *observed) { o.r.err = errDown }, unknown)
	idle("source is shorter", func(o *observed) { o.copied.SourceEnd = 4 }, unknown)
	idle("stopped at the same end", func(o *observed) { o.copied.SourceEnd = 5 }, unknown)
	idle("paused at the same end", func(o *observed) { o.copied.SourceEnd = 5; paused(o.fixture) }, "state:paused,lag:{records:0,")
	deleted := func(name string, age time.Duration, want string) {
		idle(name, func(o *observed) {
			o.addU(1) // a source that has lost all topics counts as a failure
			o.topic.Gone = ago(time.Minute)
			o.store()
			o.r.md, o.r.contact = sourceWith(source.Topic{Err: source.ErrUnknownTopic}), ago(age)
		}, "state:deleted..."+want)
	}
	deleted("deleted at the source", contactMax, "lag:{records:0,")
	deleted("deleted before an outage", contactMax+ms, unknown)
	idle("throttled at the same end", func(o *observed) { o.copied.SourceEnd = 5; throttle(o.l) }, "lag:{records:0,")
}

func throttle(l *link) {
	l.source.Quota.SetRate(1)
	l.source.Quota.Charge(1000)
}

func TestReasons(t *testing.T) {
	f := func(change func(*observed), want string) {
		statusRow(t, want, func(o *observed) { o.copied.Verified = false; change(o) }, want)
	}
	f(func(*observed) {}, "state:mirroring,reason:waiting for the source's leader")
	f(func(o *observed) { throttle(o.l) }, "reason:waiting for the bandwidth limit")
	f(func(o *observed) { o.copied.Err = errDown }, "reason:it is down")
	f(func(o *observed) { o.r.md = nil }, "reason:the source has not responded yet")
	f(func(o *observed) { o.r.err = errDown }, "state:mirroring,reason:cannot reach the source")
	f(func(o *observed) { o.r.md.ClusterID = "other" }, "state:failed,reason:the source's address leads to")
	f(func(o *observed) { o.copied.Failure = &replica.MirrorFailure{Reason: "truncated"} }, "state:failed,reason:truncated")
	f(func(o *observed) { o.partition.Recovering = true; failed(o.fixture) }, "reason:recovering: diverged")
	f(func(o *observed) { restoring(o.fixture) }, "reason:gregor backup restore sends")
}

func TestDescribe(t *testing.T) {
	describe := mirroring.Request{Action: mirroring.Describe}
	scenario(t, "partitions of several brokers", func(f *fixture) {
		f.apply(brokerRecord(2))
		f.addU(1, 1, 2, -1)
		f.fetch()
		wantText(f.T, f.l.m.Local(), "numTopics:2,numPartitions:3")
		wantText(f.T, f.serve(describe), "numPartitions:5,lag:{records:null...its leader, broker 2, has not reported it...has no leader in this cluster"+
			"...error:broker 2 does not respond},problems:[broker 2 does not report")
		reported := []mirroring.Partition{{Partition: 1, Reason: "former leader"}, {Partition: 2, Reason: "from 2"}}
		f.peer.Mirrors = []mirroring.Mirror{{Topics: []mirroring.Topic{{Name: "u", Partitions: reported}}}}
		s := f.serve(describe).Mirrors[0]
		wantText(f.T, s.Problems, "")
		wantText(f.T, s.Topics[1].Partitions[1].Reason, "")
		wantText(f.T, s.Topics[1].Partitions[2].Reason, "from 2")
		wantText(f.T, f.serve(mirroring.Request{Action: mirroring.Describe, Topics: "t"}), "numTopics:1,numPartitions:1,lag:{records:0")
	})
	scenario(t, "overridden configs and notices", func(f *fixture) {
		f.topic.Configs = map[string]string{"retention.ms": "1", "segment.ms": "1"}
		f.configure("retention.ms", "1")
		f.configure("segment.ms", "2")
		f.configure("segment.bytes", "2")
		paused(f)
		wantText(f.T, f.serve(describe), "state:paused...overriddenConfigs:[segment.ms]...synced:0},notices:[mirror m: it is paused")
	})
	wantText(t, unreported(0), "its leader, broker 0")
	wantEqual(t, mergeGroups([]mirroring.Groups{{Synced: 7}, {Synced: 5}, {Synced: 6}}).Synced, 5)
	wantText(t, mergeGroups(nil).Error, "")
	wantText(t, mergeGroups([]mirroring.Groups{{Error: "denied", Unserved: []int32{1}}}).Error, "denied")
}

func TestProblems(t *testing.T) {
	const ms = time.Millisecond
	row := func(name string, prepare func(*fixture), want string) {
		scenario(t, name, func(f *fixture) {
			f.fetch()
			prepare(f)
			list := f.l.m.Problems()
			wantText(f.T, list, want)
			if len(list) > 1 {
				f.Errorf("got several problems: %v", list)
			}
		})
	}
	polled := func(f *fixture) { time.Sleep(pollInterval); f.l.poll() }
	stalledFor := func(d time.Duration) func(*fixture) {
		return func(f *fixture) { f.l.trends.begin(); f.l.trends.observe(t0, 0, false, time.Now().Add(-d)) }
	}
	missed := func(d time.Duration) func(*fixture) {
		return func(f *fixture) { f.partition.Missed = &mirroring.Missed{First: 2, End: 4, Time: ago(d)}; f.store() }
	}
	blindFor := func(d time.Duration) func(*fixture) {
		return func(f *fixture) { f.l.discovery.store(discovered{err: errDown, failingSince: time.Now().Add(-d)}) }
	}
	grows := func(f *fixture) { f.atSource(func(t *fakeTopic) { t.end++ }); polled(f) }
	widens := func(f *fixture) { f.atSource(func(t *fakeTopic) { t.partitions++ }); polled(f) }
	skips := func(f *fixture) { f.l.discovery.store(discovered{skipped: map[string]string{"u": "conflict"}}) }
	row("healthy", unchanged, "")
	row("failed", failed, "failed and keep their records: 1, the first is t-0: diverged...gregor mirror recover m")
	row("all topics recreated", func(f *fixture) { f.topic.Gone = ago(0); f.store(); recreated(f); f.fetch() }, "failed and keep their records...undelete the topic at the source")
	row("briefly stalled", stalledFor(stallMax), "")
	row("stalled", stalledFor(stallMax+ms), "severity:warning...not being copied")
	row("paused", both(paused, stalledFor(time.Hour)), "severity:notice...it is paused")
	row("paused for long", func(f *fixture) { paused(f); time.Sleep(behindMax + ms) }, "severity:warning...it is paused")
	row("paused and closed", both(paused, closed), "")
	keepsMore := func(f *fixture) { f.mirror.LocalRetention, f.mirror.DelayMs = true, nil }
	row("missed", missed(missedWarnsFor-ms), "severity:warning...deleted the offsets 2 to 3")
	purged := both(missed(0), func(f *fixture) { f.partition.Missed.Purged = true; f.store() })
	row("purged", purged, "severity:notice")
	row("purged, but meant to be kept", both(keepsMore, purged), "severity:warning")
	row("missed long ago", missed(missedWarnsFor), "")
	row("discovery fails briefly", blindFor(stallMax), "severity:notice")
	row("discovery fails", blindFor(stallMax+ms), "severity:warning...cannot look for new topics")
	row("discovery of a closed mirror", both(closed, blindFor(time.Hour)), "")
	row("source down", func(f *fixture) { sourceDown(f); f.l.poll(); both(stalledFor(time.Hour), blindFor(time.Hour))(f) }, "not being copied")
	row("skipped topic", skips, "topics that it cannot follow: 1")
	row("skipped topic of a closed mirror", both(closed, skips), "")
	row("promoting", promoting, "")
	row("promoted", both(promoted, polled), "")
	row("written after promotion", both(promoted, grows), "it ends at offset 6 there, and was promoted at 5")
	row("written after failover", both(failedOver, grows), "")
	row("partition added after promotion", both(promoted, widens), "t-1: the source has added it")
	row("partition added before promotion", widens, "")
	row("restoring", restoring, "incomplete and read-only...1, the first is t")
	row("restored", both(restoring, failedOver), "")

	scenario(t, "groups", func(f *fixture) {
		lasting := func(g mirroring.Groups) (list []bool) {
			for _, found := range f.l.findings(&mirroring.Mirror{Groups: g}, nil) {
				list = append(list, found.lasting)
			}
			return list
		}
		denied := mirroring.Groups{Error: "denied"}
		time.Sleep(stallMax)
		wantText(f.T, lasting(denied), "[false]")
		time.Sleep(ms)
		wantText(f.T, lasting(denied), "[true]")
		wantText(f.T, lasting(mirroring.Groups{Synced: ago(stallMax + ms)}), "[true]")
		wantText(f.T, lasting(mirroring.Groups{Synced: ago(stallMax)}), "")
		closed(f)
		wantText(f.T, lasting(denied), "")
	})
}
