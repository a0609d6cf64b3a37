package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// remoteReadProbe returns a probe whose topic t is tiered to an in-memory store, and keeps nothing locally.
func remoteReadProbe(value string, scenario func(*probeRun, *storetest.Store) any, static ...string) *probe {
	return &probe{
		value: value, files: func(f *securedCluster) { f.tierStore = storetest.New() },
		topic: []string{"remote.storage.enable=true", "local.retention.bytes=0"},
		static: append([]string{
			"gregor.tier=file:///tier", "rlmm.config.remote.log.metadata.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		}, static...),
		scenario: func(l *probeRun) any { return scenario(l, l.tierStore.(*storetest.Store)) },
	}
}

// writeRemote writes segments with one record each to t, and waits until they are only in tiered storage.
func (l *probeRun) writeRemote(segments, size int) {
	for range segments {
		l.write(1, size)
		l.Must(l.tLog().Roll())
	}
	for deadline := time.Now().Add(time.Minute); l.tLog().Offsets().LocalStart() < l.tLog().Offsets().End; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			l.Fatalf("the records were not tiered: %s", l.logged())
		}
	}
}

// elapsed returns the virtual time that do takes, without the delays of the network.
func elapsed(do func()) time.Duration {
	began := time.Now()
	do()
	return time.Since(began).Round(50 * time.Millisecond)
}

func remoteReadProbes() map[string]*probe {
	return map[string]*probe{
		"remote.fetch.max.wait.ms": remoteReadProbe("2000", func(l *probeRun, store *storetest.Store) any {
			l.writeRemote(1, 10)
			store.Hang()
			return elapsed(func() { l.stored() })
		}),
		"remote.list.offsets.request.timeout.ms": remoteReadProbe("2000", func(l *probeRun, store *storetest.Store) any {
			l.writeRemote(1, 10)
			store.Slow(2 * time.Second)
			return l.wire().listOffset(probed, 7, 0, 0).ErrorCode
		}),
		"remote.log.manager.fetch.max.bytes.per.second": remoteReadProbe("10", func(l *probeRun, _ *storetest.Store) any {
			l.writeRemote(1, 10)
			return []any{l.count(), l.count()}
		}),
		"remote.log.reader.threads": remoteReadProbe("2", func(l *probeRun, store *storetest.Store) any {
			l.writeRemote(3, 10)
			store.Hang()
			for offset := range int64(3) {
				l.wire().fetch("t", offset)
			}
			return l.tier.Reader().Tasks()
		}, "remote.log.reader.threads=1", "remote.log.reader.max.pending.tasks=1"),
	}
}

func runRemoteReads(t *testing.T, test func(*probeRun, *storetest.Store)) {
	p := remoteReadProbe("", func(l *probeRun, store *storetest.Store) any { test(l, store); return nil }, "gregor.http.listener=n{id}:80")
	p.run(t, func(l *probeRun) { p.scenario(l) })
}

func TestSlowStoreDelaysOnlyRemoteReads(t *testing.T) {
	runRemoteReads(t, func(l *probeRun, store *storetest.Store) {
		l.writeRemote(1, 10)
		l.create("local", nil)
		l.wire().mustProduce("local", logtest.Values(l.T, record.BuilderOptions{}, "a"))
		fetch := func(localOffset int64) string {
			req := fetchRequest("t", 0, 1<<20)
			req.MaxWaitMillis, req.Topics = 5000, append(req.Topics, fetchRequest("local", localOffset, 1<<20).Topics...)
			var resp *kmsg.FetchResponse
			took := elapsed(func() { resp = call[*kmsg.FetchResponse](l.wire(), 12, req) })
			remote, local := resp.Topics[0].Partitions[0], resp.Topics[1].Partitions[0]
			return fmt.Sprint(took, remote.ErrorCode, len(values(l.T, remote.RecordBatches)), len(values(l.T, local.RecordBatches)))
		}
		store.Hang()
		l.wantText("0s 0 0 1", fetch(0))
		l.wantText("500ms 0 0 0", fetch(1))
		l.wantText("1s", elapsed(func() {
			l.wantText(fmt.Sprint(kerr.RequestTimedOut.Code), l.wire().listOffset(probed, 10, 0, 1000).ErrorCode)
		}))
		time.AfterFunc(200*time.Millisecond, store.Heal)
		l.wantText("200ms 0 1 0", fetch(1))
		l.wantText("0s 0 1 1", fetch(0))
		metrics := l.get(l.Broker, "/metrics", "")
		l.wantText("kafka_server_delayedremotefetchmetrics_expires_total 1\n", metrics)
		l.wantText(`kafka_server_brokertopicmetrics_remotefetchrequests_total{topic="t"} 2`, metrics)
	})
}

func TestCorruptObjectIsReported(t *testing.T) {
	runRemoteReads(t, func(l *probeRun, store *storetest.Store) {
		l.writeRemote(1, 10)
		keys := store.Keys("t-")
		object := keys[slices.IndexFunc(keys, func(key string) bool { return strings.HasSuffix(key, ".log") })]
		store.Corrupt(object, 70)
		l.wantText("CORRUPT_MESSAGE", kerr.ErrorForCode(l.wire().fetch("t", 0).ErrorCode))
		l.wantText("object="+object+" position=0 firstOffset=0 lastOffset=0", l.logged())
		l.wantText("gregor_log_quarantined_stretches 1\n", l.get(l.Broker, "/metrics", ""))
		store.Down()
		l.wantText("KAFKA_STORAGE_ERROR", kerr.ErrorForCode(l.wire().fetch("t", 0).ErrorCode))
	})
}

// A response exceeds its limit only by its first batch (KAFKA-19462, KAFKA-19795).
func TestKAFKA19795(t *testing.T) {
	runRemoteReads(t, func(l *probeRun, _ *storetest.Store) {
		l.create("u", nil, l.probe.topic...)
		l.wire().mustProduce("u", logtest.Values(l.T, record.BuilderOptions{}, strings.Repeat("u", 100_000)))
		l.writeRemote(1, 100_000)
		time.Sleep(time.Minute) // retention rolls and tiers u
		l.wantText("1", l.wire().listOffset(topic.Partition{Topic: "u"}, 11, -4, 0).Offset)
		req := fetchRequest("t", 0, 1000)
		req.Topics = append(req.Topics, fetchRequest("u", 0, 1000).Topics...)
		for range 3 {
			resp := call[*kmsg.FetchResponse](l.wire(), 12, req)
			if n := len(resp.Topics[0].Partitions[0].RecordBatches) + len(resp.Topics[1].Partitions[0].RecordBatches); n < 100_000 || n > 101_000 {
				l.Errorf("got %d bytes", n)
			}
		}
	})
}

func TestShareGroupReadsRemoteRecords(t *testing.T) {
	runRemoteReads(t, func(l *probeRun, store *storetest.Store) {
		l.writeRemote(1, 10)
		time.Sleep(5 * time.Minute)
		l.writeRemote(2, 10)
		l.create("dlq.g", nil, deadLetterEnableKey+"=true")
		l.Must(l.set(&config.Key{Scope: config.ScopeGroup},
			"share.auto.offset.reset=by_duration:PT2M", deadLetterTopicKey+"=dlq.g", "errors.deadletterqueue.copy.record.enable=true"))
		store.Slow(100 * time.Millisecond)
		s, resp := openShareSession(l)
		l.wantText("[{1 1 1 ", shareOutcome(resp))
		l.wantText("[{2 2 1 ", shareOutcome(s.fetch()))

		store.Slow(5 * time.Second)
		l.Must(l.writeDeadLetter())
		synctest.Wait()
		l.wantText("0 1 ", string(l.firstRecord(l.Broker, "dlq.g").Value))
	})
}
