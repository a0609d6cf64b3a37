package api

import (
	"hash/maphash"
	"math/bits"

	"github.com/gregor-kafka/gregor/internal/support/scratch"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Kafka puts the partitions of most requests into a map. A partition that occurs twice is therefore processed once and
// has one entry in the response, and its last occurrence wins.

// A duplicateDetector detects whether a request contains a partition twice. It is cheap enough to run on every Produce and
// Fetch request. It compares hashes, so it can report false positives.
type duplicateDetector struct {
	topic uint64
	keys  []uint64
}

var duplicateSeed = maphash.MakeSeed()

// goldenRatio is 2^64 divided by the golden ratio. Its multiples are spread evenly.
const goldenRatio = 0x9e3779b97f4a7c15

// inTopic sets the topic of the partitions that are added next. It uses the ID if name is nil.
func (f *duplicateDetector) inTopic(name []byte, id uuid.UUID) {
	if name == nil {
		name = id[:]
	}
	f.topic = maphash.Bytes(duplicateSeed, name)
}

func (f *duplicateDetector) add(partition int32) {
	f.keys = append(f.keys, f.topic+uint64(uint32(partition))*goldenRatio)
}

var duplicateKeys scratch.Pool[uint64]

// found reports whether a partition may have been added twice.
func (f *duplicateDetector) found() bool {
	if len(f.keys) < 2 {
		return false
	}
	var small [256]uint64
	size := 1 << bits.Len(uint(2*len(f.keys)-1))
	if size <= len(small) {
		return hasEqualKeys(f.keys, small[:size])
	}
	table := duplicateKeys.Get(size)
	defer duplicateKeys.Put(table)
	return hasEqualKeys(f.keys, table)
}

// hasEqualKeys inserts keys into an empty hash table, whose size is a larger power of two, until it finds one there already.
func hasEqualKeys(keys, table []uint64) bool {
	mask := uint64(len(table) - 1)
	for _, key := range keys {
		key |= 1 // zero marks a free slot
		high, low := bits.Mul64(key, key^goldenRatio)
		slot := (high ^ low) & mask
		for ; table[slot] != 0; slot = (slot + 1) & mask {
			if table[slot] == key {
				return true
			}
		}
		table[slot] = key
	}
	return false
}

// mayRepeat reports whether a decoded request may list a topic twice, or a partition twice in a topic. Clients hardly ever do, so
// this check saves building maps.
func mayRepeat[T, P any](topics []T, contents func(*T) (string, uuid.UUID, []P), number func(*P) int32) bool {
	count := len(topics)
	for i := range topics {
		_, _, partitions := contents(&topics[i])
		count += len(partitions)
	}
	f := duplicateDetector{keys: duplicateKeys.Get(count)[:0]}
	for i := range topics {
		name, id, partitions := contents(&topics[i])
		f.topic = maphash.String(duplicateSeed, name) + maphash.Bytes(duplicateSeed, id[:])
		f.add(-1) // stands for the topic itself
		for j := range partitions {
			f.add(number(&partitions[j]))
		}
	}
	defer duplicateKeys.Put(f.keys)
	return f.found()
}

// duplicatePooledMax limits the number of keys for which a pooled duplicateDetector keeps memory.
const duplicatePooledMax = 4096

// emptied returns an empty detector that reuses the memory of f, unless that is large.
func (f *duplicateDetector) emptied() duplicateDetector {
	if cap(f.keys) > duplicatePooledMax {
		return duplicateDetector{}
	}
	return duplicateDetector{keys: f.keys[:0]}
}

// A merged holds each topic and each partition of a request once, in the order of their first occurrence.
type merged[P any] struct {
	topics []mergedTopic[P]
	at     map[string]int
	parts  map[topic.Partition]int
}

type mergedTopic[P any] struct {
	name       string
	partitions []mergedPartition[P]
}

type mergedPartition[P any] struct {
	index int32
	value P // from the last occurrence
	count int
}

// add records one occurrence of a partition.
func (m *merged[P]) add(name string, index int32, value P) {
	if m.at == nil {
		m.at, m.parts = map[string]int{}, map[topic.Partition]int{}
	}
	at, ok := m.at[name]
	if !ok {
		at = len(m.topics)
		m.at[name] = at
		m.topics = append(m.topics, mergedTopic[P]{name: name})
	}
	t := &m.topics[at]
	key := topic.Partition{Topic: name, Partition: index}
	i, ok := m.parts[key]
	if !ok {
		i = len(t.partitions)
		m.parts[key] = i
		t.partitions = append(t.partitions, mergedPartition[P]{index: index})
	}
	t.partitions[i].value = value
	t.partitions[i].count++
}

// distinct removes duplicate names and keeps the order. Without it, a short request could produce a response of
// unlimited size.
func distinct[T comparable](names []T) (once []T) {
	seen := map[T]bool{}
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			once = append(once, name)
		}
	}
	return once
}
