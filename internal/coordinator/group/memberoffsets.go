package group

import (
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// A member offset makes members that have committed nothing read an added partition from the beginning. No client has
// committed it, so it lapses once none of the members that the group had at the addition is left. Otherwise a consumer
// that never commits would read the partition again at every startup. It does not lapse in a group that has other offsets.
//
// A lapsed offset is hidden at once. It is also deleted, so that a later commit cannot bring it back.

// A memberSet holds the CRC-32 of each member ID, which keeps the record of a large group small. A collision only delays a lapse.
type memberSet string

func hashMemberID(id string) (hash [crc32.Size]byte) {
	binary.BigEndian.PutUint32(hash[:], crc32.ChecksumIEEE([]byte(id)))
	return hash
}

// memberSet returns the current members.
func (g *group) memberSet() memberSet {
	var set []byte
	for _, id := range g.memberIDs() {
		hash := hashMemberID(id)
		set = append(set, hash[:]...)
	}
	return memberSet(set)
}

// containsAny reports whether one of the member IDs is in the set.
func (m memberSet) containsAny(ids []string) bool {
	hashes := make(map[memberSet]bool, len(m)/crc32.Size)
	for ; len(m) >= crc32.Size; m = m[crc32.Size:] {
		hashes[m[:crc32.Size]] = true
	}
	return slices.ContainsFunc(ids, func(id string) bool {
		hash := hashMemberID(id)
		return hashes[memberSet(hash[:])]
	})
}

// isForMembers reports whether o is a member offset.
func (o *offset) isForMembers() bool { return o.members() != "" }

// hasOnlyMemberOffsets reports whether the group has had member offsets, and has no other offset, not even a pending one.
func (g *group) hasOnlyMemberOffsets() bool {
	if !g.hasMemberOffsets || g.pending > 0 {
		return false
	}
	for _, list := range g.offsets {
		if slices.ContainsFunc(list, func(o *offset) bool { return !o.isForMembers() }) {
			return false
		}
	}
	return true
}

// currentOffsets returns the stored offsets of a topic that have not lapsed. The caller must not modify them.
func (g *group) currentOffsets(topic string) []*offset {
	stored := g.offsets[topic]
	if len(stored) == 0 || !g.hasOnlyMemberOffsets() {
		return stored
	}
	ids := g.memberIDs()
	return slices.DeleteFunc(slices.Clone(stored), func(o *offset) bool { return !o.members().containsAny(ids) })
}

// lapsedOffsets returns the sorted partitions whose stored offsets have lapsed.
func (g *group) lapsedOffsets() (list []partition) {
	for _, topic := range slices.Sorted(maps.Keys(g.offsets)) {
		current := g.currentOffsets(topic)
		for _, o := range g.offsets[topic] {
			if _, isCurrent := search(current, o.partition); !isCurrent {
				list = append(list, partition{topic, o.partition})
			}
		}
	}
	return list
}

// scheduleLapse makes the shard delete the lapsed offsets of a group before its next event. The deletion must run
// exclusively, so that it cannot remove a commit that is in flight.
func (s *Shard) scheduleLapse(step *coordinator.Step, g *group) {
	if len(g.offsets) > 0 && g.hasOnlyMemberOffsets() {
		s.timers.Set(timerKey{kind: timerLapse, group: g.id}, step.Now)
	}
}
