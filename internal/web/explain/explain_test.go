package explain

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
)

var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// shown returns the text that `gregor explain` prints for a report, after a round trip through JSON.
func shown(t *testing.T, r *cleaner.Report, now time.Time) string {
	t.Helper()
	encoded, err := json.Marshal(Of(r))
	if err != nil {
		t.Fatal(err)
	}
	var got Report
	if err := json.Unmarshal(encoded, &got); err != nil {
		t.Fatal(err)
	}
	return got.Text(now)
}

// The text says what blocks compaction, how far the log is from the dirty ratio, and what happens next.
func TestText(t *testing.T) {
	now := epoch.Add(90 * time.Minute)
	until := func(d time.Duration) *time.Time { u := now.Add(d); return &u }
	f := func(p cleaner.PartitionReport, lines ...string) {
		t.Helper()
		p.Compacted, p.MinDirtyRatio = true, 0.5
		text := shown(t, &cleaner.Report{Topic: "t", Partitions: []cleaner.PartitionReport{p}}, now)
		for _, want := range lines {
			if !strings.Contains(text, want+"\n") {
				t.Errorf("no line %q in\n%s", want, text)
			}
		}
	}
	f(cleaner.PartitionReport{
		Directory: "/a", Segments: 3, Bytes: 1536, State: "idle", Due: true, CleanableBytes: 332, HeldBytes: 402, FirstUncleanable: 2, LastStable: 2,
		DirtyRatio: 1, Deleted: true, Limit: cleaner.LimitTransaction, Transaction: &cleaner.OpenTransaction{ProducerID: 4000, ProducerEpoch: 3, Since: epoch},
	}, "t-0  1.5 KiB in 3 segments, in /a",
		"  held back  402 B from offset 2: last stable offset 2, blocked by a transaction of producer 4000 (epoch 3) open since 2000-01-01T00:00:00Z (1h30m ago)",
		"  dirty      332 B eligible for compaction, offsets 0 to 2",
		"  ratio      1.00 dirty, limit 0.50 (min.cleanable.dirty.ratio)",
		"  next       due, waiting for a free cleaner thread",
		"  retention  cleanup.policy includes delete: retention.ms and retention.bytes also delete whole segments")
	f(cleaner.PartitionReport{HeldBytes: 664, Limit: cleaner.LimitHighWatermark, HighWatermark: 1, State: "idle", Skip: cleaner.SkipHeld},
		"  held back  664 B from offset 0: high watermark 1, followers are lagging",
		"  next       not due: what is dirty is held back")
	f(cleaner.PartitionReport{Limit: cleaner.LimitTransaction, LastStable: 7},
		"  held back  0 B from offset 0: last stable offset 7, blocked by a transaction that is not replicated yet")
	f(cleaner.PartitionReport{HeldBytes: 332, Limit: cleaner.LimitMinLag, YoungUntil: until(50 * time.Minute)},
		"  held back  332 B from offset 0: min.compaction.lag.ms, expires in 50m0s")
	f(cleaner.PartitionReport{Limit: cleaner.LimitActive, State: "idle", DirtyRatio: 0.33, MissingBytes: 333, CleanableBytes: 1, Skip: cleaner.SkipRatio, OverdueAt: until(2 * time.Hour)},
		"  held back  0 B from offset 0: the active segment, which is never compacted",
		"  ratio      0.33 dirty, limit 0.50 (min.cleanable.dirty.ratio): 333 B more needed",
		"  next       not due: dirty ratio not above min.cleanable.dirty.ratio; due at the latest in 2h0m (max.compaction.lag.ms)")
	f(cleaner.PartitionReport{MissingBytes: 1, State: "paused"},
		"  ratio      0.00 dirty, limit 0.50 (min.cleanable.dirty.ratio): reached as soon as one more segment is eligible",
		"  next       paused: the log is being moved, truncated or deleted")
	f(cleaner.PartitionReport{Uncleanable: "segment 0: corrupt"}, "  next       uncleanable until a restart or gregor topics clean: segment 0: corrupt")
	f(cleaner.PartitionReport{State: "cleaning", Progress: &cleaner.ProgressReport{
		Phase: "rewrite", MapBytes: 40, MapTotal: 40, ReadBytes: 60, ReadTotal: 400, ElapsedMs: 2000, BytesPerSecond: 50, RemainingMs: 6800, Forced: true,
	}}, "  next       cleaning", "  running    rewrite, 23% after 2s, 50 B/s, 7s left (forced)")
	f(cleaner.PartitionReport{Last: &cleaner.Outcome{
		Started: epoch, TookMs: 1000, EndOffset: 100, BytesBefore: 2048, BytesAfter: 1024, Rate: 3072, RecordsKept: 10, Damaged: 2, Removed: cleaner.Removed{Superseded: 90},
	}}, "  last       2000-01-01T00:00:00Z: offsets 0 to 100 cleaned in 1s, 2.0 KiB to 1.0 KiB, 3.0 KiB/s",
		"             10 records kept; removed: 90 superseded by newer records",
		"             2 segments are corrupt and were skipped")
	f(cleaner.PartitionReport{Last: &cleaner.Outcome{Started: epoch, TookMs: 1000, Error: "no space"}},
		"  last       2000-01-01T00:00:00Z: stopped after 1s: no space")
	f(cleaner.PartitionReport{Undecided: []cleaner.UndecidedTxn{{ProducerID: 4, FirstOffset: 9, EndOffset: 19}}},
		"  undecided  the transaction of producer 4 at offsets 9 to 19 lost its marker to corruption; read_committed consumers get CORRUPT_MESSAGE until you run:",
		"             gregor topics decide t-0 --producer 4 --first 9 {--commit|--abort}")
}

func TestTextOfTheCleaner(t *testing.T) {
	f := func(o cleaner.Overview, want string) {
		t.Helper()
		if got := shown(t, &cleaner.Report{Topic: "t", Cleaner: o}, epoch); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
	f(cleaner.Overview{}, "cleaner  off (log.cleaner.enable=false): nothing is compacted, and compacted topics have no retention\n")
	f(cleaner.Overview{Enabled: true}, "cleaner  off (log.cleaner.threads=0): nothing is compacted, and compacted topics have no retention\n")
	f(cleaner.Overview{Enabled: true, Threads: 1, BackoffMs: 15000, Running: []cleaner.RunningReport{{Partition: "orders-0", Progress: cleaner.ProgressReport{Phase: "map", RemainingMs: -1}}}},
		"cleaner  1 threads, 1 busy, nothing else is due (next check within 15s)\n  orders-0  map, 0% after 0s, 0 B/s\n")
	f(cleaner.Overview{Enabled: true, Threads: 2, Next: &cleaner.NextReport{Partition: "orders-1", DirtyRatio: 0.75}, Skipped: map[cleaner.Skip]int{cleaner.SkipBusy: 2}},
		"cleaner  2 threads, 0 busy, next is orders-1 (ratio 0.75)\n  2 not due: something is under way or it is paused\n")
}

func TestRemovedText(t *testing.T) {
	f := func(r Removed, want string) {
		t.Helper()
		if got := r.text(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(Removed{1, 2, 3, 4, 5}, "1 superseded by newer records, 2 tombstones older than delete.retention.ms, 3 of aborted transactions, 4 without key, 5 transaction markers")
	f(Removed{}, "none")
}

// Of copies every field of the cleaner's report to a field of the same name.
func TestNothingIsLeftOut(t *testing.T) {
	var r cleaner.Report
	n := 0
	fill(reflect.ValueOf(&r).Elem(), &n)
	compare(t, "Report", reflect.ValueOf(r), reflect.ValueOf(*Of(&r)))
	if Of(nil) != nil || OutcomeOf(nil) != nil {
		t.Error("got a non-nil result for nil")
	}
}

// fill sets every field to a distinct value.
func fill(v reflect.Value, n *int) {
	*n++
	switch v.Kind() {
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			v.Set(reflect.ValueOf(epoch.Add(time.Duration(*n) * time.Second)))
			return
		}
		for _, field := range v.Fields() {
			fill(field, n)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0), n)
		fill(v.Index(1), n)
	case reflect.Map:
		v.Set(reflect.ValueOf(map[cleaner.Skip]int{cleaner.SkipHeld: *n}))
	case reflect.String:
		v.SetString(fmt.Sprint("text ", *n))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(float64(*n))
	default:
		v.SetInt(int64(*n))
	}
}

func compare(t *testing.T, path string, want, got reflect.Value) {
	t.Helper()
	switch {
	case want.Kind() != got.Kind():
		t.Errorf("%s: kind %v was converted to %v", path, want.Kind(), got.Kind())
	case want.Kind() == reflect.Pointer:
		compare(t, path, want.Elem(), got.Elem())
	case want.Kind() == reflect.Slice && want.Len() == got.Len():
		for i := range want.Len() {
			compare(t, path, want.Index(i), got.Index(i))
		}
	case want.Kind() == reflect.Struct && want.Type() != got.Type():
		for i := range want.NumField() {
			name := want.Type().Field(i).Name
			if !got.FieldByName(name).IsValid() {
				t.Errorf("%s.%s is missing from the JSON type", path, name)
				continue
			}
			compare(t, path+"."+name, want.Field(i), got.FieldByName(name))
		}
	case !reflect.DeepEqual(want.Interface(), got.Interface()):
		t.Errorf("%s: %v was converted to %v", path, want, got)
	}
}
