package search

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

const millionPartitions = 3

// fill writes rounds of records from two interleaved transactional producers, which abort some transactions, and from a
// plain producer. Some keys repeat, and in some rounds all do, so that compaction leaves small and large gaps. The last
// transaction stays open.
func (f *fixture) fill(rounds, perRound int) {
	rng, next := rand.New(rand.NewPCG(1, 0)), 0
	options := []kgo.Opt{kgo.ProducerBatchMaxBytes(16 << 10), kgo.MaxBufferedRecords(perRound), kgo.ManualFlushing()}
	transactional := func(id string) *kgo.Client {
		return f.client(append(slices.Clip(options), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))...)
	}
	producers := []*kgo.Client{transactional("a"), transactional("b"), f.client(options...)}
	write := func(c *kgo.Client, count int, repeated bool) {
		records, text, now := make([]kgo.Record, count), make([]byte, 0, 16*count), time.Now()
		for i := range records {
			key := next
			next++
			if repeated || rng.IntN(25) == 0 {
				key = rng.IntN(10)
			}
			start := len(text)
			text = strconv.AppendInt(text, int64(key), 36)
			middle := len(text)
			text = strconv.AppendInt(text, rng.Int64N(100_000), 10)
			records[i] = kgo.Record{Partition: rng.Int32N(millionPartitions), Key: text[start:middle], Value: text[middle:],
				Timestamp: now.Add(time.Duration(i/100+rng.IntN(5)) * time.Millisecond)}
			c.Produce(f.Context(), &records[i], func(_ *kgo.Record, err error) {
				if err != nil {
					f.Error(err)
				}
			})
		}
		f.must(c.Flush(f.Context()))
		time.Sleep(200 * time.Millisecond)
	}
	for round := range rounds {
		f.must(producers[0].BeginTransaction())
		f.must(producers[1].BeginTransaction())
		for i := range 5 {
			write(producers[i%3], perRound/5, round == 3)
		}
		f.must(producers[0].EndTransaction(f.Context(), round%4 != 0))
		f.must(producers[1].EndTransaction(f.Context(), round%5 != 0))
		if round == rounds/3 { // the aborted records of later rounds stay in the log
			time.Sleep(time.Minute)
			f.setConfig("min.compaction.lag.ms", "3600000")
		}
	}
	f.must(producers[0].BeginTransaction())
	write(producers[0], 100, false)
	write(producers[2], 100, false)
}

func (f *fixture) setConfig(name, value string) {
	responses, err := f.adm.AlterTopicConfigs(f.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, "t")
	if err == nil {
		err = responses[0].Err
	}
	if err != nil {
		f.Error(err)
	}
}

// plainScan reads the topic with a franz-go consumer, until it has been idle for a second.
func (f *fixture) plainScan(level kgo.IsolationLevel) (partitions [][]*kgo.Record, count int) {
	partitions = make([][]*kgo.Record, millionPartitions)
	c := f.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(level))
	defer c.Close()
	for before := -1; count > before; {
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		before = count
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			partitions[r.Partition] = append(partitions[r.Partition], r)
			count++
		})
		cancel()
	}
	return partitions, count
}

func keep(list []*kgo.Record, accept func(*kgo.Record) bool) (kept []*kgo.Record) {
	for _, r := range list {
		if accept(r) {
			kept = append(kept, r)
		}
	}
	return kept
}

func TestMillionRecordsEqualPlainScan(t *testing.T) {
	const rounds = 23
	perRound := testsize.Of(5_200, 52_000)
	if race.Enabled {
		perRound = 5_200
	}
	withCluster(t, 1, "log.cleaner.backoff.ms=5000 log.retention.check.interval.ms=20 log.initial.task.delay.ms=0", func(f *fixture) {
		f.createTopic(millionPartitions, 1, "cleanup.policy=compact,delete", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		f.fill(rounds, perRound)
		uncommitted, all := f.plainScan(kgo.ReadUncommitted())
		committed, visible := f.plainScan(kgo.ReadCommitted())
		f.Logf("%d records written, %d left after compaction, %d committed", rounds*perRound, all, visible)
		if all < 19*perRound+perRound/4 || all > (rounds-1)*perRound || visible > all-perRound {
			f.Fatal("the log does not have enough records, gaps or aborted transactions")
		}

		middle, late := uncommitted[0][all/millionPartitions/2], uncommitted[0][all/millionPartitions*3/5]
		filters := []struct {
			substring, expression string
			accept                func(*kgo.Record) bool
		}{
			{"777", "", func(r *kgo.Record) bool {
				return bytes.Contains(r.Key, []byte("777")) || bytes.Contains(r.Value, []byte("777"))
			}},
			{"", "value < 100 and partition != 1", func(r *kgo.Record) bool { return len(r.Value) < 3 && r.Partition != 1 }},
			{"", "", func(*kgo.Record) bool { return true }},
		}
		for i, test := range []struct {
			filter int
			bounds string
			Query
		}{
			{0, "", Query{Limit: LimitMax}},
			{0, "", Query{Limit: 500, Oldest: true, ReadCommitted: true}},
			{0, "", Query{Limit: 500, ReadCommitted: true, Budget: Budget{Bytes: 200_000}}},
			{0, "", Query{Limit: LimitMax, Oldest: true, Budget: Budget{Bytes: 200_000}}},
			{1, "time", Query{ReadCommitted: true, Budget: Budget{Bytes: 1}}},
			{1, "offset", Query{Oldest: true}},
			{2, "offset", Query{Limit: 20_000, ReadCommitted: true}},
			{2, "time", Query{Limit: 20_000, Oldest: true, ReadCommitted: true, Budget: Budget{Bytes: 1}}},
		} {
			q, selected, source := test.Query, filters[test.filter], uncommitted
			q.Filter = f.filter(selected.substring, selected.expression)
			if q.ReadCommitted {
				source = committed
			}
			source = slices.Clone(source)
			for id := range source {
				from, to := middle.Offset, late.Offset
				switch test.bounds {
				case "":
					continue
				case "offset":
					q.From, q.To = f.position(fmt.Sprint(from)), f.position(fmt.Sprint(to))
				case "time":
					at := func(limit time.Time) int64 {
						return uncommitted[id][slices.IndexFunc(uncommitted[id], func(r *kgo.Record) bool { return !r.Timestamp.Before(limit) })].Offset
					}
					from, to, q.AssumeOrdered = at(middle.Timestamp), at(late.Timestamp), true
					q.From, q.To = f.position(fmt.Sprint("@", middle.Timestamp.UnixMilli())), f.position(fmt.Sprint("@", late.Timestamp.UnixMilli()))
				}
				source[id] = keep(source[id], func(r *kgo.Record) bool { return from <= r.Offset && r.Offset < to })
			}
			scanned := merged(source, q.Oldest)
			got, pages := f.all(q, nil)
			f.Logf("search %d: %d of %d records in %d pages, %d bytes", i, len(got.Records), got.Scanned, pages, got.Bytes)
			f.wantRecords(fmt.Sprint("search ", i), got.Records, keep(scanned, func(r *kgo.Record) bool {
				return selected.accept(r) && (test.bounds != "time" || !r.Timestamp.Before(middle.Timestamp))
			}))
			if !got.Complete || got.Scanned != int64(len(scanned)) || len(got.Records) == 0 {
				f.Errorf("search %d: stopped %q, scanned %d of %d", i, got.Stopped, got.Scanned, len(scanned))
			}
		}

		// Retention removes a further part of the log during each search, also while requests are in flight.
		f.setConfig("cleanup.policy", "delete") // otherwise retention runs only as often as the cleaner
		f.cluster.Delay(1, gregortest.Clients, func() time.Duration { return 10 * time.Millisecond })
		for i, oldest := range []bool{true, false} {
			starts, err := f.adm.ListStartOffsets(f.Context(), "t")
			f.must(err)
			var retention sync.WaitGroup
			shorten := func() {
				for step := range 3 {
					deleted := uncommitted[0][len(uncommitted[0])*(3*i+step+1)/8]
					f.setConfig("retention.ms", fmt.Sprint(time.Since(deleted.Timestamp).Milliseconds()))
					time.Sleep(150 * time.Millisecond)
				}
				f.setConfig("retention.ms", "-1")
			}
			got, _ := f.all(Query{Oldest: oldest, ReadCommitted: true, Filter: f.filter("777", ""), Budget: Budget{Bytes: 2 * int64(perRound)}},
				afterFirstPage(func() {
					retention.Go(shorten)
					time.Sleep(100 * time.Millisecond)
				}))
			retention.Wait()
			now, err := f.adm.ListStartOffsets(f.Context(), "t")
			f.must(err)
			for _, g := range got.Gaps {
				if g.Reason != GapDeleted || g.Last >= now["t"][g.Partition].Offset {
					f.Errorf("%v, but the log starts at %d", g, now["t"][g.Partition].Offset)
				}
			}
			if got.Stopped != StoppedGaps {
				f.Errorf("stopped %q with the gaps %v", got.Stopped, got.Gaps)
			}
			for id, records := range committed {
				f.wantRecords(fmt.Sprintf("oldest %t with retention", oldest), keep(got.Records, func(r *kgo.Record) bool { return int(r.Partition) == id }),
					inOrder(oldest, keep(records, func(r *kgo.Record) bool {
						return filters[0].accept(r) && r.Offset >= starts["t"][r.Partition].Offset &&
							!slices.ContainsFunc(got.Gaps, func(g Gap) bool { return g.Partition == r.Partition && g.First <= r.Offset && r.Offset <= g.Last })
					})))
			}
		}
	})
}

func afterFirstPage(do func()) func(*Result) {
	once := sync.OnceFunc(do)
	return func(*Result) { once() }
}

func inOrder(oldest bool, list []*kgo.Record) []*kgo.Record {
	if !oldest {
		slices.Reverse(list)
	}
	return list
}
