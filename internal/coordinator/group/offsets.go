package group

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// noEpoch and noExpiry stand for a leader epoch or expiry time that was not given.
const (
	noEpoch  = -1
	noExpiry = -1
)

// An offset is a committed offset: the position at which a group resumes consuming a partition.
type offset struct {
	offset      int64
	leaderEpoch int32 // of the last record read, or noEpoch
	partition   int32 // set by offsets.put
	metadata    string
	topicID     uuid.UUID // zero if not known
	committedMs int64
	expiresMs   int64     // requested by an old client, or noExpiry
	position    int64     // offset of its record in __consumer_offsets; the later record wins
	members     memberSet // empty unless this is a member offset; see memberoffsets.go
	mark        copyMark

	atLogStart      bool  // the group has yet to read this added partition; offset is 0, and clients get the log start offset
	producerEpoch   int16 // of the transaction that wrote it, if any
	knownPartitions int32 // added partitions from this index on have an implied offset; see addedpartitions.go
}

// isOf reports whether the offset may belong to the topic with the given ID. A zero ID is unknown and matches any
// topic.
func (o *offset) isOf(id uuid.UUID) bool {
	return o.topicID == id || o.topicID.IsZero() || id.IsZero()
}

// offsets maps each topic to its offsets, which are sorted by partition. A topic without offsets has no entry.
type offsets map[string][]*offset

// search returns the position of a partition in a topic's offsets, or where to insert it, and whether it is there.
func search(list []*offset, partition int32) (int, bool) {
	switch n := len(list); {
	case n == 0 || list[n-1].partition < partition:
		return n, false
	case uint(partition) < uint(n) && list[partition].partition == partition: // most groups consume all partitions
		return int(partition), true
	}
	return slices.BinarySearchFunc(list, partition, func(o *offset, p int32) int { return cmp.Compare(o.partition, p) })
}

func (o offsets) get(topic string, partition int32) *offset {
	list := o[topic]
	if i, found := search(list, partition); found {
		return list[i]
	}
	return nil
}

func (o offsets) put(topic string, partition int32, v *offset) {
	v.partition = partition
	list := o[topic]
	if i, found := search(list, partition); found {
		list[i] = v
	} else {
		o[topic] = slices.Insert(list, i, v)
	}
}

func (o offsets) remove(topic string, partition int32) {
	list := o[topic]
	switch i, found := search(list, partition); {
	case !found:
	case len(list) == 1:
		delete(o, topic)
	case i == 0: // a topic's tombstones are in ascending order, so this saves moving the rest each time
		list[0], o[topic] = nil, list[1:]
	default:
		o[topic] = slices.Delete(list, i, i+1)
	}
}

// count returns the number of offsets across all topics.
func (o offsets) count() (n int) {
	for _, partitions := range o {
		n += len(partitions)
	}
	return n
}

// merge copies the offsets from others, except where o has an offset that was written later to __consumer_offsets.
func (o offsets) merge(others offsets) {
	for topic, partitions := range others {
		for _, v := range partitions {
			if have := o.get(topic, v.partition); have == nil || have.position < v.position {
				o.put(topic, v.partition, v)
			}
		}
	}
}

// sortedTopics yields the topics in sorted order, each with its sorted partitions.
func (o offsets) sortedTopics() iter.Seq2[string, []int32] {
	return func(yield func(string, []int32) bool) {
		for _, topic := range slices.Sorted(maps.Keys(o)) {
			partitions := make([]int32, len(o[topic]))
			for i, v := range o[topic] {
				partitions[i] = v.partition
			}
			if !yield(topic, partitions) {
				return
			}
		}
	}
}

// A transaction holds the pending offsets of one producer's open transaction, by group ID.
type transaction map[string]offsets

// putPending stores a transactional offset until the producer's marker arrives.
func (s *Shard) putPending(producerID int64, g *group, topic string, partition int32, v *offset) {
	t := s.transactions[producerID]
	if t == nil {
		t = make(transaction)
		s.transactions[producerID] = t
	}
	if t[g.id] == nil {
		t[g.id] = make(offsets)
	}
	if t[g.id].get(topic, partition) == nil {
		g.pending++
	}
	t[g.id].put(topic, partition, v)
}

// isPending reports whether an open transaction has an offset for the partition.
func (s *Shard) isPending(g *group, topic string, partition int32) bool {
	return s.hasPending(g, topic, partition, func(*offset) bool { return true })
}

// hasPending is like isPending, but considers only the offsets that the filter selects.
func (s *Shard) hasPending(g *group, topic string, partition int32, selected filter) bool {
	if g.pending == 0 {
		return false
	}
	for _, t := range s.transactions {
		if o := t[g.id].get(topic, partition); o != nil && selected(o) {
			return true
		}
	}
	return false
}

// pendingOf yields the partitions for which a group has pending offsets. It may yield a partition more than once.
func (s *Shard) pendingOf(g *group) iter.Seq2[string, int32] {
	return func(yield func(string, int32) bool) {
		if g.pending == 0 {
			return
		}
		for _, t := range s.transactions {
			for topic, partitions := range t[g.id].sortedTopics() {
				for _, p := range partitions {
					if !yield(topic, p) {
						return
					}
				}
			}
		}
	}
}

// removePending drops the pending offsets of one partition, because an offset tombstone deletes those as well.
func (s *Shard) removePending(g *group, topic string, partition int32) {
	if g.pending == 0 {
		return
	}
	for producerID, t := range s.transactions {
		if t[g.id].get(topic, partition) == nil {
			continue
		}
		t[g.id].remove(topic, partition)
		g.pending--
		s.pruneTransaction(producerID, g.id)
	}
}

// dropPending drops all pending offsets of a group.
func (s *Shard) dropPending(g *group) {
	for producerID, t := range s.transactions {
		delete(t, g.id)
		s.pruneTransaction(producerID, g.id)
	}
	g.pending = 0
}

// pruneTransaction removes the entry of a group from a transaction if it is empty, and then the transaction if that is
// empty.
func (s *Shard) pruneTransaction(producerID int64, groupID string) {
	t := s.transactions[producerID]
	if len(t[groupID]) == 0 {
		delete(t, groupID)
	}
	if len(t) == 0 {
		delete(s.transactions, producerID)
	}
}

// EndTransaction commits or discards a producer's pending offsets.
func (s *Shard) EndTransaction(producerID int64, commit bool) {
	for groupID, pending := range s.transactions[producerID] {
		g := s.groups[groupID]
		g.pending -= pending.count()
		if commit {
			s.mergeOffsets(g, pending)
		}
	}
	delete(s.transactions, producerID)
}
