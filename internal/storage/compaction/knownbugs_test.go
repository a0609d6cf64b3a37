package compaction

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// Regression tests for compaction bugs reported against Kafka, named after their JIRA numbers. Package commitlog has
// those for log bugs.

// When all records of a producer's last batch are superseded, the batch header is kept. A retry is then still detected
// as a duplicate after a restart, and after a cleaning without the producer snapshot.
func TestKAFKA5490LastBatchOfAProducerStays(t *testing.T) {
	g := newTestLog(t)
	retry := g.batch(kind{producer: 9, epoch: 1}, "a=1", "b=1")
	g.put(kind{producer: 9, epoch: 1}, "a=1", "b=1")
	g.put(kind{}, "a=2", "b=2")
	g.roll()
	g.clean()
	g.wantBatches("0-1:0 2-3:2 |")
	for range 2 {
		g.reopen()
		info, err := g.log.AppendAsLeader(record.Batch(retry), 0, commitlog.AppendOptions{})
		if err != nil || !info.Duplicate || info.FirstOffset != 0 {
			t.Errorf("retry: %+v, %v", info, err)
		}
		g.again()
	}
}

// A sequence number can recur under another producer epoch, so the last batch must be identified by its offset.
func TestKAFKA8335SameSequenceOfAnotherEpoch(t *testing.T) {
	g := newTestLog(t)
	g.put(kind{producer: 9, epoch: 0}, "a=1")
	g.sequences[9] = 0
	g.put(kind{producer: 9, epoch: 1}, "a=2")
	g.put(kind{}, "a=3")
	g.roll()
	g.clean()
	g.wantBatches("1-1:0 2-2:1 |")
}

// A record whose key has the same bytes as a marker's key does not supersede the marker.
func TestKAFKA14055KeysLikeMarkers(t *testing.T) {
	g := newTestLog(t)
	g.put(kind{producer: 9, txn: true}, "a=1")
	g.end(9, 0, record.ControlCommit)
	g.put(kind{producer: 8, txn: true}, "b=1")
	g.end(8, 0, record.ControlAbort)
	g.put(kind{}, string(record.ControlKey(record.ControlCommit))+"=x", string(record.ControlKey(record.ControlAbort))+"=y")
	g.put(kind{producer: 8}, "z=1")
	g.roll()
	g.clean()
	g.wantBatches("0-0:1 1-1:1c 3-3:1c 4-5:2 6-6:1 |")
}

// Records at or above the high watermark are not cleaned and supersede nothing, even if the plan was made when the high
// watermark was higher.
func TestKAFKA13194HighWatermarkInASealedSegment(t *testing.T) {
	g := newTestLog(t)
	g.put(kind{}, "a=1")
	g.roll()
	g.put(kind{}, "a=2")
	g.roll()
	p := g.plan()
	g.log.SetHighWatermark(1)
	if _, err := New(g.options).Clean(t.Context(), hold.Unchecked(), g.log, p); !errors.Is(err, commitlog.ErrSegmentsChanged) {
		t.Errorf("got %v", err)
	}
	g.clean()
	g.wantBatches("0-0:1 | 1-1:1 |")
}

// A batch can be larger than the buffers and the current max.message.bytes.
func TestKAFKA6834LargeBatch(t *testing.T) {
	g := newTestLog(t)
	large := strings.Repeat("x", 100_000)
	g.put(kind{}, "a=1", "b="+large)
	g.put(kind{}, "c="+large)
	g.config.MaxMessageBytes = 1000
	g.log.SetConfig(g.config)
	g.options.BufferBytes, g.options.MaxMessageBytes = 2000, 1000
	g.put(kind{}, "a=2")
	g.roll()
	g.clean()
	g.wantBatches("0-1:1 2-2:1 3-3:1 |")
}

// A chunk that contains only aborted batches does not end the cleaning.
func TestKAFKA6854OnlyDiscardedBatches(t *testing.T) {
	g := newTestLog(t)
	g.options.BufferBytes = 1
	for range 20 {
		g.put(kind{producer: 9, txn: true}, "a="+strings.Repeat("x", 500))
	}
	g.end(9, 0, record.ControlAbort)
	g.put(kind{}, "b=1")
	g.roll()
	if r := g.clean(); r.Aborted != 20 {
		t.Errorf("result %+v", r)
	}
	g.wantBatches("19-19:0 20-20:1c 21-21:1 |")
}

// When the log start offset has moved past whole segments and into another, the earlier segments are deleted and the
// cleaning begins at the log start offset.
func TestKAFKA7400LogStartBeyondSegments(t *testing.T) {
	g := newTestLog(t)
	for range 3 {
		g.put(kind{}, "a=1", "b=1")
		g.roll()
	}
	must(t, g.log.IncrementLogStart(3))
	if n, err := g.log.DeleteOldSegments(hold.Unchecked(), g.now); n != 1 || err != nil {
		t.Errorf("%d segments deleted, %v", n, err)
	}
	g.clean()
	g.wantRecords("4:a=1 5:b=1")
	if o := g.log.Offsets(); o.LogStart != 3 {
		t.Errorf("log start %d", o.LogStart)
	}
}

// With offset gaps at the ends of segments, a cleaning still ends where the next one begins.
func TestKAFKA8764Holes(t *testing.T) {
	g := newTestLog(t)
	for _, base := range []int64{10, 20, 30} {
		b := record.Batch(g.batch(kind{}, "a=1", "b=1"))
		b.SetBaseOffset(base)
		_, err := g.log.AppendAsFollower(b, 0)
		must(t, err)
		g.log.SetHighWatermark(g.log.Offsets().End)
		g.roll()
	}
	if r := g.clean(); r.EndOffset != g.plan().FirstUncleanable {
		t.Errorf("end %d, want %d", r.EndOffset, g.plan().FirstUncleanable)
	}
	g.wantRecords("30:a=1 31:b=1")
}

// Segments that a cleaning has emptied are merged regardless of their offsets. Other segments are merged only if their
// offsets fit into one index.
func TestKAFKA12889EmptySegmentsMerge(t *testing.T) {
	g := newTestLog(t)
	far := int64(0)
	for range 3 {
		b := record.Batch(g.batch(kind{}, "a=1"))
		b.SetBaseOffset(far)
		_, err := g.log.AppendAsFollower(b, 0)
		must(t, err)
		g.log.SetHighWatermark(g.log.Offsets().End)
		far += math.MaxInt32 + 10
	}
	g.roll()
	g.clean()
	g.again()
	if n := g.log.NumSegments(); n != 3 {
		t.Errorf("%d segments, want one that is empty, that with the record, and the active one: %s", n, g.batches())
	}
	g.reopen()
	g.wantRecords("4294967314:a=1")
}

// Small segments are not merged if their offsets are too far apart for one index.
func TestKAFKA5413GroupsFitTheIndex(t *testing.T) {
	c := commitlog.DefaultConfig()
	f := func(want int, segments ...segmentSize) {
		t.Helper()
		if got := group(segments, &c); got != want {
			t.Errorf("group of %d, want %d: %+v", got, want, segments)
		}
	}
	f(2, segmentSize{base: 0, next: 10, bytes: 1}, segmentSize{base: 10, next: math.MaxInt32 + 1, bytes: 1})
	f(1, segmentSize{base: 0, next: 10, bytes: 1}, segmentSize{base: 10, next: math.MaxInt32 + 2, bytes: 1})
	f(2, segmentSize{base: 0, next: 10, bytes: 1}, segmentSize{base: 10, next: math.MaxInt32 + 2}, segmentSize{base: math.MaxInt32 + 2, next: math.MaxInt32 + 3, bytes: 1})
	f(1, segmentSize{bytes: 1 << 29}, segmentSize{bytes: 1<<29 + 1})
	f(2, segmentSize{bytes: 1 << 29}, segmentSize{bytes: 1 << 29})
	f(1, segmentSize{offsets: 6 << 20}, segmentSize{offsets: 5 << 20})
	f(1, segmentSize{times: 6 << 20}, segmentSize{times: 5 << 20})
	f(1, segmentSize{corrupt: true}, segmentSize{})
	f(1, segmentSize{}, segmentSize{corrupt: true})
}

// A tombstone that is already old at its first cleaning is still kept for delete.retention.ms after that cleaning.
func TestKAFKA4529OldTombstone(t *testing.T) {
	g := newTestLog(t)
	g.put(kind{}, "a=1")
	g.put(kind{}, "a")
	g.roll()
	g.now = g.now.Add(1000 * time.Hour)
	g.clean()
	g.wantRecords("1:a")
	g.now = g.now.Add(deleteRetentionMs * time.Millisecond)
	g.again()
	g.wantBatches("1-1:0 |") // the last batch of the range keeps its header
}

// Compressed message sets in formats v0 and v1 keep their format and codec.
func TestKAFKA4298OldFormatsStay(t *testing.T) {
	for magic := range int8(2) {
		g := newTestLog(t)
		set := func(first int64, codec record.Codec, records ...string) {
			b, err := record.NewSetBuilder(record.SetOptions{Magic: magic, Codec: codec})
			must(t, err)
			for i, s := range records {
				key, value, _ := strings.Cut(s, "=")
				must(t, b.Append(record.Record{Offset: first + int64(i), Timestamp: 5 + int64(i), Key: []byte(key), Value: []byte(value)}))
			}
			_, err = g.log.AppendAsFollower(b.Build(), 0)
			must(t, err)
			g.log.SetHighWatermark(g.log.Offsets().End)
		}
		set(0, record.Gzip, "a=1", "b=1", "c=1")
		set(3, record.Snappy, "d=1", "e=1")
		set(5, record.None, "a=2", "f=1")
		set(7, record.LZ4, "c=2", "g=1")
		g.roll()
		g.clean()
		g.wantRecords("1:b=1 3:d=1 4:e=1 5:a=2 6:f=1 7:c=2 8:g=1")
		var codecs []record.Codec
		for l, err := range g.log.Offsets().CleanSegments()[0].Batches(0, math.MaxInt64) {
			must(t, err)
			must(t, l.Batch.Verify())
			if l.Batch.Magic() != magic {
				t.Errorf("magic %d, want %d", l.Batch.Magic(), magic)
			}
			codecs = append(codecs, l.Batch.Codec())
		}
		if len(codecs) != 5 || codecs[0] != record.Gzip || codecs[1] != record.Snappy || codecs[2] != record.None || codecs[4] != record.LZ4 {
			t.Errorf("codecs %v", codecs)
		}
	}
}
