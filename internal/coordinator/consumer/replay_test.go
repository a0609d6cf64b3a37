package consumer

import (
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// newWithAllRecords returns a group whose log has records of every type that gregor writes.
func newWithAllRecords(t *testing.T) *fixture {
	f := newRevoking(t)
	f.send("b", nil, func(m *Metadata) { m.Pattern, m.Classic = "t1", classicMember("", nil, nil, "range").Classic })
	f.resolvePatterns()
	return f
}

func TestTombstonesDeleteTheGroup(t *testing.T) {
	f := newWithAllRecords(t)
	tombstones := f.Tombstones()
	f.want("tombstones", formatKeys(tombstones), "-8:a -8:b -7:a -7:b -6 -5:a -5:b -16:t1 -4 -3")
	for _, r := range compact(slices.Concat(f.log, tombstones)) {
		f.want("value of "+formatKeys([]coordinator.Record{r})+" after compaction", len(r.Value), 0)
	}
	for i, r := range tombstones {
		exists, err := f.Replay(r)
		f.want("error", err, nil)
		f.want("the group exists after "+formatKeys(tombstones[:i+1]), exists, i < len(tombstones)-1)
	}
	f.epochs = NewGroup("g").epochs
	f.want("state after the tombstones", dump(f.Group), dump(NewGroup("g")))
}

func TestReplayRejectsInvalidRecords(t *testing.T) {
	f := newWithAllRecords(t)
	before := dump(f.Group)
	check := func(key, value []byte, want string) {
		t.Helper()
		if exists, err := f.Replay(coordinator.Record{Key: key, Value: value}); !exists || err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("key %q, value %x: got %t, %v, want an error with %q", key, value, exists, err, want)
		}
	}
	for _, r := range compact(f.log) {
		check(r.Key[:len(r.Key)-1], r.Value, "invalid record key")
		check(r.Key, slices.Concat([]byte{0, 1}, r.Value[2:]), "unsupported version 1")
		for n := range len(r.Value) - 1 { // the last byte may be a tag count that Replay does not need
			check(r.Key, r.Value[:n], "invalid record value")
		}
	}
	check(keyEpoch.of("g"), coordinator.EndStruct([]byte{0, 0, 0, 0, 0, 9}, []byte{1}), "invalid record value") // a hash of one byte
	f.want("state after the invalid records", dump(f.Group), before)
}

func TestReplaySkipsUnknownTags(t *testing.T) {
	f := newFixture(t)
	// Epoch 9, followed by two tagged fields: hash 5 in tag 0, and two bytes in tag 7.
	value := []byte{0, 0, 0, 0, 0, 9, 2, 0, 8, 0, 0, 0, 0, 0, 0, 0, 5, 7, 2, 1, 1}
	g := replay(t, []coordinator.Record{{Key: keyEpoch.of("g"), Value: value}})
	f.want("epoch and hash", [2]int64{int64(g.Epoch), g.hash}, [2]int64{9, 5})
}

// Records from before KIP-1251 have no assignment epochs. Their partitions count as assigned in the member epoch.
func TestReplayWithoutAssignmentEpochs(t *testing.T) {
	f := newFixture(t)
	value := []byte{0, 0, 0, 0, 0, 7, 0, 0, 0, 6, byte(Unrevoked)}
	value = coordinator.EndStruct(AppendAssignment(AppendAssignment(value, ofT0(0), false), ofT0(1), false), nil)
	f.Group = replay(t, []coordinator.Record{{Key: keyCurrent.of("g", "a"), Value: value}})
	f.wantMember("a", "7 Unrevoked t0[0] revoking t0[1]")
	f.want("assignment epochs", [2]int32(epochsOf(f.Member("a").Held())), [2]int32{7, 7})
}

// Kafka up to 4.0 wrote a ConsumerGroupPartitionMetadata record. The next epoch bump deletes it, once.
func TestLegacyRecordIsDeleted(t *testing.T) {
	f := newFixture(t, 1)
	f.log = []coordinator.Record{{Key: keyLegacy.of("g"), Value: []byte{0, 0, 1, 0}}}
	f.Group = replay(t, f.log)
	f.join("a", "t0")
	f.wantRecords("5:a 3 -4 7:a 6 8:a")
	f.leave("a")
	f.wantRecords("-8:a -7:a -5:a 3 6")
}

// The records of different keys may be replayed in any order, because compaction removes the older ones.
func TestReplayOrderDoesNotMatter(t *testing.T) {
	f := newWithAllRecords(t)
	log := compact(f.log)
	for range 2 {
		for i := range log {
			f.want("state after replay", dump(replay(t, slices.Concat(log[i:], log[:i]))), dump(f.Group))
		}
		slices.Reverse(log)
	}
}

// The cleaner overtakes a load, which has read a group that was later deleted and created again. The new group must not
// inherit the target epoch, because it would compute no assignment until its own epoch is higher.
func TestReplayOfRecreatedGroupDuringCompaction(t *testing.T) {
	old, recreated := newRevoking(t), newFixture(t, 3)
	recreated.send("n", Assignment{}, withPattern("unresolved"))
	recreated.in.Interval = 1 << 62
	recreated.resolvePatterns()
	recreated.wantEpochs(2, 1)
	loaded := replay(t, append(old.log, compact(append(old.Tombstones(), recreated.log...))...))
	recreated.want("state after replay", dump(loaded), dump(recreated.Group))
}
