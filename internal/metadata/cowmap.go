package metadata

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
)

const cowShards = 256

// A cowMap is an immutable, sharded, copy-on-write map. The zero value is empty. Changing one of n entries copies about
// n/256 entries and the array of shards. Changing many entries copies each shard at most once.
//
// Most operations are functions, because methods would be compiled again in every package that uses an Image.
type cowMap[K comparable, V any] struct {
	shards *[cowShards]map[K]V
	seed   maphash.Seed // valid if shards is not nil
	size   int
}

func (m *cowMap[K, V]) shardOf(k K) uint8 { return uint8(maphash.Comparable(m.seed, k)) }

// at returns the value of k, or the zero value.
func (m cowMap[K, V]) at(k K) V {
	if m.shards == nil {
		var zero V
		return zero
	}
	return m.shards[m.shardOf(k)][k]
}

// entriesOf iterates over the entries in unspecified order.
func entriesOf[K comparable, V any](m cowMap[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if m.shards == nil {
			return
		}
		for _, shard := range m.shards {
			for k, v := range shard {
				if !yield(k, v) {
					return
				}
			}
		}
	}
}

// valuesOf iterates over the values in unspecified order.
func valuesOf[K comparable, V any](m cowMap[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) { entriesOf(m)(func(_ K, v V) bool { return yield(v) }) }
}

// sortedKeys returns the keys in ascending order.
func sortedKeys[K comparable, V any](m cowMap[K, V], compare func(a, b K) int) []K {
	keys := make([]K, 0, m.size)
	for k := range entriesOf(m) {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, compare)
	return keys
}

// A cowEdit collects changes to a cowMap. It must be used by one goroutine, and not after its map has been published.
type cowEdit[K comparable, V any] struct {
	cowMap[K, V]
	shared bool            // shards still points to the array of the original
	owned  [cowShards]bool // shards that were copied
}

func editOf[K comparable, V any](m cowMap[K, V]) cowEdit[K, V] {
	return cowEdit[K, V]{cowMap: m, shared: true}
}

func (e *cowEdit[K, V]) shard(k K) map[K]V {
	if e.shared {
		shards := new([cowShards]map[K]V)
		if e.shards != nil {
			*shards = *e.shards
		} else {
			e.seed = maphash.MakeSeed()
		}
		e.shards, e.shared = shards, false
	}
	i := e.shardOf(k)
	if !e.owned[i] {
		e.owned[i] = true
		if e.shards[i] = maps.Clone(e.shards[i]); e.shards[i] == nil {
			e.shards[i] = make(map[K]V)
		}
	}
	return e.shards[i]
}

func (e *cowEdit[K, V]) put(k K, v V) {
	shard := e.shard(k)
	before := len(shard)
	shard[k] = v
	e.size += len(shard) - before
}

func (e *cowEdit[K, V]) remove(k K) {
	shard := e.shard(k)
	before := len(shard)
	delete(shard, k)
	e.size += len(shard) - before
}

// A keyedEdit is a cowEdit that records the changed keys for a Delta.
type keyedEdit[K comparable, V any] struct {
	cowEdit[K, *V]
	touched []K
}

func editKeys[K comparable, V any](m cowMap[K, *V]) keyedEdit[K, V] {
	return keyedEdit[K, V]{cowEdit: editOf(m)}
}

// set stores a value, or removes the key if v is nil.
func (e *keyedEdit[K, V]) set(k K, v *V) {
	e.touched = append(e.touched, k)
	if v == nil {
		e.remove(k)
	} else {
		e.put(k, v)
	}
}

// done returns the map and the keys that were set, each once, in ascending order.
func (e *keyedEdit[K, V]) done(compare func(a, b K) int) (cowMap[K, *V], []K) {
	slices.SortFunc(e.touched, compare)
	return e.cowMap, slices.Compact(e.touched)
}
