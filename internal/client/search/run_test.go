package search

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestOrder(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic(3, 1)
		f.produce(0, 1000, "a1")
		f.produce(0, 5000, "a5")
		f.produce(0, 3000, "a3") // out of order
		f.produce(1, 2000, "b2")
		f.produce(1, 4000, "b4")
		for _, limit := range []int{1, 2, 50} {
			for _, budget := range []int64{1, 0} {
				q := Query{Limit: limit, Budget: Budget{Bytes: budget}}
				result, _ := f.all(q, nil)
				f.want(result, "b4 a3 a5 b2 a1", "")
				q.Oldest = true
				result, _ = f.all(q, nil)
				f.want(result, "a1 b2 b4 a5 a3", "")
			}
		}
		f.want(f.run(Query{Limit: 2}), "b4 a3", StoppedLimit)
		f.want(f.run(Query{Filter: f.filter("a", "")}), "a3 a5 a1", "")
		f.want(f.run(Query{Partitions: []int32{1, 1}}), "b4 b2", "")
		f.want(f.run(Query{From: f.position("1"), To: f.position("2")}), "a5 b4", "")
	})
}

func TestRangeIsFixed(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic(1, 1)
		f.produce(0, 0, "0", "1", "2", "3", "4", "5")
		newest, oldest := f.run(Query{Limit: 1}), f.run(Query{Limit: 1, Oldest: true})
		f.produce(0, 0, "6")
		f.deleteRecords(0, 3)
		f.want(f.run(Query{Cursor: newest.Cursor}), "4 3", StoppedGaps, "offsets 0 to 2 of partition 0 are deleted")
		oldest = f.run(Query{Cursor: oldest.Cursor, Oldest: true, Limit: 1})
		f.want(oldest, "3", StoppedLimit, "offsets 1 to 2 of partition 0 are deleted")
		f.want(f.run(Query{Cursor: oldest.Cursor, Oldest: true}), "4 5", StoppedGaps) // because of the previous page
	})
}

func TestInvalidQueries(t *testing.T) {
	withCluster(t, 1, "auto.create.topics.enable=true", func(f *fixture) {
		run := func(q Query) error {
			_, err := Run(f.Context(), f.brokers, q, nil)
			return err
		}
		if err := run(Query{Topic: "t"}); !admin.NotFound(err) {
			f.Errorf("a missing topic: %v", err)
		}
		time.Sleep(time.Second)
		f.createTopic(1, 1) // fails if the search has created it
		f.produce(0, 0, "a", "b")
		cursor := f.run(Query{Limit: 1}).Cursor
		for _, q := range []Query{{Topic: "a b"}, {Topic: "t", Limit: -1}, {Topic: "t", Partitions: []int32{1}}, {Topic: "t", Partitions: []int32{-1}},
			{Topic: "t", Cursor: "x"}, {Topic: "t", Cursor: cursor, Oldest: true}, {Topic: "t", Cursor: cursor, Filter: f.filter("a", "")}} {
			if err := run(q); !errors.Is(err, ErrInvalidQuery) {
				f.Errorf("%+v: %v", q, err)
			}
		}
		_, err := f.adm.DeleteTopic(f.Context(), "t")
		f.must(err)
		f.createTopic(1, 1)
		if err := run(Query{Topic: "t", Cursor: cursor}); !errors.Is(err, ErrRecreated) {
			f.Errorf("a recreated topic: %v", err)
		}
	})
}

func (f *fixture) wantGet(offset int64, want error, text string) {
	f.Helper()
	r, err := Get(f.Context(), f.brokers, topic.Partition{Topic: "t"}, offset)
	if !errors.Is(err, want) || err != nil && !strings.Contains(err.Error(), text) || err == nil && string(r.Value) != text {
		f.Errorf("offset %d: got %v, %v, want %q, %v", offset, r, err, text, want)
	}
}

func TestTransactions(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic(1, 1)
		f.produce(0, 0, "deleted", "plain")
		f.deleteRecords(0, 1)
		f.producer = f.client(kgo.TransactionalID("x"))
		for _, value := range []string{"aborted", "committed", "open"} {
			f.must(f.producer.BeginTransaction())
			f.produce(0, 0, value)
			if value != "open" {
				f.must(f.producer.EndTransaction(f.Context(), value == "committed"))
			}
		}
		all := f.run(Query{})
		f.want(all, "open committed aborted plain", "")
		for i, want := range []string{records.Unresolved, "", records.Aborted, ""} {
			if got := records.Uncommitted(all.Records[i]); got != want {
				f.Errorf("record %s has the mark %q, want %q", all.Records[i].Value, got, want)
			}
		}
		result := f.run(Query{ReadCommitted: true})
		f.want(result, "committed plain", "")
		if result.Unstable != 1 {
			f.Errorf("%d unstable offsets", result.Unstable)
		}
		f.wantGet(0, ErrNoRecord, "the log starts at offset 1")
		f.wantGet(2, nil, "aborted")
		f.wantGet(3, ErrNoRecord, "transaction marker")
		f.wantGet(6, nil, "open")
		f.wantGet(7, ErrNoRecord, "the high watermark is 7")
		f.wantGet(-1, ErrNoRecord, "")
	})
}

// leader returns the leader of a partition.
func (f *fixture) leader(partition int32) int {
	m, err := f.adm.Metadata(f.Context(), "t")
	f.must(err)
	return int(m.Topics["t"].Partitions[partition].Leader)
}

func TestUnavailablePartitions(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic(3, 1)
		for p, values := range [][]string{{"a0", "a1"}, {"b0", "b1"}, {"c0", "c1"}} {
			f.produce(int32(p), p, values...)
		}
		leader := f.leader(1)
		partial := func(result *Result, records string, first, last int64) {
			f.Helper()
			if len(result.Gaps) != 1 || result.Gaps[0] != (Gap{1, first, last, GapUnavailable, result.Gaps[0].Detail}) {
				f.Fatalf("gaps: %v", result.Gaps)
			}
			f.want(result, records, StoppedUnavailable, result.Gaps[0].String())
		}
		first := f.run(Query{Limit: 1})
		f.cluster.Node(leader).Stop()
		continued, fresh := f.run(Query{Cursor: first.Cursor}), f.run(Query{})
		partial(continued, "c0 a1 a0", 0, 1)
		partial(fresh, "c1 c0 a1 a0", -1, -1)
		f.cluster.Node(leader).Start()
		time.Sleep(30 * time.Second)
		f.want(f.run(Query{Cursor: continued.Cursor}), "b1 b0", "")
		f.want(f.run(Query{Cursor: fresh.Cursor}), "b1 b0", "")

		// A leader that does not respond in time.
		f.brokers.Addresses = []string{f.cluster.Addrs()[leader%3]}
		r, err := open(f.Context(), f.brokers, Query{Topic: "t"}, false)
		f.must(err)
		defer r.close()
		f.cluster.Delay(leader, gregortest.Clients, func() time.Duration { return time.Minute })
		slow, err := r.search(f.Context(), nil)
		f.must(err)
		partial(slow, "c1 c0 a1 a0", -1, -1)
	})
}

// Two of three nodes hang, so the third one still lists them as leaders.
func TestLeadersThatHangDelayOnlyOnce(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic(3, 1)
		for p, value := range []string{"a", "b", "c"} {
			f.produce(int32(p), p, value)
		}
		survivor, hanging := f.leader(0), []int{f.leader(1), f.leader(2)}
		for _, id := range hanging {
			f.cluster.Cut(id, survivor)
			f.cluster.Cut(survivor, id)
			f.cluster.Cut(id, gregortest.Clients)
		}
		prompt := func(what string, began time.Time, limit time.Duration) {
			f.Helper()
			if took := time.Since(began); took > limit {
				f.Errorf("%s took %v", what, took)
			}
		}

		began := time.Now()
		result := f.run(Query{})
		prompt("the search", began, 4*time.Second)
		if values(result.Records) != "a" || result.Stopped != StoppedUnavailable || len(result.Gaps) != 2 {
			f.Errorf("got %q, stopped %q, gaps %v", values(result.Records), result.Stopped, result.Gaps)
		}

		// The tail keeps delivering while they hang, and reads their partitions when they return.
		ctx, cancel := context.WithTimeout(f.Context(), 3*time.Minute)
		defer cancel()
		began, limit, found := time.Now(), 4*time.Second, ""
		last, healed := began, false
		f.must(Tail(ctx, f.brokers, Query{Topic: "t", From: f.position("0")}, func(records []*kgo.Record, p Progress) error {
			if !healed {
				prompt("a delivery", last, limit)
				if len(p.Gaps) != 2 {
					f.Errorf("gaps after %v: %v", time.Since(began), p.Gaps)
				}
			}
			last, limit = time.Now(), 2*time.Second
			if !healed && time.Since(began) > time.Minute {
				f.cluster.Heal()
				healed = true
			}
			if found += values(records); len(found) >= len("abc") {
				cancel()
			}
			return nil
		}))
		if found != "abc" && found != "acb" {
			f.Errorf("the tail delivered %q", found)
		}
	})
}

func TestLeaderChange(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic(1, 3)
		f.produce(0, 0, "a", "b")
		r, err := open(f.Context(), f.brokers, Query{Topic: "t"}, false)
		f.must(err)
		defer r.close()
		f.cluster.Node(f.leader(0)).Stop()
		result, err := r.search(f.Context(), nil)
		f.must(err)
		f.want(result, "b a", "")
	})
}

func TestTimeBudget(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic(1, 1)
		for range 20 {
			f.produce(0, 0, strings.Repeat("x", 300_000))
		}
		f.cluster.Delay(1, gregortest.Clients, func() time.Duration { return 100 * time.Millisecond })
		q := Query{Topic: "t", Filter: f.filter("y", ""), Oldest: true, Budget: Budget{Time: time.Nanosecond}}
		f.want(f.run(q), "", StoppedTime)

		ctx, cancel := context.WithCancel(f.Context())
		defer cancel()
		q.Budget = Budget{}
		result, err := Run(ctx, f.brokers, q, func(p Progress) {
			if p.Scanned > 0 {
				cancel()
			}
		})
		f.must(err)
		f.want(result, "", StoppedTime)
		q.Cursor = result.Cursor
		if rest := f.run(q); !rest.Complete || result.Scanned == 0 || result.Scanned+rest.Scanned != 20 {
			f.Errorf("scanned %d, and then %+v", result.Scanned, rest)
		}
	})
}

func TestTail(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic(2, 3)
		f.produce(0, 0, "old")
		errEnough := errors.New("enough")
		var result Result
		tail := func(count int, started func()) {
			f.Helper()
			ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
			defer cancel()
			q := Query{Topic: "t", Filter: f.filter("", `value != "x"`), Cursor: result.Cursor}
			result = Result{}
			err := Tail(ctx, f.brokers, q, func(records []*kgo.Record, p Progress) error {
				if result.Cursor == "" {
					started()
				}
				if result.Records, result.Gaps, result.Cursor = append(result.Records, records...), append(result.Gaps, p.Gaps...), p.Cursor; len(result.Records) >= count {
					return errEnough
				}
				return nil
			})
			if err != errEnough {
				f.Fatalf("got %q, %v", values(result.Records), err)
			}
		}
		tail(0, func() {})
		f.produce(0, 0, "a", "x", "b")
		tail(2, func() {})
		f.want(&result, "a b", "")

		f.produce(1, 0, "deleted", "c")
		f.deleteRecords(1, 1)
		tail(1, func() {})
		f.want(&result, "c", "", "offsets 0 to 0 of partition 1 are deleted")

		tail(1, func() {
			_, err := f.adm.CreatePartitions(f.Context(), 1, "t")
			f.must(err)
			time.Sleep(time.Second)
			f.producer = f.client()
			f.produce(2, 0, "d")
		})
		f.want(&result, "d", "")

		tail(1, func() {
			f.cluster.Node(f.leader(0)).Stop()
			f.produce(0, 0, "e")
		})
		f.want(&result, "e", "")
	})
}

func TestCorruptSegment(t *testing.T) {
	broker := gregortest.NewBroker(t)
	f := &fixture{T: t, brokers: admin.Brokers{Addresses: []string{broker.Addr()}}}
	f.producer = f.client(kgo.AllowAutoTopicCreation())
	for _, value := range []string{"first", "second", "third"} {
		f.produce(0, 0, value)
	}
	segment, err := os.OpenFile(filepath.Join(broker.DataDirs()[0], "t-0", "00000000000000000000.log"), os.O_RDWR, 0)
	f.must(err)
	defer segment.Close()
	data, err := io.ReadAll(io.LimitReader(segment, 1000))
	f.must(err)
	_, err = segment.WriteAt([]byte("X"), int64(bytes.Index(data, []byte("second"))))
	f.must(err)
	result := f.run(Query{})
	for i := range result.Gaps {
		result.Gaps[i].Detail = ""
	}
	f.want(result, "third first", StoppedGaps, "offsets 1 to 1 of partition 0 are corrupt")
}
