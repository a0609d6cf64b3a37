package group

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

var oldID, nextID = uuid.UUID{1}, uuid.UUID{2}

// setTopic gives the world metadata in which topic t has an ID, or does not exist if that is zero. The shard is not notified.
func (w *world) setTopic(id uuid.UUID) {
	records := []metadata.Record{&metadata.TopicRecord{Name: "other", TopicID: idOf("other")}}
	if !id.IsZero() {
		records = append(records, &metadata.TopicRecord{Name: "t", TopicID: id})
	}
	var err error
	if w.img, _, err = metadata.NewImage("").Apply(records, 0, 1); err != nil {
		panic(err)
	}
}

// storeOffset appends an offset of t-0 to the log, and loads the shard again. A producer of -1 means no transaction.
func (w *world) storeOffset(id uuid.UUID, value, producer int64) {
	c := CommitOffset{TopicID: id, Offset: value}
	w.append([]coordinator.Record{offsetRecord("g", "t", 0, c.value(w.now.UnixMilli(), -1))}, producer)
	w.restart()
}

// wantOffset checks every way to read the offset of t-0. -1 is none.
func (w *world) wantOffset(t *testing.T, want int64) {
	t.Helper()
	ids := []uuid.UUID{uuid.Zero}
	if known := w.img.Topic("t"); known != nil {
		ids = append(ids, known.ID)
	}
	for _, id := range ids {
		got := w.shard.Fetch(&FetchRequest{Group: "g", RequireStable: true, Topics: []TopicPartitions{{Topic: "t", ID: id, Partitions: []int32{0}}}})[0].Offsets[0]
		if got.Offset != want || got.Err != nil {
			t.Errorf("wrong offset for topic ID %v: %+v, want %d", id, got, want)
		}
	}
	all, inMetrics := int64(-1), int64(-1)
	for _, topic := range w.shard.Fetch(&FetchRequest{Group: "g"}) {
		all = topic.Offsets[0].Offset
	}
	for _, d := range w.shard.stats(detailsMax).Details {
		for _, o := range d.Offsets {
			inMetrics = o.Offset
		}
	}
	if all != want || inMetrics != want {
		t.Errorf("wrong offset: %d in the list of all offsets and %d in the metrics, want %d", all, inMetrics, want)
	}
}

func (w *world) wantTombstones(t *testing.T, want int) {
	t.Helper()
	if got := strings.Count(w.out.String(), "t-0 tombstone"); got != want {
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
			w := newWorld()
			w.setTopic(c.current)
			w.storeOffset(c.stored, 1000, c.producer)
			w.wantOffset(t, -1)
			w.shard.EndTransaction(c.producer, true)
			w.wantOffset(t, -1)
			w.advance(staleGrace)
			w.wantTombstones(t, 1)
		})
	}
}

func TestDeletionSparesValidOffsets(t *testing.T) {
	for _, lagging := range []uuid.UUID{uuid.Zero, oldID} {
		w := newWorld()
		w.setTopic(lagging)
		w.storeOffset(nextID, 5, -1)
		w.advance(staleGrace - time.Second)
		w.setTopic(nextID)
		w.step(func(t *coordinator.Turn) { w.shard.DropTopics(t, map[string]uuid.UUID{"t": oldID}) })
		w.advance(time.Hour)
		w.wantOffset(t, 5)
		w.wantTombstones(t, 0)
	}
	// The new topic has a pending offset, with or without a committed one of the old topic.
	for _, committed := range [][]uuid.UUID{{oldID}, nil} {
		w := newWorld()
		w.setTopic(nextID)
		for _, id := range committed {
			w.storeOffset(id, 1000, -1)
		}
		w.storeOffset(nextID, 5, 7)
		w.step(func(t *coordinator.Turn) { w.shard.DropTopics(t, map[string]uuid.UUID{"t": oldID}) })
		w.advance(time.Hour)
		w.shard.EndTransaction(7, true)
		w.wantOffset(t, 5)
	}
	// Older Kafka releases store no topic ID.
	w := newWorld()
	w.setTopic(nextID)
	w.storeOffset(uuid.Zero, 5, -1)
	w.advance(time.Hour)
	w.wantOffset(t, 5)
}
