package records

import (
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file tells from the partitions of existing keys which hash a topic's producers use.

// A keyHash is the way in which a family of clients maps a key to a partition.
type keyHash struct {
	name      string
	partition kgo.PartitionerHasher
	rarity    float64 // the evidence that it needs more than Java's hash, in the unit of surprise
}

// keyHashes returns the known hashes. The first one is the default.
func keyHashes() []keyHash {
	java := kgo.StickyKeyPartitioner(nil).ForTopic("") // has no state for records with a key
	return []keyHash{
		// Java, franz-go, KafkaJS and kafka-python
		{"murmur2", func(key []byte, n int) int { return java.Partition(&kgo.Record{Key: key}, n) }, 0},
		// librdkafka, and the clients for Python, .NET, PHP and Ruby that are built on it
		{"crc32", func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }, 0.5},
		// sarama, kafka-go's Hash and librdkafka's fnv1a
		{"fnv1a", kgo.SaramaCompatHasher(fnv1a), 1},
		// sarama's NewReferenceHashPartitioner and kafka-go's ReferenceHash
		{"fnv1a-reference", kgo.KafkaHasher(fnv1a), 2},
	}
}

func fnv1a(key []byte) uint32 {
	h := fnv.New32a()
	h.Write(key)
	return h.Sum32()
}

// Partitioners returns the values of ProduceOptions.Partitioner.
func Partitioners() []string {
	names := []string{"auto"}
	for _, h := range keyHashes() {
		names = append(names, h.name)
	}
	return names
}

// hashNamed returns nil for "auto" and "".
func hashNamed(name string) (*keyHash, error) {
	for _, h := range keyHashes() {
		if h.name == name {
			return &h, nil
		}
	}
	if name != "auto" && name != "" {
		return nil, fmt.Errorf("partitioner %q: want one of %s", name, strings.Join(Partitioners(), ", "))
	}
	return nil, nil
}

// A placedKey is a key in a partition.
type placedKey struct {
	key       []byte
	partition int32
}

// A layout is a hash with the partition counts that a topic has had.
type layout struct {
	keyHash
	partitions int
	earlier    []int // counts from before partitions were added
	recognized bool  // existing keys speak for the hash, which is otherwise only the default
}

// home returns the partition that the hash gives a key now.
func (l layout) home(key []byte) int32 { return int32(l.partition(key, l.partitions)) }

// predatesGrowth reports whether the hash gave a key its partition before partitions were added.
func (l layout) predatesGrowth(k placedKey) bool {
	return slices.ContainsFunc(l.earlier, func(count int) bool { return l.explains(k, count) })
}

func (h keyHash) explains(k placedKey, count int) bool {
	return int(k.partition) < count && h.partition(k.key, count) == int(k.partition)
}

// unexplained returns the keys that the hash puts elsewhere in a topic with count partitions.
func (h keyHash) unexplained(keys []placedKey, count int) []placedKey {
	return slices.DeleteFunc(slices.Clone(keys), func(k placedKey) bool { return h.explains(k, count) })
}

// convincing is the surprise from which a hash that misses some keys counts as used. Chance reaches it once in 400 times.
const convincing = 6

// surprise says how unlikely it is that an unrelated hash finds the partitions of so many keys. It is the negative
// logarithm of the Chernoff bound, and 0 for no more hits than chance gives.
func surprise(hits, keys, partitions int) float64 {
	if hits*partitions <= keys {
		return 0
	}
	share, chance := float64(hits)/float64(keys), 1/float64(partitions)
	s := float64(hits) * math.Log(share/chance)
	if misses := keys - hits; misses > 0 {
		s += float64(misses) * math.Log((1-share)/(1-chance))
	}
	return s
}

// inferLayout returns the layout that explains the keys best. With mixed producers, it is that of the majority.
func inferLayout(keys []placedKey, partitions int) layout {
	best, bestScore := layout{keyHash: keyHashes()[0], partitions: partitions}, 0.0
	for _, h := range keyHashes() {
		l := layout{keyHash: h, partitions: partitions, recognized: true}
		rest := h.unexplained(keys, partitions)
		evidence := surprise(len(keys)-len(rest), len(keys), partitions)
		for len(rest) > 0 {
			count, gained := h.earlierCount(rest, partitions)
			if count == 0 {
				break
			}
			l.earlier = append(l.earlier, count)
			rest = h.unexplained(rest, count)
			evidence += gained
		}
		plausible := len(rest) == 0 || evidence >= convincing
		if score := evidence - h.rarity; plausible && score > bestScore {
			best, bestScore = l, score
		}
	}
	return best
}

// earlierCount returns the lower partition count with which the hash explains the keys best, and the evidence for it. The
// count is 0 if chance explains as much.
func (h keyHash) earlierCount(keys []placedKey, partitions int) (best int, evidence float64) {
	threshold := math.Log(float64(partitions)) + convincing/2 // each count is another try for chance
	for count := 2; count < partitions; count++ {
		hits, reachable := 0, 0
		for _, k := range keys {
			if int(k.partition) < count {
				reachable++
			}
			if h.explains(k, count) {
				hits++
			}
		}
		if s := surprise(hits, reachable, count); s > max(threshold, evidence) {
			best, evidence = count, s
		}
	}
	return best, evidence
}
