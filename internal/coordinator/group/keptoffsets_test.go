package group

import (
	"maps"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// setDeleted replaces the metadata so that topic t is in its grace period. The shard is not notified.
func (h *harness) setDeleted(t *testing.T) {
	h.setTopic(uuid.Zero)
	records, _ := undeletestate.Store(undeletestate.Topic{ID: oldID, Name: "t"}, &undeletestate.Details{})
	var err error
	if h.img, _, err = h.img.Apply(records, h.img.Offset+1, 1); err != nil {
		t.Fatal(err)
	}
}

func (h *harness) wantParked(t *testing.T, want int64) {
	t.Helper()
	h.advance(0)
	h.restart() // the log must have the move
	stored := h.shard.groups["g"].offsets
	if o := stored.get(parkingName(oldID), 0); len(stored) != 1 || o == nil || o.offset != want || o.topicID != oldID {
		t.Errorf("offsets under %v, parked %+v; want only the parked offset %d", slices.Collect(maps.Keys(stored)), o, want)
	}
}

// An earlier release leaves the offsets of a deleted topic under its name, and so does a coordinator that misses the deletion.
func TestLoadParksOffsets(t *testing.T) {
	for _, id := range []uuid.UUID{oldID, uuid.Zero} {
		h := newHarness()
		h.setDeleted(t)
		h.storeOffset(id, 7, -1)
		h.wantParked(t, 7)
	}
}

// Release 0.4 has parked offsets under a name that Kafka's tools fail on.
func TestLoadHidesParkedOffsets(t *testing.T) {
	h := newHarness()
	h.setDeleted(t)
	c := CommitOffset{TopicID: oldID, Offset: 7}
	h.append([]coordinator.Record{offsetRecord("g", visiblePrefix+oldID.String(), 0, new(c.value(h.now.UnixMilli(), -1)))}, -1)
	h.restart()
	h.wantParked(t, 7)
	if got, _ := parseKeyType(h.log[len(h.log)-2].Key); got != keyParkedOffset { // the last record is the tombstone
		t.Errorf("record type %d, want %d", got, keyParkedOffset)
	}
}

func TestCommitThatADeletionOvertakesIsParked(t *testing.T) {
	h := newHarness()
	h.setDeleted(t)
	r := &CommitRequest{Group: "g", Generation: -1, RetentionMs: -1, Offsets: []CommitOffset{{Topic: "t", TopicID: oldID, Offset: 7}}}
	h.step(func(step *coordinator.Step) { h.shard.Commit(step, r, func([]error, error) {}) })
	h.wantParked(t, 7)
}
