package records

import (
	"fmt"
	"slices"
	"testing"
)

// keysBy returns n keys in the partitions that a hash gives them.
func keysBy(name, prefix string, n, partitions int) (keys []placedKey) {
	h, _ := hashNamed(name)
	for i := range n {
		key := fmt.Append(nil, prefix, i)
		keys = append(keys, placedKey{key, int32(h.partition(key, partitions))})
	}
	return keys
}

func TestInferLayout(t *testing.T) {
	f := func(want string, partitions int, keys ...[]placedKey) {
		t.Helper()
		l := inferLayout(slices.Concat(keys...), partitions)
		if got := fmt.Sprint(l.name, " ", slices.Sorted(slices.Values(l.earlier)), l.recognized); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("murmur2 [] false", 6)
	for _, h := range keyHashes() {
		for _, partitions := range []int{3, 6, 50} {
			f(h.name+" [] true", partitions, keysBy(h.name, "a", 12, partitions))
		}
		f(h.name+" [3] true", 7, keysBy(h.name, "a", 40, 3))
		f(h.name+" [3 5] true", 12, keysBy(h.name, "a", 200, 3), keysBy(h.name, "b", 200, 5), keysBy(h.name, "c", 20, 12))
	}
	f("crc32 [] true", 6, keysBy("crc32", "a", 1, 6))
	f("crc32 [] true", 6, keysBy("crc32", "a", 300, 6), keysBy("murmur2", "b", 200, 6))

	var byTenant []placedKey
	for i := range 1000 {
		byTenant = append(byTenant, placedKey{fmt.Append(nil, "k", i), int32(i / 200)})
	}
	f("murmur2 [] false", 6, byTenant)
}

func TestValuePartition(t *testing.T) {
	byLength := keyHash{partition: func(key []byte, n int) int { return len(key) % n }}
	l, key := layout{keyHash: byLength, partitions: 6, earlier: []int{3}}, []byte("four")
	f := func(want int32, holders ...holder) {
		t.Helper()
		if got := l.valuePartition(key, holders); got != want {
			t.Errorf("with the holders %v: got partition %d, want %d", holders, got, want)
		}
	}
	f(4)
	f(4, holder{4, 10}, holder{2, 20})
	f(4, holder{1, 10}) // from the time with three partitions
	f(2, holder{2, 10})
	f(5, holder{2, 10}, holder{5, 20})
}
