package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	lifetimeSettings = "log.retention.check.interval.ms=20000 log.cleaner.backoff.ms=5000 log.cleaner.dedupe.buffer.size=2097152 "
	lifetimeTiering  = "gregor.tier=file:///tier rlmm.config.remote.log.metadata.topic.num.partitions=1 remote.log.manager.task.interval.ms=10000 "

	// lifetimeMargin is how long before and after a predicted window the tests look for the record.
	lifetimeMargin = time.Second
)

// A lifetime is a fixture with the partition t-0, in whose segments two values fit.
type lifetime struct {
	*fixture
	producer *kgo.Client
}

var lifetimePartition = topic.Partition{Topic: "t"}

// withLifetime runs a test. configs is a space-separated list of the topic's key=value.
func withLifetime(t *testing.T, nodes int, settings, configs string, test func(*lifetime)) {
	t.Helper()
	withConsole(t, nodes, lifetimeSettings+settings, func(f *fixture) {
		f.createTopic("t", 1, strings.Fields("internal.segment.bytes=2500 "+configs)...)
		test(&lifetime{f, f.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())})
	})
}

// put writes one batch for each key. A key that starts with "-" gets a tombstone.
func (f *lifetime) put(keys ...string) { f.Helper(); f.putAt(f.producer, 0, keys...) }

// putAt is like put, with timestamps that are some time from now.
func (f *lifetime) putAt(producer *kgo.Client, shift time.Duration, keys ...string) {
	f.Helper()
	for _, key := range keys {
		r := &kgo.Record{Topic: "t", Key: []byte(strings.TrimPrefix(key, "-")), Timestamp: time.Now().Add(shift)}
		if !strings.HasPrefix(key, "-") {
			r.Value = make([]byte, 1000)
		}
		f.must(producer.ProduceSync(f.Context(), r).FirstErr())
	}
}

func (f *lifetime) begin(id string, keys ...string) *kgo.Client {
	f.Helper()
	producer := f.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	f.must(producer.BeginTransaction())
	f.putAt(producer, 0, keys...)
	return producer
}

func (f *lifetime) end(producer *kgo.Client, how kgo.TransactionEndTry) {
	f.Helper()
	f.must(producer.EndTransaction(f.Context(), how))
	time.Sleep(100 * time.Millisecond)
}

// has reports whether a consumer gets the record at an offset.
func (f *lifetime) has(offset int64) bool {
	c := f.client(kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(offset)}}))
	defer c.Close()
	ctx, cancel := context.WithTimeout(f.Context(), lifetimeMargin/2)
	defer cancel()
	records := c.PollRecords(ctx, 1).Records()
	return len(records) > 0 && records[0].Offset == offset
}

// explain returns the explanation of an offset, which must have reasons with the given codes.
func (f *lifetime) explain(offset int64, codes ...string) *logview.Explanation {
	f.Helper()
	var e logview.Explanation
	target := fmt.Sprint("explain?topic=t&partition=0&offset=", offset)
	f.json(target, &e)
	if *saveDir != "" {
		f.page(target)
	}
	for _, code := range codes {
		if !slices.ContainsFunc(e.Reasons, func(r logview.Reason) bool { return r.Code == code }) {
			f.Fatalf("offset %d lacks the reason %s: %s %+v", offset, code, e.Summary, e.Reasons)
		}
	}
	return &e
}

// within checks that exists is true shortly before a window and false shortly after it.
func (f *lifetime) within(w logview.Window, width time.Duration, exists func() bool) {
	f.Helper()
	if w.Earliest.IsZero() || w.Latest.IsZero() || w.Latest.Sub(w.Earliest) > width {
		f.Fatalf("the window is %+v, want one of at most %v", w, width)
	}
	time.Sleep(time.Until(w.Earliest.Add(-lifetimeMargin)))
	if !exists() {
		f.Fatalf("gone at %v, before the window %+v", time.Now().UTC(), w)
	}
	time.Sleep(time.Until(w.Latest.Add(lifetimeMargin)))
	if exists() {
		f.Fatalf("still there at %v, after the window %+v", time.Now().UTC(), w)
	}
}

// goes checks the prediction for a record, whose window must not be wider than width.
func (f *lifetime) goes(offset int64, rule string, width time.Duration, codes ...string) {
	f.Helper()
	e := f.explain(offset, codes...)
	if e.State != logview.Present || e.Rule != rule {
		f.Fatalf("offset %d is %s with the rule %q, want %q: %s %+v", offset, e.State, e.Rule, rule, e.Summary, e.Reasons)
	}
	f.within(e.Window, width, func() bool { return f.has(offset) })
	if e := f.explain(offset); e.State != logview.Deleted && e.State != logview.Compacted {
		f.Errorf("offset %d is %s after its removal", offset, e.State)
	}
}

// stays checks that no removal is promised for a record, and that it outlasts several checks of all kinds.
func (f *lifetime) stays(offset int64, codes ...string) *logview.Explanation {
	f.Helper()
	e := f.explain(offset, codes...)
	if e.State != logview.Present || !e.Latest.IsZero() {
		f.Fatalf("offset %d is %s, and goes by %v: %+v", offset, e.State, e.Latest, e.Reasons)
	}
	time.Sleep(45 * time.Second)
	if !f.has(offset) {
		f.Fatalf("offset %d is gone, although: %s", offset, e.Summary)
	}
	return e
}

func (f *lifetime) detail() *admin.PartitionDetail {
	f.Helper()
	d, err := f.admin.InspectPartition(f.Context(), lifetimePartition)
	f.must(err)
	f.must(d.LeaderErr)
	return d
}

// stopFollower kills a broker that is not the leader of t-0, and returns its ID.
func (f *lifetime) stopFollower() int {
	id := int(f.detail().Leader)%3 + 1
	f.cluster.Node(id).Kill()
	return id
}

func TestExplainPredictsRemoval(t *testing.T) {
	const check, backoff, remote = 20 * time.Second, 5 * time.Second, 10 * time.Second
	const compact, tiered = "cleanup.policy=compact ", "remote.storage.enable=true "
	for name, c := range map[string]struct {
		nodes             int
		settings, configs string
		test              func(*lifetime)
	}{
		"time": {1, "", "retention.ms=60000", func(f *lifetime) {
			f.put("a")
			time.Sleep(25 * time.Second)
			f.put("b", "c")
			l, e := f.detail().Log, f.explain(0)
			if next := l.Retention.Next; next.Window != e.Window || !next.Due.Equal(l.Segments[0].Expires) || next.End != 3 {
				f.Errorf("the partition predicts %+v and %v, but the record %+v", next, l.Segments[0].Expires, e.Window)
			}
			f.goes(0, logview.ByTime, check, "time", "newer-timestamp", "check-interval")
			f.explain(0, "below-log-start")
			f.explain(3, "beyond-log-end")
		}},
		"check interval": {1, "", "retention.ms=60000", func(f *lifetime) {
			f.putAt(f.producer, -time.Hour, "a", "b")
			time.Sleep(time.Minute + lifetimeMargin) // the minimum stay
			f.put("c")
			f.goes(1, logview.ByTime, 0, "expired", "check-interval")
		}},
		"arrival": {1, "", "retention.ms=60000", func(f *lifetime) {
			f.putAt(f.producer, -time.Hour, "a", "b")
			arrived := time.Now()
			time.Sleep(30 * time.Second)
			f.put("c")
			if stay := f.explain(1).Earliest.Sub(arrived); (stay - time.Minute).Abs() > lifetimeMargin {
				f.Errorf("the record stays for %v after its arrival, want a minute", stay)
			}
			f.goes(1, logview.ByTime, check, "time", "arrival", "check-interval")
		}},
		"active segment": {1, "", "retention.ms=50000 segment.ms=10000", func(f *lifetime) {
			f.put("a")
			time.Sleep(time.Until(f.detail().Log.Roll.After))
			f.put("-b")
			time.Sleep(time.Millisecond)
			f.put("-c")
			if f.detail().Log.Segments[0].End != 2 {
				f.Errorf("the log did not roll at the predicted time: %+v", f.detail().Log.Segments)
			}
			f.goes(2, logview.ByTime, check, "active-segment")
		}},
		"future timestamps": {1, "", "retention.ms=30000", func(f *lifetime) {
			f.putAt(f.producer, time.Minute, "a")
			f.put("b", "c", "d", "e")
			f.explain(1, "future-timestamp")
			f.goes(2, logview.ByTime, check, "future-timestamp-earlier")
		}},
		"size": {1, "", "retention.ms=-1 retention.bytes=3000", func(f *lifetime) {
			f.put("a", "b", "c", "d")
			f.stays(0, "size", "no-time-limit")
			missing := f.detail().Log.Retention.Next.MissingBytes
			if want := 3000 - f.detail().Log.Segments[1].Bytes; missing != want {
				f.Errorf("%d bytes are missing, want %d", missing, want)
			}
			f.put("e")
			f.goes(0, logview.BySize, 0, "size-exceeded")
		}},
		"unlimited": {1, "", "retention.ms=-1", func(f *lifetime) {
			f.putAt(f.producer, -time.Hour, "a", "b", "c")
			f.stays(0, "unlimited")
		}},
		"extreme values": {1, "", "retention.ms=9223372036854775807 segment.ms=9223372036854775807 message.timestamp.after.max.ms=9223372036854775807", func(f *lifetime) {
			f.must(f.client().ProduceSync(f.Context(), &kgo.Record{Topic: "t", Timestamp: time.Unix(9e9, 0)}).FirstErr())
			f.stays(0, "time", "future-timestamp")
			f.page("partition?topic=t&partition=0").shows("292471208 years", "Deleted next Nothing")
		}},
		"high watermark": {3, "", "retention.ms=1000 min.insync.replicas=3", func(f *lifetime) {
			stopped := f.stopFollower()
			f.put("a", "b", "c")
			time.Sleep(45 * time.Second)
			if e := f.explain(0, "not-replicated", "high-watermark"); !e.Latest.IsZero() || e.Summary != "Retention is due, but waits for the high watermark." {
				f.Fatalf("got %+v", e)
			}
			// The follower returns just after a retention check, so that the next one cannot precede the prediction.
			time.Sleep(time.Until(f.detail().Log.Retention.Next.Earliest) + lifetimeMargin)
			f.cluster.Node(stopped).Start()
			for f.detail().HighWatermark == 0 {
				time.Sleep(200 * time.Millisecond)
			}
			f.goes(0, logview.ByTime, 0, "expired")
		}},
		"dirty ratio": {1, "", compact, func(f *lifetime) {
			f.put("a", "b", "c", "d", "e", "f", "g")
			time.Sleep(backoff + lifetimeMargin)
			f.stays(0, "latest-value", "no-retention")
			f.put("a")
			f.stays(0, "superseded", "waits-for-roll")
			f.put("h")
			f.stays(0, "superseded", "dirty-ratio")
			f.put("i", "j", "k", "l", "m", "n")
			f.goes(0, "compaction", backoff, "cleaning-due")
			f.explain(0, "gap")
		}},
		"min lag": {1, "", compact + "min.compaction.lag.ms=40000", func(f *lifetime) {
			f.put("a", "a", "b")
			f.goes(0, "compaction", backoff, "min-lag", "cleaning-due")
		}},
		"max lag": {1, "", compact + "max.compaction.lag.ms=40000 min.cleanable.dirty.ratio=1", func(f *lifetime) {
			f.put("a", "b", "a", "c", "d")
			f.goes(0, "compaction", backoff, "max-lag")
		}},
		"both lags": {1, "", compact + "min.compaction.lag.ms=30000 max.compaction.lag.ms=40000", func(f *lifetime) {
			f.put("a", "b", "c", "d", "e", "f")
			time.Sleep(20 * time.Second)
			f.put("a", "g", "h")
			f.goes(0, "compaction", 10*time.Second+backoff+time.Millisecond, "min-lag", "max-lag")
		}},
		"timestamp strategy": {1, "", compact + "gregor.compaction.strategy=timestamp min.compaction.lag.ms=20000", func(f *lifetime) {
			f.put("a")
			f.putAt(f.producer, -time.Second, "a", "b")
			f.explain(0, "latest-value")
			f.goes(1, "compaction", backoff, "superseded")
		}},
		"compact and delete": {1, "", "cleanup.policy=compact,delete retention.ms=40000", func(f *lifetime) {
			f.put("a", "b", "c")
			f.goes(0, logview.ByTime, backoff, "latest-value", "time")
		}},
		"merged segments": {1, "", "cleanup.policy=compact,delete retention.ms=60000 min.cleanable.dirty.ratio=1 max.compaction.lag.ms=40000", func(f *lifetime) {
			f.put("a", "x")
			time.Sleep(30 * time.Second)
			f.put("x", "x", "b")
			_, err := kadm.NewClient(f.producer).AlterTopicConfigs(f.Context(), []kadm.AlterConfig{{Name: "internal.segment.bytes", Value: new("10000")}}, "t")
			f.must(err)
			first := f.stays(0, "merge")
			if time.Now().Before(first.Earliest.Add(backoff)) {
				f.Errorf("the merge has not kept the record beyond %v", first.Earliest)
			}
			f.goes(0, logview.ByTime, backoff, "newer-timestamp")
		}},
		"tombstone": {1, "", compact + "delete.retention.ms=30000 max.compaction.lag.ms=40000", func(f *lifetime) {
			f.put("a", "-a", "b", "c", "d", "e", "f", "g")
			first := f.explain(1, "tombstone")
			time.Sleep(backoff + lifetimeMargin)
			if horizon := f.explain(1, "delete-horizon").Record.DeleteHorizon; horizon.Before(first.Earliest) || horizon.After(first.Earliest.Add(backoff)) {
				f.Errorf("the delete horizon is %v, but the prediction was %v", horizon, first.Earliest)
			}
			f.put("h", "i")
			f.goes(1, "compaction", backoff, "delete-horizon", "max-lag")
		}},
		"tombstone and replica": {3, "", compact + "delete.retention.ms=1000 min.cleanable.dirty.ratio=0 min.insync.replicas=1", func(f *lifetime) {
			f.put("a", "-a", "b", "c")
			time.Sleep(backoff + 2*lifetimeMargin)
			stopped := f.stopFollower()
			time.Sleep(40 * time.Second)
			f.put("d", "e")
			f.stays(1, "delete-horizon-passed", "waits-for-replica")
			f.cluster.Node(stopped).Start()
			time.Sleep(20 * time.Second)
			f.explain(1, "dirty-ratio")
			f.put("f", "g")
			time.Sleep(100 * time.Millisecond)
			f.goes(1, "compaction", backoff, "delete-horizon-passed", "cleaning-due")
		}},
		"tombstone that a replica lacks": {3, "", compact + "delete.retention.ms=1000 min.cleanable.dirty.ratio=0 min.insync.replicas=1", func(f *lifetime) {
			f.stopFollower()
			f.put("a", "-a", "b", "c")
			time.Sleep(backoff + 2*lifetimeMargin)
			f.stays(1, "tombstone", "waits-for-replica")
		}},
		"transactions": {1, "", compact + "delete.retention.ms=20000 min.cleanable.dirty.ratio=0", func(f *lifetime) {
			f.put("a")
			producer := f.begin("secret-id", "a")
			f.put("b", "c", "d")
			f.explain(1, "open-transaction")
			f.stays(0, "superseded-if-committed", "waits-for-transaction")
			f.end(producer, kgo.TryAbort) // offset 5
			f.explain(0, "latest-value")
			f.goes(1, "compaction", backoff, "aborted", "aborted-removable")
			f.stays(5, "marker", "marker-in-use")
			f.put("e", "f")
			time.Sleep(backoff + lifetimeMargin)
			f.stays(5, "delete-horizon")
			f.put("g", "h")
			f.goes(5, "compaction", backoff, "delete-horizon-passed")
		}},
		"cleaner disabled": {1, "log.cleaner.threads=0", compact, func(f *lifetime) {
			f.put("a", "a", "b")
			f.stays(0, "cleaner-disabled")
		}},
		"tiers": {1, lifetimeTiering, tiered + "local.retention.ms=40000 retention.ms=150000", func(f *lifetime) {
			f.put("a", "b")
			time.Sleep(30 * time.Second)
			f.explain(0, "upload-pending")
			f.put("c")
			time.Sleep(5 * time.Second)
			local := f.explain(0, "both-tiers", "local-retention").Local
			f.within(local.Window, check, func() bool { return f.detail().Log.LocalStart == 0 })
			pending := f.explain(2, "upload-pending", "stay-after-upload").Window
			f.goes(0, logview.ByTime, remote, "remote-only", "check-interval")
			f.within(pending, remote+check, func() bool { return f.has(2) })
		}},
		// The file may expire before the roll, or else the minimum stay begins again with the upload.
		"tiers without a local limit": {1, lifetimeTiering, tiered + "retention.ms=60000", func(f *lifetime) {
			f.put("a")
			time.Sleep(30 * time.Second)
			f.goes(0, logview.ByTime, time.Minute+2*(remote+check), "upload-pending")
		}},
		"tiers by size": {1, lifetimeTiering, tiered + "local.retention.bytes=1 retention.ms=-1 retention.bytes=6000", func(f *lifetime) {
			f.put("a", "b", "c", "d", "e", "f", "g")
			time.Sleep(45 * time.Second)
			f.stays(0, "size", "remote-only")
			f.put("h")
			f.goes(0, logview.BySize, remote, "size-exceeded")
		}},
	} {
		t.Run(name, func(t *testing.T) { withLifetime(t, c.nodes, c.settings, c.configs, c.test) })
	}
}

func TestExplainPage(t *testing.T) {
	withLifetime(t, 1, "", "cleanup.policy=compact,delete min.compaction.lag.ms=3600000", func(f *lifetime) {
		f.put("a", "a", "b")
		f.page("explain?topic=t&partition=0&offset=0").shows("Lifetime of t-0@0", "Compaction removes the record in 1 hour.",
			"The record at offset 1 has the same key", "retention.ms is 7 days", "Superseded by offset 1", "gregor explain t-0@0", "Show record")
		f.page("explain?topic=t&partition=0&offset=9223372036854775807").shows("t-0@9223372036854775807", "not been written yet").hides("Show record")
		f.get("explain?topic=t&partition=0&offset=-1").hasStatus(http.StatusBadRequest).shows(`invalid offset "-1"`)
		f.get("explain?topic=t&partition=0").hasStatus(http.StatusBadRequest)
		f.get("explain?topic=t&partition=1&offset=0").hasStatus(http.StatusNotFound)
		f.get("explain?topic=none&partition=0&offset=0").hasStatus(http.StatusNotFound)
	})
}
