package group

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// checkTopicIndex compares the index with the offsets of all groups.
func (h *harness) checkTopicIndex(t testingT) {
	t.Helper()
	indexed, want := 0, 0
	for topic, groups := range h.shard.byTopic {
		indexed += len(groups)
		if len(groups) == 0 {
			t.Errorf("topic %q is indexed without groups", topic)
		}
	}
	for id, g := range h.shard.groups {
		for topic := range g.offsets {
			want++
			if _, ok := h.shard.byTopic[topic][g]; !ok {
				t.Errorf("group %q is not indexed under topic %q", id, topic)
			}
		}
	}
	if indexed != want {
		t.Errorf("the topic index has %d entries, want %d", indexed, want)
	}
}

func TestDeletionVisitsOnlyGroupsOfTheTopic(t *testing.T) {
	h := newHarness()
	h.setTopic(oldID)
	h.storeOffset(oldID, 5, -1)
	for i := range 1000 {
		h.shard.putOffset(h.shard.groupFor(fmt.Sprint("g", i)), "other", 0, &offset{topicID: idOf("other")})
	}
	var step coordinator.Step
	if n := testing.AllocsPerRun(3, func() { h.shard.DropTopics(&step, map[string]uuid.UUID{"t": oldID}) }); n > 50 {
		t.Errorf("%v allocations for one offset among 1,000 groups", n)
	}
	h.step(func(step *coordinator.Step) { h.shard.DropTopics(step, map[string]uuid.UUID{"t": oldID}) })
	h.wantTombstones(t, 1)
	h.checkTopicIndex(t)
}

func TestPatternsMatchOnlyRecentTopics(t *testing.T) {
	img, recent := metadata.NewImage(""), (*recentTopics)(nil)
	apply := func(records ...metadata.Record) {
		next, d, err := img.Apply(records, img.Offset+int64(len(records)), 1)
		if err != nil {
			t.Fatal(err)
		}
		img, recent = next, recent.with(d)
	}
	create := func(names ...string) (records []metadata.Record) {
		for _, name := range names {
			records = append(records, &metadata.TopicRecord{Name: name, TopicID: uuid.UUID([]byte(fmt.Sprintf("%16s", name)))})
		}
		return records
	}
	apply(create("a1")...)
	apply(create("a2", "a-unmatched")...)
	previous := &consumer.Resolved{Topics: []string{"a1", "a2"}, Offset: img.Offset, TimeMs: 7}
	match := func() *consumer.Resolved { return matchRecent(context.Background(), "a.*", previous, recent, img) }

	apply(create("a0", "b", "a3")...)
	apply(&metadata.RemoveTopicRecord{TopicID: img.Topic("a2").ID}, &metadata.RemoveTopicRecord{TopicID: img.Topic("a3").ID})
	if got := match(); got == nil || !slices.Equal(got.Topics, []string{"a0", "a1"}) || got.Offset != img.Offset || got.TimeMs != 7 {
		t.Errorf("got %+v, want a0 and a1 at offset %d", got, img.Offset)
	}

	apply(&metadata.AccessControlEntryRecord{ID: oldID})
	if got := match(); got != nil {
		t.Errorf("got %+v after a change of ACLs, want all topics to be matched again", got)
	}

	previous.Offset = img.Offset
	var many []string
	for i := range recentTopicsMax + 1 {
		many = append(many, fmt.Sprint("c", i))
	}
	apply(create(many...)...)
	if got := match(); got != nil || len(recent.created) > recentTopicsMax {
		t.Errorf("got %+v with %d recent topics, want all topics to be matched again", got, len(recent.created))
	}
}
