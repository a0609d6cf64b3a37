package sharegroup

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Topic lists the partitions of a topic for which the share coordinator has, or may have, state of the group.
type Topic struct {
	ID           uuid.UUID
	Name         string
	Initializing []int32 // sorted; a partition whose offset is being altered can be in both lists
	Initialized  []int32 // sorted
	Deleting     bool    // any partition may still have state
}

// Partitions are some partitions of a topic.
type Partitions struct {
	Topic   *metadata.Topic
	Indexes []int32 // sorted, without duplicates
}

// Topics returns the topics that have state, sorted by ID. The caller must not modify them.
func (g *Group) Topics() []Topic { return g.topics }

// Topic returns the state of a topic. Its ID is zero if there is none.
func (g *Group) Topic(id uuid.UUID) Topic {
	if i, found := slices.BinarySearchFunc(g.topics, id, func(t Topic, id uuid.UUID) int { return uuid.Compare(t.ID, id) }); found {
		return g.topics[i]
	}
	return Topic{}
}

// StartOffset returns the offset with which partitions of a topic are initialized. It is -1 for a topic that is new to
// the group, so that share.auto.offset.reset applies. Partitions that were added later start at 0, so that none of
// their records is skipped.
func (g *Group) StartOffset(id uuid.UUID) int64 {
	if len(g.Topic(id).Initialized) > 0 {
		return 0
	}
	return -1
}

// assignable returns the initialized partitions of the subscribed topics that exist.
func (g *Group) assignable(img *metadata.Image) (a consumer.Assignment) {
	for _, state := range g.topics {
		if t := img.TopicByID(state.ID); t != nil && g.Subscribes(t.Name) {
			a = a.With(t.ID, state.Initialized)
		}
	}
	return a
}

// uninitialized returns the partitions of the subscribed topics that are not initialized.
func (g *Group) uninitialized(img *metadata.Image) (list []Partitions) {
	for name := range g.subscribed {
		t := img.Topic(name)
		if t == nil {
			continue
		}
		if have := g.Topic(t.ID).Initialized; len(have) < len(t.Partitions) {
			list = append(list, Partitions{t, without(AllOf(t).Indexes, have)})
		}
	}
	slices.SortFunc(list, func(a, b Partitions) int { return uuid.Compare(a.Topic.ID, b.Topic.ID) })
	return list
}

// AllOf returns all partitions of a topic.
func AllOf(t *metadata.Topic) Partitions {
	p := Partitions{t, make([]int32, len(t.Partitions))}
	for i := range p.Indexes {
		p.Indexes[i] = int32(i)
	}
	return p
}

func union(a, b []int32) []int32 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func without(list, sorted []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(i int32) bool {
		_, found := slices.BinarySearch(sorted, i)
		return found
	})
}

// editTopics applies edit to the state of each topic in list, and writes the result.
func (c *Change) editTopics(list []Partitions, edit func(t *Topic, indexes []int32)) {
	if len(list) == 0 {
		return
	}
	byID := map[uuid.UUID]Topic{}
	for _, t := range c.g.topics {
		byID[t.ID] = t
	}
	for _, p := range list {
		t := byID[p.Topic.ID]
		t.ID, t.Name = p.Topic.ID, p.Topic.Name
		edit(&t, p.Indexes)
		byID[t.ID] = t
	}
	c.setTopics(sortedTopics(byID))
}

// sortedTopics returns the topics that have any state, sorted by ID.
func sortedTopics(byID map[uuid.UUID]Topic) []Topic {
	list := slices.SortedFunc(maps.Values(byID), func(a, b Topic) int { return uuid.Compare(a.ID, b.ID) })
	return slices.DeleteFunc(list, func(t Topic) bool { return len(t.Initializing)+len(t.Initialized) == 0 && !t.Deleting })
}

func (c *Change) setTopics(list []Topic) {
	c.g.topics, c.g.checkedAt = list, unchecked
	c.write(keyTopics.of(c.g.id), topicsValue(list))
}

// InitializeSubscribed begins to initialize the subscribed partitions that are not initialized, and returns them.
//
// Each attempt gets a new group epoch, which is its state epoch. The share coordinator therefore rejects a delayed
// request of an earlier attempt, which would reset a partition that members are already consuming.
func (c *Change) InitializeSubscribed() []Partitions {
	list := c.g.uninitialized(c.img)
	if len(list) > 0 {
		c.bump("share partitions are being initialized")
		c.BeginInitialize(list)
	}
	return list
}

// BeginInitialize records that partitions are being initialized.
func (c *Change) BeginInitialize(list []Partitions) {
	c.editTopics(list, func(t *Topic, indexes []int32) { t.Initializing, t.Deleting = union(t.Initializing, indexes), false })
}

// EndInitialize records that partitions are initialized.
func (c *Change) EndInitialize(list []Partitions) {
	c.editTopics(list, func(t *Topic, indexes []int32) {
		t.Initializing, t.Initialized = without(t.Initializing, indexes), union(t.Initialized, indexes)
	})
}

// BeginDelete records that the state of whole topics is being deleted.
func (c *Change) BeginDelete(list []Partitions) {
	c.editTopics(list, func(t *Topic, _ []int32) { t.Initializing, t.Initialized, t.Deleting = nil, nil, true })
}

// Forget removes the topics that gone selects, because their state has been deleted.
func (c *Change) Forget(gone func(Topic) bool) {
	if slices.ContainsFunc(c.g.topics, gone) {
		c.setTopics(slices.DeleteFunc(slices.Clone(c.g.topics), gone))
	}
}
