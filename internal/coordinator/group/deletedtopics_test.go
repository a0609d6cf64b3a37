package group

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

var oldID, nextID = uuid.UUID{1}, uuid.UUID{2}

// setTopic replaces the metadata so that topic t has the given ID, or does not exist if the ID is zero. The shard is
// not notified.
func (h *harness) setTopic(id uuid.UUID) {
	records := []metadata.Record{&metadata.TopicRecord{Name: "other", TopicID: idOf("other")}}
	if !id.IsZero() {
		records = append(records, &metadata.TopicRecord{Name: "t", TopicID: id})
	}
	var err error
	if h.img, _, err = metadata.NewImage("").Apply(records, 0, 1); err != nil {
		panic(err)
	}
}

// storeOffset appends an offset of t-0 to the log and reloads the shard. A producer of -1 means no transaction.
func (h *harness) storeOffset(id uuid.UUID, value, producer int64) {
	c := CommitOffset{TopicID: id, Offset: value}
	h.append([]coordinator.Record{offsetRecord("g", "t", 0, new(c.value(h.now.UnixMilli(), -1)))}, producer)
	h.restart()
}

// wantOffset checks every way to read the offset of t-0. A want of -1 means no offset.
func (h *harness) wantOffset(t *testing.T, want int64) {
	t.Helper()
	ids := []uuid.UUID{uuid.Zero}
	if known := h.img.Topic("t"); known != nil {
		ids = append(ids, known.ID)
	}
	for _, id := range ids {
		got := h.shard.Fetch(&FetchRequest{Group: "g", RequireStable: true, Topics: []TopicPartitions{{Topic: "t", ID: id, Partitions: []int32{0}}}}).Topics[0].Offsets[0]
		if got.Offset != want || got.Err != nil {
			t.Errorf("wrong offset for topic ID %v: %+v, want %d", id, got, want)
		}
	}
	all, inMetrics := int64(-1), int64(-1)
	for _, topic := range h.shard.Fetch(&FetchRequest{Group: "g"}).Topics {
		all = topic.Offsets[0].Offset
	}
	for _, d := range h.shard.stats(new(detailBudget)).Details {
		for _, topic := range d.Topics {
			inMetrics = topic.Offsets[0].Offset
		}
	}
	if all != want || inMetrics != want {
		t.Errorf("wrong offset: %d in the list of all offsets and %d in the metrics, want %d", all, inMetrics, want)
	}
}

func (h *harness) wantTombstones(t *testing.T, want int) {
	t.Helper()
	if got := strings.Count(h.out.String(), "t-0 tombstone"); got != want {
		t.Errorf("wrong offset deletions: %d, want %d", got, want)
	}
}

func TestDeletionMissed(t *testing.T) {
	for _, c := range []struct {
		name            string
		stored, current uuid.UUID
		producer        int64
	}{
		{"recreated", oldID, nextID, -1}, {"deleted", oldID, uuid.Zero, -1}, {"deleted, no ID stored", uuid.Zero, uuid.Zero, -1}, {"pending", oldID, nextID, 7},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHarness()
			h.setTopic(c.current)
			h.storeOffset(c.stored, 1000, c.producer)
			h.wantOffset(t, -1)
			h.shard.EndTransaction(c.producer, true)
			h.wantOffset(t, -1)
			h.advance(staleGrace)
			h.wantTombstones(t, 1)
		})
	}
}

func TestDeletionKeepsValidOffsets(t *testing.T) {
	for _, lagging := range []uuid.UUID{uuid.Zero, oldID} {
		h := newHarness()
		h.setTopic(lagging)
		h.storeOffset(nextID, 5, -1)
		h.advance(staleGrace - time.Second)
		h.setTopic(nextID)
		h.step(func(step *coordinator.Step) { h.shard.DropTopics(step, map[string]uuid.UUID{"t": oldID}) })
		h.advance(time.Hour)
		h.wantOffset(t, 5)
		h.wantTombstones(t, 0)
	}
	// The new topic has a pending offset, with or without a committed one of the old topic.
	for _, committed := range [][]uuid.UUID{{oldID}, nil} {
		h := newHarness()
		h.setTopic(nextID)
		for _, id := range committed {
			h.storeOffset(id, 1000, -1)
		}
		h.storeOffset(nextID, 5, 7)
		h.step(func(step *coordinator.Step) { h.shard.DropTopics(step, map[string]uuid.UUID{"t": oldID}) })
		h.advance(time.Hour)
		h.shard.EndTransaction(7, true)
		h.wantOffset(t, 5)
	}
	// Older Kafka releases store no topic ID.
	h := newHarness()
	h.setTopic(nextID)
	h.storeOffset(uuid.Zero, 5, -1)
	h.advance(time.Hour)
	h.wantOffset(t, 5)
}
