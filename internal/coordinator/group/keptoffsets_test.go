package group

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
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
	if o := stored.get(parkingName(h.img, oldID), 0); len(stored) != 1 || o == nil || o.offset != want || o.topicID != oldID {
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

// The offsets have the name that an earlier release knows for as long as one of its brokers is registered.
func TestParkingNameFollowsTheBrokers(t *testing.T) {
	h := newHarness()
	h.setDeleted(t)
	h.storeOffset(oldID, 7, -1)
	h.advance(0)
	features := undeletestate.Announce(time.Hour)
	for _, c := range []struct {
		features []metadata.BrokerFeature
		want     keyType
	}{{features[:1], keyOffset}, {features, keyParkedOffset}} {
		img, d, err := h.img.Apply([]metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: 2, Features: c.features}}, h.img.Offset+1, 1)
		if err != nil {
			t.Fatal(err)
		}
		h.img = img
		h.step(func(step *coordinator.Step) { h.shard.moveOffsets(step, namesToMove(d), nil) })
		if got, _ := parseKeyType(h.log[len(h.log)-2].Key); got != c.want { // the last record is the tombstone
			t.Errorf("record type %d, want %d", got, c.want)
		}
		h.wantParked(t, 7)
	}
}

func TestCommitThatADeletionOvertakesIsParked(t *testing.T) {
	h := newHarness()
	h.setDeleted(t)
	r := &CommitRequest{Group: "g", Generation: -1, RetentionMs: -1, Offsets: []CommitOffset{{Topic: "t", TopicID: oldID, Offset: 7}}}
	h.step(func(step *coordinator.Step) { h.shard.Commit(step, r, func([]error, error) {}) })
	h.wantParked(t, 7)
}
