package catalog

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

// reencode checks that a value of Kafka's is written again byte for byte.
func reencode(t *testing.T, value []byte) (c change) {
	t.Helper()
	must(t, c.decode(value))
	got := AppendSegment(nil, &c.Segment)
	if c.kind == kindUpdate {
		got = AppendUpdate(nil, &c.Segment)
	}
	if c.kind != kindPartitionDeletion && !bytes.Equal(got, value) {
		t.Errorf("encoded %x, want %x", got, value)
	}
	return c
}

func TestRecordsAreKafkas(t *testing.T) {
	values, texts := offlinetest.RemoteLogVectors(t)
	for i, value := range values {
		if c := reencode(t, value); c.kind != kindPartitionDeletion && !strings.Contains(texts[i], "state="+c.State.String()) {
			t.Errorf("state %v for %s", c.State, texts[i])
		}
		for n := range value {
			if new(change).decode(value[:n]) == nil {
				t.Errorf("accepted %d bytes of %s", n, texts[i])
			}
		}
		if new(change).decode(append(value, 0)) == nil {
			t.Errorf("accepted a byte after %s", texts[i])
		}
	}
}

func TestPartitionFor(t *testing.T) {
	id, err := uuid.Parse("aMrXPgoASpOeI28uOlFlHw")
	must(t, err)
	if p := (remote.Partition{TopicID: id}); PartitionFor(p, 5) != 0 || PartitionFor(p, 50) != 20 {
		t.Errorf("got %d of 5 and %d of 50, want 0 and 20", PartitionFor(p, 5), PartitionFor(p, 50))
	}
}

// The topic that Kafka wrote is partitioned and encoded as gregor would, and its replay lists the segments in the tier.
func TestReplayOfKafkasTopic(t *testing.T) {
	mem, c := vfs.NewMem(), NewMemory()
	golden.UnpackIf(t, mem, "/", golden.TieredSet, func(name string) bool {
		return strings.Contains(name, topic.RemoteLogMetadata) && path.Ext(name) == ".log"
	})
	for index := range int32(5) {
		dir := "/data/" + topic.Partition{Topic: topic.RemoteLogMetadata, Partition: index}.String()
		files, err := mem.ReadDir(dir)
		must(t, err)
		for _, f := range files {
			data, err := vfs.ReadFile(mem, dir+"/"+f.Name(), 1<<20)
			must(t, err)
			for b, err := range record.Batches(data) {
				must(t, err)
				for r, err := range b.Records() {
					must(t, err)
					if p := reencode(t, r.Value).Partition; PartitionFor(p, 5) != index {
						t.Errorf("%v maps to %d, want %d", p, PartitionFor(p, 5), index)
					}
					must(t, c.Replay(r.Value))
				}
			}
		}
	}
	views, err := c.Partitions()
	must(t, err)
	total := 0
	for _, v := range views {
		total += len(slices.Collect(v.All()))
	}
	if total != 72 {
		t.Errorf("%d segments, want 72", total)
	}
}

func FuzzReplay(f *testing.F) {
	values, _ := offlinetest.RemoteLogVectors(f)
	for _, value := range values {
		f.Add(values[0], value)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		c := NewMemory()
		_ = c.Replay(first, second) // most inputs are malformed
		views, err := c.Partitions()
		must(t, err)
		for _, v := range views {
			for s := range v.All() {
				must(t, validate(&s))
				h := LogEpochs{s.Epochs, s.End + 1}
				if n := len(slices.Collect(v.Lineage(h, 0))); n > v.Len() {
					t.Errorf("a lineage of %d among %d segments", n, v.Len())
				}
			}
		}
	})
}
