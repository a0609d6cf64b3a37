package web

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// sortPartitions sorts list by topic name, then by partition number. It sorts the distinct names separately, because
// comparing names for every pair of items would take several times as long.
func sortPartitions[T any](list []T, partition func(T) topic.Partition) {
	topics := map[string]*[]uint64{} // each key is a partition number followed by an index into list
	for i := range list {
		p := partition(list[i])
		keys := topics[p.Topic]
		if keys == nil {
			keys = new([]uint64)
			topics[p.Topic] = keys
		}
		*keys = append(*keys, uint64(p.Partition)<<32|uint64(i))
	}
	unsorted, sorted := slices.Clone(list), list[:0]
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		keys := *topics[name]
		slices.Sort(keys)
		for _, key := range keys {
			sorted = append(sorted, unsorted[uint32(key)])
		}
	}
}
