package compaction

import (
	"fmt"
	"io"
	"math/bits"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// An offsetMap records which record survives for each dirty key (Kafka's SkimpyOffsetMap). It is a hash table with open
// addressing that stores digests instead of keys:
//
//	0        8        16       24
//	+--------+--------+--------+
//	| hi     | lo     | offset |   one slot; it is empty if the digest is 0
//	+--------+--------+--------+
//
// A key goes into the first free slot at or after hi * slots / 2^64. This preserves the order of the digests, so a
// resize moves through the table sequentially. The map starts with a small part of its memory, and doubles in place
// when it is full. At its size limit it rejects new keys.
type offsetMap struct {
	*hasher
	slots      []slot
	memory     memory
	loadFactor float64
	limit      int // maximum number of slots
	count      int // number of keys
	max        int // number of keys at which the map must grow

	// versions holds the version of each slot's record. It is used only if the compaction strategy compares timestamps
	// or headers instead of offsets.
	versions       []int64
	versionsMemory memory
	versioned      bool

	sink uint64 // stops the compiler from optimizing touch away
}

type slot struct {
	digest
	offset int64
}

const (
	slotSize    = 24
	versionSize = 8
	firstSlots  = 32 << 10 // maximum initial number of slots, small enough for the CPU cache
)

// mapSize returns the number of slots and the bytes of a map for up to keys keys that has at most maxBytes bytes.
func mapSize(maxBytes, keys int64, loadFactor float64, versioned bool) (slots int, bytes int64) {
	size := int64(slotSize)
	if versioned {
		size += versionSize
	}
	needed := int64(float64(keys)/validLoadFactor(loadFactor)) + 2
	n := max(2, min(maxBytes/size, needed)) // one key, so that a round makes progress, and one free slot
	return int(n), n * size
}

func validLoadFactor(f float64) float64 {
	if f <= 0 || f > 1 {
		return 0.9
	}
	return f
}

// newOffsetMap returns a map of the size that mapSize returns. The secret hash key is read from source.
func newOffsetMap(source io.Reader, maxBytes, keys int64, loadFactor float64, versioned bool) (*offsetMap, error) {
	m := &offsetMap{hasher: newHasher(source), loadFactor: validLoadFactor(loadFactor), versioned: versioned}
	m.limit, _ = mapSize(maxBytes, keys, loadFactor, versioned)
	var err error
	m.memory, err = allocate(m.limit * slotSize)
	if err == nil && versioned {
		m.versionsMemory, err = allocate(m.limit * versionSize)
	}
	if err != nil {
		m.memory.free()
		return nil, fmt.Errorf("allocate offset map of %d slots: %w", m.limit, err)
	}
	m.resize(min(m.limit, firstSlots))
	return m, nil
}

// close frees the map's memory.
func (m *offsetMap) close() {
	m.memory.free()
	m.versionsMemory.free()
	*m = offsetMap{}
}

// resize rehashes the map into n slots, without a second table. The keys that have yet to move are marked by
// complemented offsets, which are negative. Most keys move up, so it starts at the top.
func (m *offsetMap) resize(n int) {
	old := m.slots
	m.slots = slotsOf(m.memory, n)
	if m.versioned {
		m.versions = versionsOf(m.versionsMemory, n)
	}
	m.max = min(max(1, int(float64(n)*m.loadFactor)), n-1) // the search for a new key ends only at a free slot
	for i := range old {
		if old[i].digest != (digest{}) {
			old[i].offset = ^old[i].offset
		}
	}
	for i := range slices.Backward(old) {
		for old[i].offset < 0 { // not a copy of the slot, because a move can put another marked key there
			m.move(i)
		}
	}
	if invariant.Enabled() {
		invariant.Assert(m.checkKeys())
	}
}

// checkKeys checks that a search finds each key. Otherwise its old values would stay after its tombstone has expired.
func (m *offsetMap) checkKeys() error {
	count := 0
	for i, s := range m.slots {
		if s.digest == (digest{}) {
			continue
		}
		count++
		if at, _ := m.find(s.digest); at != i {
			return fmt.Errorf("the search for the key in slot %d of the offset map ends at slot %d", i, at)
		}
	}
	if count != m.count {
		return fmt.Errorf("offset map counts %d keys, but has %d", m.count, count)
	}
	return nil
}

// move swaps the marked key in slot i with the first free or marked slot from its home on. A search for the key
// therefore passes only keys that do not move again.
func (m *offsetMap) move(i int) {
	slots := m.slots
	k := m.home(slots[i].digest)
	for slots[k].offset >= 0 && slots[k].digest != (digest{}) {
		k++
		if k == len(slots) {
			k = 0
		}
	}
	slots[i].offset = ^slots[i].offset
	slots[i], slots[k] = slots[k], slots[i]
	if m.versioned {
		m.versions[i], m.versions[k] = m.versions[k], m.versions[i]
	}
}

// home returns the slot at which the search for a digest begins.
func (m *offsetMap) home(d digest) int {
	i, _ := bits.Mul64(d.hi, uint64(len(m.slots)))
	return int(i)
}

// find returns the slot that holds a digest, or the free slot where it belongs.
func (m *offsetMap) find(d digest) (i int, found bool) {
	slots := m.slots
	for i = m.home(d); ; {
		s := &slots[i]
		if s.digest == d {
			return i, true
		}
		if s.digest == (digest{}) {
			return i, false
		}
		i++
		if i == len(slots) {
			i = 0
		}
	}
}

// touch prefetches the slots of the entries into the CPU cache: the home slot, and the second slot after it, which is
// often in the next cache line. Unlike the loads in find, these loads do not depend on each other and can overlap.
func (m *offsetMap) touch(entries []entry) {
	sink := m.sink
	slots := m.slots
	last := len(slots) - 1
	for i := range entries {
		home := m.home(entries[i].digest)
		sink += slots[home].hi + slots[min(home+2, last)].hi
	}
	m.sink = sink
}

// put stores an entry if it supersedes the record that the map holds for its key. It returns false if the key is new
// and the map is full.
func (m *offsetMap) put(e *entry) bool {
	i, found := m.find(e.digest)
	if !found {
		if m.count == m.max {
			if len(m.slots) == m.limit {
				return false
			}
			m.resize(min(2*len(m.slots), m.limit))
			i, _ = m.find(e.digest)
		}
		m.count++
	} else if m.versioned && e.version < m.versions[i] {
		return true // entries arrive in offset order, so the later one wins if the versions are equal
	}
	m.slots[i] = slot{e.digest, e.offset}
	if m.versioned {
		m.versions[i] = e.version
	}
	return true
}

// raise is like put, but ignores keys that are not in the map.
func (m *offsetMap) raise(e *entry) {
	i, found := m.find(e.digest)
	if !found {
		return
	}
	hasHigherVersion := e.version > m.versions[i]
	winsTie := e.version == m.versions[i] && e.offset > m.slots[i].offset
	if hasHigherVersion || winsTie {
		m.slots[i].offset = e.offset
		m.versions[i] = e.version
	}
}

// superseded reports whether another record with the same key survives instead of this one.
func (m *offsetMap) superseded(e *entry) bool {
	i, found := m.find(e.digest)
	if m.versioned {
		return found && e.offset != m.slots[i].offset // the survivor may be an earlier record
	}
	return found && e.offset < m.slots[i].offset
}
