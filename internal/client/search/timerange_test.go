package search

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// appendAt adds a batch with one record, whose value is its timestamp.
func (l *fakeLog) appendAt(timestamp int64) {
	builder := record.NewBuilder(record.BuilderOptions{BaseOffset: l.end})
	if err := builder.Append(record.Record{Offset: l.end, Timestamp: timestamp, Value: fmt.Append(nil, timestamp)}); err != nil {
		panic(err)
	}
	l.batches, l.end = append(l.batches, builder.Build()), l.end+1
}

// Gaps between the offsets decide whether a search needs a second pass.
func TestTimeRangeEqualsPlainScan(t *testing.T) {
	type entry struct{ gap, timestamp int64 }
	entries := rapid.Custom(func(t *rapid.T) entry {
		return entry{rapid.SampledFrom([]int64{0, 0, 0, 0, 2 * lateOffsetsMax}).Draw(t, "gap"), rapid.Int64Range(0, 30).Draw(t, "timestamp")}
	})
	rapid.Check(t, func(rt *rapid.T) {
		logs := rapid.SliceOfN(rapid.SliceOfN(entries, 0, 20), 1, 3).Draw(rt, "logs")
		from := rapid.Int64Range(-1, 31).Draw(rt, "from")       // -1 for none
		to := rapid.Int64Range(max(from, 0), 32).Draw(rt, "to") // 32 for none
		q := Query{Oldest: rapid.Bool().Draw(rt, "oldest"), Limit: rapid.SampledFrom([]int{1, 3, 100}).Draw(rt, "limit"),
			Budget: Budget{Bytes: rapid.Int64Range(0, 1).Draw(rt, "budget")}}
		var got *Result
		var want []*kgo.Record
		withFake(t, len(logs), func(f *fixture, b *fakeBroker) {
			for id, log := range b.logs {
				for _, e := range logs[id] {
					log.end += e.gap
					if from <= e.timestamp && e.timestamp < to {
						want = append(want, &kgo.Record{Partition: int32(id), Offset: log.end})
					}
					log.appendAt(e.timestamp)
				}
			}
			if from >= 0 {
				q.From = f.position(fmt.Sprint("@", from))
			}
			if to < 32 {
				q.To = f.position(fmt.Sprint("@", to))
			}
			got, _ = f.all(q, nil)
		})
		order := func(a, b *kgo.Record) int {
			return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
		}
		slices.SortFunc(got.Records, order)
		if slices.CompareFunc(got.Records, want, order) != 0 || !got.Complete || got.OffsetsDone != got.OffsetsTotal {
			rt.Fatalf("got %q with %+v, want %d records", values(got.Records), got.Progress, len(want))
		}
	})
}

func TestLateOffsetsFollowTheRange(t *testing.T) {
	withFake(t, 1, func(f *fixture, b *fakeBroker) {
		log, now := b.logs[0], time.Now().UnixMilli()
		log.appendAt(now - 90_000)
		log.appendAt(now - 30_000)
		log.end += lateOffsetsMax
		log.appendAt(now - 80_000)
		first := f.run(Query{From: f.position("100s"), To: f.position("60s")})
		f.want(first, fmt.Sprint(now-90_000), StoppedOrder)
		f.want(f.run(Query{To: f.position("60s"), AssumeOrdered: true}), fmt.Sprint(now-90_000), "")

		time.Sleep(time.Minute) // the same ages now select the second record instead of the third
		f.want(f.run(Query{From: f.position("100s"), To: f.position("60s"), Cursor: first.Cursor}), fmt.Sprint(now-80_000), "")
	})
}
