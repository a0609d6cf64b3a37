package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// The types that a group is listed with.
const (
	typeClassic  = "classic"
	typeConsumer = "consumer"
	typeShare    = "share"
	typeStreams  = "streams"
)

// modernType says what a group is, of the types that are not served, that has records with a key of this type.
func modernType(k keyType) string {
	switch k {
	case 9, 10, 11, 12, 13, 14, 15:
		return typeShare
	case 17, 18, 19, 20, 21, 22, 23:
		return typeStreams
	}
	return ""
}

// deleteOrder is the order in which Kafka deletes the records of a group: what refers to a
// member before the member, what belongs to the group before its epoch.
func deleteOrder(k keyType) int {
	return slices.Index([]keyType{14, 22, 13, 21, 12, 20, 10, 19, 15, 9, 18, 23, 11, 17}, k)
}

// replayModern applies a record of a newer protocol. Of those that are not served the key is remembered, or forgotten.
func (s *Shard) replayModern(r coordinator.Record) error {
	key, exists := r.Key, r.Value != nil
	b := kbin.Reader{Src: key}
	k, id := b.Int16(), b.String()
	if !b.Ok() {
		return b.Complete()
	}
	if consumer.IsKeyType(k) {
		return s.replayConsumer(id, r)
	}
	g := s.groups[id]
	switch {
	case exists:
		g = s.groupFor(id)
		if g.modernKeys == nil {
			g.modernKeys = make(map[string]bool)
		}
		g.modernKeys[string(key)] = true
	case g != nil:
		delete(g.modernKeys, string(key))
		s.forgetIfNothing(g)
	}
	return nil
}

// kind is the group's type for listings. The keys of one group are of one type.
func (g *group) kind() string {
	if g.consumer != nil {
		return typeConsumer
	}
	for key := range g.modernKeys {
		k, _ := parseKeyType([]byte(key))
		return modernType(k)
	}
	return typeClassic
}

// isForeign reports whether the group is of a protocol that is not served.
func (g *group) isForeign() bool { return len(g.modernKeys) > 0 }

// tombstones deletes the records of the group itself.
func (g *group) tombstones() []coordinator.Record {
	if g.consumer != nil {
		return g.consumer.Tombstones()
	}
	if g.isForeign() {
		return g.modernTombstones()
	}
	return []coordinator.Record{{Key: groupKey(g.id)}}
}

// modernTombstones deletes all records of a newer protocol.
func (g *group) modernTombstones() []coordinator.Record {
	keys := slices.SortedFunc(maps.Keys(g.modernKeys), func(a, b string) int {
		ka, _ := parseKeyType([]byte(a))
		kb, _ := parseKeyType([]byte(b))
		return cmp.Or(cmp.Compare(deleteOrder(ka), deleteOrder(kb)), cmp.Compare(a, b))
	})
	var records []coordinator.Record
	for _, key := range keys {
		records = append(records, coordinator.Record{Key: []byte(key)})
	}
	return records
}
