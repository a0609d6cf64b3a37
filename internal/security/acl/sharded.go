package acl

import (
	"hash/maphash"
	"maps"
	"slices"
)

// shardEntriesMax is the average number of entries in a shard above which a sharded map is divided further.
const shardEntriesMax = 128

// A sharded map is a copy-on-write map in which a change copies one small shard and the list of shards. The zero value is
// empty. A small map has one shard, so that an authorization hashes a name only once.
type sharded[K ~string, V any] struct {
	shards []map[K]V // their number is a power of two
	seed   maphash.Seed
	size   int

	owned []bool // the shards that no other copy uses; nil if the list itself is shared
}

func (m *sharded[K, V]) shardOf(k K) int {
	if len(m.shards) == 1 {
		return 0
	}
	return int(maphash.String(m.seed, string(k)) & uint64(len(m.shards)-1))
}

// at returns the value of k, or the zero value.
func (m *sharded[K, V]) at(k K) (v V) {
	if m.size == 0 {
		return v
	}
	return m.shards[m.shardOf(k)][k]
}

// all iterates over the entries in unspecified order.
func (m *sharded[K, V]) all(yield func(K, V) bool) {
	for _, shard := range m.shards {
		for k, v := range shard {
			if !yield(k, v) {
				return
			}
		}
	}
}

// seal ends a series of changes. It must be called before the map is copied.
func (m *sharded[K, V]) seal() { m.owned = nil }

func (m *sharded[K, V]) put(k K, v V) {
	if m.size >= shardEntriesMax*len(m.shards) {
		m.divide()
	}
	shard := m.writableShard(k)
	m.size -= len(shard)
	shard[k] = v
	m.size += len(shard)
}

func (m *sharded[K, V]) remove(k K) {
	if m.size == 0 {
		return
	}
	shard := m.writableShard(k)
	m.size -= len(shard)
	delete(shard, k)
	m.size += len(shard)
	if len(m.shards) > 1 && m.size < shardEntriesMax/16*len(m.shards) { // Go's maps do not shrink
		m.rebuild(len(m.shards) / 4)
	}
}

func (m *sharded[K, V]) divide() { m.rebuild(max(4*len(m.shards), 1)) }

func (m *sharded[K, V]) writableShard(k K) map[K]V {
	if m.owned == nil {
		m.shards, m.owned = slices.Clone(m.shards), make([]bool, len(m.shards))
	}
	i := m.shardOf(k)
	if !m.owned[i] {
		m.shards[i], m.owned[i] = maps.Clone(m.shards[i]), true
	}
	return m.shards[i]
}

// rebuild moves the entries to count new shards.
func (m *sharded[K, V]) rebuild(count int) {
	next := sharded[K, V]{shards: make([]map[K]V, count), seed: maphash.MakeSeed(), size: m.size, owned: slices.Repeat([]bool{true}, count)}
	for i := range next.shards {
		next.shards[i] = map[K]V{}
	}
	for k, v := range m.all {
		next.shards[next.shardOf(k)][k] = v
	}
	*m = next
}
