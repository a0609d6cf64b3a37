package compaction

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// A goldenPlan describes a cleaning that Kafka performed, according to its log.
type goldenPlan struct {
	stage     string // the directory that holds the result
	now       time.Time
	partition topic.Partition
	Plan
}

// goldenPlans reads testdata/golden-plans.txt. Each line has the stage, the time in ms, the partition, the first dirty
// offset and the first uncleanable offset, taken from the log of Kafka's cleaner. Kafka logs the time slightly late, so
// the time is derived from the delete horizons where Kafka set any.
func goldenPlans(t *testing.T) (list []goldenPlan) {
	b, err := os.ReadFile("testdata/golden-plans.txt")
	must(t, err)
	for line := range strings.Lines(string(b)) {
		var p goldenPlan
		var ms int64
		var dir string
		_, err := fmt.Sscan(line, &p.stage, &ms, &dir, &p.FirstDirty, &p.FirstUncleanable)
		must(t, err)
		p.now = time.UnixMilli(ms)
		p.partition, err = topic.ParsePartition(dir)
		must(t, err)
		list = append(list, p)
	}
	return list
}

// TestGoldenCompaction repeats the cleanings of Kafka 4.4.0 with the same clock and compares the resulting files: byte
// for byte, or record for record if they are compressed.
func TestGoldenCompaction(t *testing.T) {
	const set = "compaction-4.4.0"
	fs := vfs.NewMem()
	golden.Unpack(t, fs, "/", set)
	topics := golden.Topics(t, set)
	for _, p := range goldenPlans(t) {
		if p.stage == "cleaned" {
			continue
		}
		t.Run(p.stage+"/"+p.partition.String(), func(t *testing.T) {
			before := strings.Replace(p.stage, "after", "before", 1)
			dir := filepath.Join("/", before, p.partition.String())
			if p.partition.Topic == backfillTopic {
				backdate(t, fs, dir)
			}
			l := openGolden(t, fs, dir, &p, topics[p.partition.Topic].Configs)
			r, err := New(Options{MapBytes: 4 << 20, BufferBytes: 1 << 12, Now: func() time.Time { return p.now }}).Clean(t.Context(), hold.Unchecked(), l, p.Plan)
			must(t, err)
			if r.EndOffset != p.FirstUncleanable {
				t.Errorf("end %d, want %d", r.EndOffset, p.FirstUncleanable)
			}
			_, err = l.DeleteOldSegments(hold.Unchecked(), p.now)
			must(t, err)
			must(t, l.Check())
			must(t, l.Close())
			sameFiles(t, fs, dir, filepath.Join("/", p.stage, p.partition.String()))
		})
	}
}

// backfillTopic got records with timestamps from backfillMs on, three years later and seconds before each cleaning.
// Kafka had expired their producers at once, by those timestamps.
const (
	backfillTopic = "c-producers-old"
	backfillMs    = 1700000000000
)

// backdate makes the segments in dir arrive at backfillMs, so that gregor has expired the same producers as Kafka.
func backdate(t *testing.T, fs vfs.FS, dir string) {
	t.Helper()
	for name := range segmentFiles(t, fs, dir) {
		must(t, fs.SetModTime(filepath.Join(dir, name), time.UnixMilli(backfillMs)))
	}
}

// With the real times of the files, the producers of a backfill have not expired. Unlike Kafka, the cleaner therefore
// keeps the header of a last batch whose records are all superseded.
func TestCompactionKeepsProducerOfBackfill(t *testing.T) {
	const set = "compaction-4.4.0"
	fs := vfs.NewMem()
	golden.Unpack(t, fs, "/", set)
	plans := goldenPlans(t)
	p := plans[slices.IndexFunc(plans, func(p goldenPlan) bool { return p.stage == "after" && p.partition.Topic == backfillTopic })]
	dir, kafkaDir := filepath.Join("/before", p.partition.String()), filepath.Join("/after", p.partition.String())
	l := openGolden(t, fs, dir, &p, golden.Topics(t, set)[backfillTopic].Configs)
	_, err := New(Options{MapBytes: 4 << 20, BufferBytes: 1 << 12, Now: func() time.Time { return p.now }}).Clean(t.Context(), hold.Unchecked(), l, p.Plan)
	must(t, err)
	must(t, l.Close())

	const first = "00000000000000000000.log"
	const headers = "20-29 magic 2 epoch 0 attributes 0 time -1-1700000000009 producer 4/0/20 count 0\n" +
		"50-59 magic 2 epoch 0 attributes 0 time -1-1700000000019 producer 5/0/20 count 0\n" +
		"80-89 magic 2 epoch 0 attributes 0 time -1-1700000000029 producer 6/0/20 count 0\n"
	got, kafka := contentOf(t, segmentFiles(t, fs, dir)[first]), contentOf(t, segmentFiles(t, fs, kafkaDir)[first])
	if got != headers+kafka {
		t.Errorf("got\n%s\nwant\n%s", got, headers+kafka)
	}
	if got, want := survivors(t, fs, dir), survivors(t, fs, kafkaDir); got != want {
		t.Errorf("got the records\n%s\nwant\n%s", got, want)
	}
}

func openGolden(t *testing.T, fs vfs.FS, dir string, p *goldenPlan, configs map[string]string) *commitlog.Log {
	t.Helper()
	c := commitlog.DefaultConfig()
	number := func(key string, or int64) int64 {
		if s, ok := configs[key]; ok {
			n, err := strconv.ParseInt(s, 10, 64)
			must(t, err)
			return n
		}
		return or
	}
	c.Compact, c.Delete = true, strings.Contains(configs["cleanup.policy"], "delete")
	c.DeleteRetentionMs = number("delete.retention.ms", c.DeleteRetentionMs)
	c.SegmentBytes = int(number("internal.segment.bytes", number("segment.bytes", int64(c.SegmentBytes))))
	c.SegmentIndexBytes = int(number("segment.index.bytes", int64(c.SegmentIndexBytes)))
	c.IndexIntervalBytes = int(number("index.interval.bytes", int64(c.IndexIntervalBytes)))
	c.RetentionMs, c.RetentionBytes = -1, number("retention.bytes", -1)
	l, err := commitlog.Open(commitlog.Options{
		FS: fs, Dir: dir, Partition: p.partition, Config: c, Clean: true, ProducerIDExpiration: 24 * time.Hour,
		Now: func() time.Time { return p.now }, Logger: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	l.SetHighWatermark(l.Offsets().End)
	return l
}

// sameFiles compares the segments of two directories.
func sameFiles(t *testing.T, fs vfs.FS, got, want string) {
	t.Helper()
	gotFiles, wantFiles := segmentFiles(t, fs, got), segmentFiles(t, fs, want)
	codec := hasCodec(wantFiles)
	for _, name := range slices.Sorted(maps.Keys(wantFiles)) {
		a, b := gotFiles[name], wantFiles[name]
		delete(gotFiles, name)
		if bytes.Equal(a, b) {
			continue
		}
		if !strings.HasSuffix(name, string(segment.LogFile)) {
			if !codec {
				t.Errorf("%s: %x\nwant %x", name, a, b)
			}
			continue
		}
		if a, b := contentOf(t, a), contentOf(t, b); a != b {
			t.Errorf("%s:\n%s\nwant\n%s", name, a, b)
		}
	}
	for name := range gotFiles {
		t.Errorf("%s is not in Kafka's directory", name)
	}
}

func hasCodec(files map[string][]byte) bool {
	for name, b := range files {
		if strings.HasSuffix(name, string(segment.LogFile)) {
			for b := range record.Batches(b) {
				if b.Codec() != record.None {
					return true
				}
			}
		}
	}
	return false
}

func segmentFiles(t *testing.T, fs vfs.FS, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	entries, err := fs.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		if _, _, suffix, ok := segment.ParseName(e.Name()); ok && suffix == "" {
			b, err := vfs.ReadFile(fs, filepath.Join(dir, e.Name()), 1<<30)
			must(t, err)
			files[e.Name()] = b
		}
	}
	return files
}

// contentOf describes the headers and records of the batches in set, independent of their compressed bytes.
func contentOf(t *testing.T, set []byte) string {
	t.Helper()
	var s strings.Builder
	for b, err := range record.Batches(set) {
		must(t, err)
		must(t, b.Verify())
		fmt.Fprintf(&s, "%d-%d magic %d epoch %d attributes %x time %d-%d producer %d/%d/%d count %d\n", b.BaseOffset(), b.LastOffset(),
			b.Magic(), b.LeaderEpoch(), b.Attributes(), b.BaseTimestamp(), b.MaxTimestamp(), b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(), b.Count())
		for r, err := range b.Records() {
			must(t, err)
			fmt.Fprintf(&s, "  %d %d %v %q %q %v\n", r.Offset, r.Timestamp, r.Value == nil, r.Key, r.Value, r.Headers)
		}
	}
	return s.String()
}

// TestGoldenOldFormats cleans logs in formats v0, v1 and v2 that Kafka 4.4.0 also cleaned, and checks that the same
// records survive. Kafka 4 rewrites them as v2, whereas gregor keeps their format, like earlier Kafka releases.
func TestGoldenOldFormats(t *testing.T) {
	const set = "kafka-4.4.0-old-formats"
	fs := vfs.NewMem()
	golden.Unpack(t, fs, "/", set)
	topics := golden.Topics(t, set)
	for _, p := range goldenPlans(t) {
		if p.stage != "cleaned" {
			continue
		}
		t.Run(p.partition.String(), func(t *testing.T) {
			dir := filepath.Join("/data", p.partition.String())
			l := openGolden(t, fs, dir, &p, topics[p.partition.Topic].Configs)
			formats := formatsOf(t, fs, dir)
			_, err := New(Options{MapBytes: 4 << 20, BufferBytes: 1 << 12, Now: func() time.Time { return p.now }}).Clean(t.Context(), hold.Unchecked(), l, p.Plan)
			must(t, err)
			_, err = l.DeleteOldSegments(hold.Unchecked(), p.now)
			must(t, err)
			must(t, l.Check())
			must(t, l.Close())
			got, want := survivors(t, fs, dir), survivors(t, fs, filepath.Join("/cleaned", p.partition.String()))
			if got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
			for offset, f := range formatsOf(t, fs, dir) {
				if formats[offset] != f {
					t.Errorf("offset %d has %v, before the cleaning %v", offset, f, formats[offset])
				}
			}
		})
	}
}

// survivors lists the records of a log, using only fields that do not depend on the message format.
func survivors(t *testing.T, fs vfs.FS, dir string) string {
	var s strings.Builder
	files := segmentFiles(t, fs, dir)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasSuffix(name, string(segment.LogFile)) {
			continue
		}
		for b := range record.Batches(files[name]) {
			for r, err := range b.Records() {
				must(t, err)
				fmt.Fprintf(&s, "%d %d %v %q %q %v\n", r.Offset, r.Timestamp, r.Value == nil, r.Key, r.Value, r.Headers)
			}
		}
	}
	return s.String()
}

type format struct {
	magic     int8
	codec     record.Codec
	timestamp record.TimestampType
}

// formatsOf returns the storage format of each record, by offset.
func formatsOf(t *testing.T, fs vfs.FS, dir string) map[int64]format {
	formats := map[int64]format{}
	for name, file := range segmentFiles(t, fs, dir) {
		if !strings.HasSuffix(name, string(segment.LogFile)) {
			continue
		}
		for b := range record.Batches(file) {
			for r, err := range b.Records() {
				must(t, err)
				formats[r.Offset] = format{b.Magic(), b.Codec(), b.TimestampType()}
			}
		}
	}
	return formats
}
