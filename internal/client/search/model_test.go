package search

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// merged returns the records of the partitions in the order that the package comment defines.
func merged(partitions [][]*kgo.Record, oldest bool) (list []*kgo.Record) {
	taken := make([]int, len(partitions))
	for {
		var best *kgo.Record
		for id, records := range partitions {
			if taken[id] == len(records) {
				continue
			}
			r := records[len(records)-1-taken[id]]
			if oldest {
				r = records[taken[id]]
			}
			if best == nil || oldest && r.Timestamp.Before(best.Timestamp) || !oldest && r.Timestamp.After(best.Timestamp) {
				best = r
			}
		}
		if best == nil {
			return list
		}
		list = append(list, best)
		taken[best.Partition]++
	}
}

func (f *fixture) wantRecords(name string, got, want []*kgo.Record) {
	f.Helper()
	for i := range min(len(got), len(want)) {
		if a, b := got[i], want[i]; a.Partition != b.Partition || a.Offset != b.Offset || !a.Timestamp.Equal(b.Timestamp) ||
			!bytes.Equal(a.Key, b.Key) || !bytes.Equal(a.Value, b.Value) {
			f.Fatalf("%s: record %d is %d@%d, want %d@%d with the same content", name, i, a.Partition, a.Offset, b.Partition, b.Offset)
		}
	}
	if len(got) != len(want) {
		f.Fatalf("%s: got %d records, want %d", name, len(got), len(want))
	}
}

// withFake runs a test against a fakeBroker with empty partitions.
func withFake(t *testing.T, partitions int, test func(*fixture, *fakeBroker)) {
	bubble.Test(t, func(t *testing.T) {
		b := &fakeBroker{}
		for range partitions {
			b.logs = append(b.logs, &fakeLog{})
		}
		test(&fixture{T: t, brokers: b.brokers()}, b)
	})
}

// append adds a batch with one record for each value. A record's timestamp is its offset.
func (l *fakeLog) append(values ...string) {
	builder := record.NewBuilder(record.BuilderOptions{BaseOffset: l.end})
	for _, v := range values {
		if err := builder.Append(record.Record{Offset: l.end, Timestamp: l.end, Value: []byte(v)}); err != nil {
			panic(err)
		}
		l.end++
	}
	l.batches = append(l.batches, builder.Build())
}

// randomLog fills a log with batches of varied sizes, gaps of up to 10^15 offsets, timestamps that are out of order, and
// sometimes a corrupt batch. It returns the readable records.
func randomLog(f *fixture, rng *rand.Rand, id int32, log *fakeLog) (readable []*kgo.Record) {
	gap := func() int64 { return []int64{1, 1000, 1e9, 1e15}[rng.IntN(4)] * int64(max(0, rng.IntN(12)-9)) }
	now, padding := int64(0), []int{0, 300, 12_000}[rng.IntN(3)]
	log.start = gap()
	log.end = log.start
	for range rng.IntN(25) {
		log.end += gap()
		base, count := log.end, len(readable)
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: base, Codec: []record.Codec{record.None, record.None, record.Snappy}[rng.IntN(3)]})
		for range 1 + rng.IntN(30) {
			log.end, now = log.end+int64(rng.IntN(2)), now+int64(rng.IntN(3))
			r := record.Record{Offset: log.end, Timestamp: now + int64(rng.IntN(4)*rng.IntN(4)), Key: fmt.Appendf(nil, "%d", rng.IntN(40)), Value: make([]byte, padding)}
			if rng.IntN(20) == 0 {
				r.Key = []byte("text")
			}
			f.must(builder.Append(r))
			readable = append(readable, &kgo.Record{Partition: id, Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp), Key: r.Key, Value: r.Value})
			log.end++
		}
		batch := record.Batch(builder.Build())
		if follows := len(log.batches) > 0 && log.batches[len(log.batches)-1].NextOffset() == base; follows && log.corrupt.end == 0 && rng.IntN(40) == 0 {
			log.corrupt, readable = span{base, log.end}, readable[:count]
		}
		log.batches = append(log.batches, batch)
	}
	log.end += gap() // compaction has removed the last batches
	return readable
}

var seeds = flag.Uint64("seeds", 0, "the number of random logs; the default depends on LONG")

func TestRandomLogs(t *testing.T) {
	for seed := range cmp.Or(*seeds, testsize.Of[uint64](4, 12)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		withFake(t, 1+rng.IntN(4), func(f *fixture, b *fakeBroker) {
			var partitions [][]*kgo.Record
			corrupt, offsets := int64(0), int64(0)
			for id, log := range b.logs {
				partitions = append(partitions, randomLog(f, rng, int32(id), log))
				corrupt, offsets = corrupt+log.corrupt.length(), offsets+log.length()
			}
			for _, oldest := range []bool{false, true} {
				below := []int{1, 10, 40}[rng.IntN(3)]
				q := Query{Oldest: oldest, Limit: []int{20, 100, 10_000}[rng.IntN(3)], Budget: Budget{Bytes: int64(rng.IntN(2))},
					Filter: f.filter("", fmt.Sprint("key < ", below))}
				all, failing := merged(partitions, oldest), int64(0)
				want := slices.DeleteFunc(slices.Clone(all), func(r *kgo.Record) bool {
					var key int
					if _, err := fmt.Sscan(string(r.Key), &key); err != nil {
						failing++
						return true
					}
					return key >= below
				})
				name := fmt.Sprintf("seed %d, %+v", seed, q)
				got, _ := f.all(q, nil)
				f.wantRecords(name, got.Records, want)
				if got.Scanned != int64(len(all)) || got.Failed != failing || got.Skipped != corrupt || got.Complete != (corrupt == 0) ||
					got.OffsetsDone != offsets || got.OffsetsTotal != offsets {
					f.Errorf("%s: got %+v and %d skipped, want %d scanned, %d failed, %d skipped, %d offsets", name, got.Progress, got.Skipped, len(all), failing, corrupt, offsets)
				}
			}
		})
	}
}

func TestHugeGapTakesFewFetches(t *testing.T) {
	withFake(t, 1, func(f *fixture, b *fakeBroker) {
		for range 50 {
			b.logs[0].append(slices.Repeat([]string{strings.Repeat("x", 1000)}, 100)...)
		}
		b.logs[0].append("before")
		b.logs[0].end += 1e18
		b.logs[0].append("after")
		f.want(f.run(Query{Limit: 2}), "after before", StoppedLimit)
		if b.fetches > 100 {
			f.Errorf("%d fetches", b.fetches)
		}
	})
}

func TestCorruptBatches(t *testing.T) {
	withFake(t, 1, func(f *fixture, b *fakeBroker) {
		log := b.logs[0]
		for v := range strings.FieldsSeq("a b c d e") {
			log.append(v+"0", v+"1")
		}
		log.batches[1][len(log.batches[1])-2] ^= 1 // Kafka serves this batch
		log.corrupt = span{6, 8}
		for _, oldest := range []bool{true, false} {
			result := f.run(Query{Oldest: oldest})
			if !oldest {
				slices.Reverse(result.Records)
			}
			if len(result.Gaps) == 0 || !strings.Contains(result.Gaps[0].Detail, "crc") {
				f.Fatalf("gaps: %v", result.Gaps)
			}
			result.Gaps[0].Detail = ""
			f.want(result, "a0 a1 c0 c1 e0 e1", StoppedGaps, "offsets 2 to 3 of partition 0 are corrupt", "offsets 6 to 7 of partition 0 are corrupt")
		}
		f.wantGet(3, kerr.CorruptMessage, "the batch with offset 3 is corrupt")
	})
}

func TestOldMessageFormats(t *testing.T) {
	withFake(t, 1, func(f *fixture, b *fakeBroker) {
		log := b.logs[0]
		for _, o := range []record.SetOptions{{Magic: 0}, {Magic: 0, Codec: record.Gzip}, {Magic: 1}, {Magic: 1, Codec: record.Snappy}} {
			builder, err := record.NewSetBuilder(o)
			f.must(err)
			for range 3 {
				f.must(builder.Append(record.Record{Offset: log.end, Value: fmt.Append(nil, log.end)}))
				log.end++
			}
			for batch, err := range record.Batches(builder.Build()) {
				f.must(err)
				log.batches = append(log.batches, batch)
			}
		}
		result, _ := f.all(Query{Limit: 2}, nil)
		f.want(result, "11 10 9 8 7 6 5 4 3 2 1 0", "")
		result, _ = f.all(Query{Limit: 2, Oldest: true, To: f.position("10")}, nil)
		f.want(result, "0 1 2 3 4 5 6 7 8 9", "")
	})
}

// A response without data does not prove that the offsets are empty.
func TestEmptyResponses(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*kmsg.FetchResponse)
		detail string
	}{
		"tiered storage": {func(r *kmsg.FetchResponse) { r.Topics[0].Partitions[0].RecordBatches = nil }, errRemote.Error()},
		"quota":          {func(r *kmsg.FetchResponse) { r.Topics = nil }, errNoResponse.Error()},
		"new leader": {func(r *kmsg.FetchResponse) {
			r.Topics[0].Partitions[0].RecordBatches, r.Topics[0].Partitions[0].HighWatermark = nil, 0
		}, "the log now ends at offset 0"},
	} {
		t.Run(name, func(t *testing.T) {
			withFake(t, 1, func(f *fixture, b *fakeBroker) {
				b.logs[0].append("a", "b")
				b.logs[0].localStart, b.change = 2, test.change
				result := f.run(Query{})
				f.want(result, "", StoppedUnavailable, "offsets 0 to 1 of partition 0 are unavailable: "+test.detail)
				b.fetches, b.change = 0, func(r *kmsg.FetchResponse) {
					if b.fetches <= 3 {
						test.change(r)
					}
				}
				f.want(f.run(Query{Cursor: result.Cursor}), "b a", "")
			})
		})
	}
}

func TestDenied(t *testing.T) {
	withFake(t, 1, func(f *fixture, b *fakeBroker) {
		b.logs[0].append("a")
		b.change = func(r *kmsg.FetchResponse) {
			r.Topics[0].Partitions[0] = kmsg.FetchResponseTopicPartition{ErrorCode: kerr.TopicAuthorizationFailed.Code}
		}
		if _, err := Run(f.Context(), f.brokers, Query{Topic: "t"}, nil); !admin.Denied(err) {
			f.Errorf("Run: %v", err)
		}
		if err := Tail(f.Context(), f.brokers, Query{Topic: "t"}, func([]*kgo.Record, Progress) error { return nil }); !admin.Denied(err) {
			f.Errorf("Tail: %v", err)
		}
		f.wantGet(0, kerr.TopicAuthorizationFailed, "topic t")
	})
}

func TestLargeRecordsEndThePage(t *testing.T) {
	withFake(t, 2, func(f *fixture, b *fakeBroker) {
		large := strings.Repeat("x", 10<<20)
		b.logs[0].append(large)
		b.logs[0].append("small")
		b.logs[1].batches, b.logs[1].span = b.logs[0].batches, b.logs[0].span
		for _, oldest := range []bool{false, true} {
			result, pages := f.all(Query{Oldest: oldest}, func(page *Result) {
				if size := len(values(page.Records)); size > ResultBytesMax {
					f.Errorf("a page has %d bytes", size)
				}
			})
			if len(result.Records) != 4 || pages != 2 {
				f.Errorf("got %d records in %d pages", len(result.Records), pages)
			}
		}
	})
}

func TestThousandPartitions(t *testing.T) {
	withFake(t, 1000, func(f *fixture, b *fakeBroker) {
		rng := rand.New(rand.NewPCG(1, 0))
		var partitions [][]*kgo.Record
		for id, log := range b.logs { // as with an even partitioner, the partitions are similar but not equal
			log.end = 50_000_000 + rng.Int64N(5000)
			log.append("a", "b")
			partitions = append(partitions, nil)
			for i, v := range []string{"a", "b"} {
				offset := log.end - 2 + int64(i)
				partitions[id] = append(partitions[id], &kgo.Record{Partition: int32(id), Offset: offset, Timestamp: time.UnixMilli(offset), Value: []byte(v)})
			}
		}
		first := f.run(Query{})
		fetches := b.fetches
		second := f.run(Query{Cursor: first.Cursor})
		f.wantRecords("two pages", append(first.Records, second.Records...), merged(partitions, false)[:2*DefaultLimit])
		f.Logf("the cursor has %d bytes; the pages took %d and %d fetches", len(first.Cursor), fetches, b.fetches-fetches)
		if len(first.Cursor) > 6000 || b.fetches > 500 {
			f.Error("want at most 6,000 bytes, and far fewer fetches than partitions")
		}
	})
}
