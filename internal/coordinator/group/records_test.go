package group

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// goldenRecords calls f for each data record of the golden sets.
func goldenRecords(t testing.TB, f func(path string, r coordinator.Replayed)) {
	t.Helper()
	paths, err := filepath.Glob("testdata/golden/*/*.log")
	if err != nil || len(paths) != 8 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for b, err := range record.Batches(data) {
			if err != nil {
				t.Fatal(err)
			}
			if b.IsControl() {
				continue
			}
			for r, err := range b.Records() {
				if err != nil {
					t.Fatal(err)
				}
				f(path, coordinator.Replayed{Key: r.Key, Value: r.Value, Offset: r.Offset, ProducerID: -1})
			}
		}
	}
}

// Decoding and re-encoding a record that Kafka wrote yields the same bytes.
func TestRecordsMatchKafka(t *testing.T) {
	count := 0
	goldenRecords(t, func(path string, r coordinator.Replayed) {
		var got coordinator.Record
		k, err := parseKeyType(r.Key)
		if err != nil {
			t.Fatal(err)
		}
		switch {
		case k == keyOffset && len(r.Value) > 1 && r.Value[1] == offsetVersion:
			o, err := parseOffset(r.Value)
			if err != nil {
				t.Fatal(err)
			}
			group, topic, partition := splitOffsetKey(t, r.Key)
			got = offsetRecord(group, topic, partition, o)
		case k == keyGroup && r.Value != nil:
			g, err := parseGroup(string(r.Key[4:]), r.Value)
			if err != nil {
				t.Fatal(err)
			}
			got = g.record(g.assignments())
		default:
			return
		}
		count++
		if diff := cmp.Diff(r.Record, got); diff != "" {
			t.Errorf("%s offset %d (-Kafka +gregor):\n%s", path, r.Offset, diff)
		}
	})
	if count < 30 {
		t.Errorf("compared only %d records, want at least 30", count)
	}
}

func splitOffsetKey(t *testing.T, key []byte) (group, topic string, partition int32) {
	t.Helper()
	s := replayed(coordinator.Replayed{Key: key, Value: make([]byte, 2+8+2+8), ProducerID: -1})
	for _, g := range s.groups {
		for topic, partitions := range g.offsets {
			for _, o := range partitions {
				return g.id, topic, o.partition
			}
		}
	}
	t.Fatalf("key %x has no offset", key)
	return
}

// replayed returns a shard that has replayed records, ignoring those that it cannot decode.
func replayed(records ...coordinator.Replayed) *Shard {
	s := newHarness().shard
	for _, r := range records {
		_ = s.Replay(r)
	}
	return s
}

// Fields that are missing from the values of old releases must get their defaults instead of zero.
func TestOldValues(t *testing.T) {
	f := func(name string, value []byte, want offset) {
		t.Helper()
		got, err := parseOffset(value)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			return
		}
		if !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: got %+v, want %+v", name, *got, want)
		}
	}
	number := func(n byte) []byte { return []byte{0, 0, 0, 0, 0, 0, 0, n} }
	cat := func(parts ...[]byte) (all []byte) {
		for _, p := range parts {
			all = append(all, p...)
		}
		return all
	}
	m := []byte{0, 1, 'm'}
	f("version 0", cat([]byte{0, 0}, number(5), m, number(9)), offset{offset: 5, leaderEpoch: -1, metadata: "m", committedMs: 9})
	f("version 1", cat([]byte{0, 1}, number(5), m, number(9), number(8)), offset{offset: 5, leaderEpoch: -1, metadata: "m", committedMs: 9, rare: &rareFields{expiresMs: 8}})
	f("version 2", cat([]byte{0, 2}, number(5), m, number(9)), offset{offset: 5, leaderEpoch: -1, metadata: "m", committedMs: 9})
	f("version 3", cat([]byte{0, 3}, number(5), []byte{0, 0, 0, 7}, m, number(9)), offset{offset: 5, leaderEpoch: 7, metadata: "m", committedMs: 9})
	if _, err := parseOffset(cat([]byte{0, 5}, number(5), m, number(9))); err == nil {
		t.Error("unsupported version 5 was accepted")
	}
}

func FuzzReplay(f *testing.F) {
	goldenRecords(f, func(_ string, r coordinator.Replayed) {
		f.Add(append([]byte(nil), r.Key...), append([]byte(nil), r.Value...), int64(-1))
	})
	f.Add([]byte{0, 2, 0, 1, 'g'}, []byte{0, 3, 0, 0}, int64(7))
	f.Fuzz(func(t *testing.T, key, value []byte, producerID int64) {
		r := coordinator.Replayed{Key: key, Value: value, ProducerID: producerID}
		s := replayed(r, coordinator.Replayed{Key: key})
		for _, g := range s.groups {
			if len(g.offsets) > 0 || g.kind() == typeShare && key[1] == 11 || g.pending > 0 {
				t.Errorf("state for key %x remains after its tombstone", key)
			}
		}
		s = replayed(r)
		for id, g := range s.groups {
			s.Describe(id)
			g.isSubscribed("t")
			if len(g.members) > 0 {
				g.selectProtocol()
			}
		}
		s.EndTransaction(producerID, true)
	})
}
