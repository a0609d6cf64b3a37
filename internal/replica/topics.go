package replica

import (
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Topic holds the partitions of one topic that this broker hosts. A topic that is recreated under the same name gets
// a new Topic.
type Topic struct {
	Name string
	ID   uuid.UUID

	stats      metrics.Shards[TopicStats] // by partition
	manager    *Manager
	partitions atomic.Pointer[[]*Partition] // by number; nil for partitions not hosted here

	mirror    atomic.Pointer[mirrorstate.Topic] // nil unless the topic belongs to a mirror
	promotion atomic.Int32                      // mirrorstate.Topic.Epoch, which is kept here when the mirror is deleted

	undeleted atomic.Pointer[undeletestate.Undeleted] // nil unless the leaders may have to write missed markers

	hidden atomic.Pointer[undeletestate.HiddenPartitions] // nil unless the topic has hidden records

	leaderThrottled, followerThrottled atomic.Pointer[throttledReplicas] // cached parses of the topic's configuration
}

// Partition returns a hosted partition, or nil.
func (t *Topic) Partition(i int32) *Partition {
	list := *t.partitions.Load()
	if i < 0 || int(i) >= len(list) {
		return nil
	}
	return list[i]
}

// Partitions yields the hosted partitions in the order of their numbers.
func (t *Topic) Partitions(yield func(*Partition) bool) {
	for _, p := range *t.partitions.Load() {
		if p != nil && !yield(p) {
			return
		}
	}
}

// topicShards is how many maps the topics are spread over. A change copies one of them.
const topicShards = 256

// topics indexes Topics by name and by ID. Readers take no lock, because a stored map is never modified.
type topics struct {
	seed   maphash.Seed
	byName [topicShards]atomic.Pointer[map[string]*Topic]
	byID   [topicShards]atomic.Pointer[map[uuid.UUID]*Topic]

	mu sync.Mutex // serializes writers
}

func (ts *topics) init() { ts.seed = maphash.MakeSeed() }

// find looks a topic up by name. It does not keep name.
func (ts *topics) find(name []byte) *Topic {
	if m := ts.byName[maphash.Bytes(ts.seed, name)%topicShards].Load(); m != nil {
		return (*m)[string(name)]
	}
	return nil
}

// idShard chooses a shard by a byte that is random in version 4 UUIDs.
func idShard(id uuid.UUID) int { return int(id[15]) }

func (ts *topics) findID(id uuid.UUID) *Topic {
	if m := ts.byID[idShard(id)].Load(); m != nil {
		return (*m)[id]
	}
	return nil
}

func newTopic(name string, id uuid.UUID, m *Manager) *Topic {
	t := &Topic{Name: name, ID: id, manager: m}
	t.partitions.Store(&[]*Partition{})
	return t
}

// set adds or replaces t.
func (ts *topics) set(t *Topic) {
	ts.change(t, func(names map[string]*Topic, ids map[uuid.UUID]*Topic) {
		if old := names[t.Name]; old != nil && old.ID != t.ID {
			panic("BUG: topic " + t.Name + " was added again with a different id")
		}
		names[t.Name] = t
		ids[t.ID] = t
	})
}

// remove removes t from both indexes.
func (ts *topics) remove(t *Topic) {
	ts.change(t, func(names map[string]*Topic, ids map[uuid.UUID]*Topic) {
		delete(names, t.Name)
		delete(ids, t.ID)
	})
}

func (ts *topics) change(t *Topic, f func(names map[string]*Topic, ids map[uuid.UUID]*Topic)) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	names := &ts.byName[maphash.String(ts.seed, t.Name)%topicShards]
	ids := &ts.byID[idShard(t.ID)]
	// Readers take no lock, so the change is made to copies.
	newNames := copyOf(names.Load())
	newIDs := copyOf(ids.Load())
	f(newNames, newIDs)
	names.Store(&newNames)
	ids.Store(&newIDs)
}

func copyOf[K comparable](m *map[K]*Topic) map[K]*Topic {
	if m == nil || len(*m) == 0 {
		return map[K]*Topic{}
	}
	return maps.Clone(*m)
}

// all yields the topics, in no particular order.
func (ts *topics) all(yield func(*Topic) bool) {
	for i := range ts.byName {
		if m := ts.byName[i].Load(); m != nil {
			for _, t := range *m {
				if !yield(t) {
					return
				}
			}
		}
	}
}

// copyPartitions returns a modifiable copy of the partition list, with at least n elements.
func (t *Topic) copyPartitions(n int) []*Partition {
	old := *t.partitions.Load()
	list := make([]*Partition, max(len(old), n))
	copy(list, old)
	return list
}

func (t *Topic) partition(i int32) topic.Partition {
	return topic.Partition{Topic: t.Name, Partition: i}
}
