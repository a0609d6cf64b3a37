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
	position    int64       // offset of its record in __consumer_offsets; the later record wins
	rare        *rareFields // nil for most offsets, which keeps them small; never modified, because copies share it
	mark        copyMark

	atLogStart      bool  // the group has yet to read this added partition; offset is 0, and clients get the log start offset
	producerEpoch   int16 // of the transaction that wrote it, if any
	knownPartitions int32 // added partitions from this index on have an implied offset; see addedpartitions.go
}

type rareFields struct {
	expiresMs int64
	members   memberSet
}

// expiresMs returns the expiry time that an old client has requested, or noExpiry.
func (o *offset) expiresMs() int64 {
	if o.rare == nil {
		return noExpiry
	}
	return o.rare.expiresMs
}

// members is empty unless this is a member offset; see memberoffsets.go.
func (o *offset) members() memberSet {
	if o.rare == nil {
		return ""
	}
	return o.rare.members
}

func (o *offset) setExpiry(expiresMs int64) { o.setRare(expiresMs, o.members()) }

func (o *offset) setMembers(members memberSet) { o.setRare(o.expiresMs(), members) }

func (o *offset) setRare(expiresMs int64, members memberSet) {
	o.rare = nil
	if expiresMs != noExpiry || members != "" {
		o.rare = &rareFields{expiresMs, members}
	}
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

// put stores v, and returns how much memory o has gained.
func (o offsets) put(topic string, partition int32, v *offset) (bytes int64) {
	v.partition = partition
	list := o[topic]
	i, found := search(list, partition)
	if found {
		bytes, list[i] = v.bytes()-list[i].bytes(), v
		return bytes
	}
	if len(o) == 0 {
		bytes += offsetTableBytes
	}
	if len(list) == 0 {
		bytes += topicEntryBytes(topic)
	}
	o[topic] = slices.Insert(list, i, v)
	return bytes + v.bytes()
}

// remove returns how much memory it has freed.
func (o offsets) remove(topic string, partition int32) (bytes int64) {
	list := o[topic]
	i, found := search(list, partition)
	if !found {
		return 0
	}
	bytes = list[i].bytes()
	switch {
	case len(list) == 1:
		delete(o, topic)
		bytes += topicEntryBytes(topic)
	case i == 0: // a topic's tombstones are in ascending order, so this saves moving the rest each time
		list[0], o[topic] = nil, list[1:]
	default:
		o[topic] = slices.Delete(list, i, i+1)
	}
	if len(o) == 0 {
		bytes += offsetTableBytes
	}
	return bytes
}

// count returns the number of offsets across all topics.
func (o offsets) count() (n int) {
	for _, partitions := range o {
		n += len(partitions)
	}
	return n
}

// merge copies the offsets from others, except where o has an offset that was written later to __consumer_offsets.
// It returns how much memory o has gained.
func (o offsets) merge(others offsets) (bytes int64) {
	for topic, partitions := range others {
		for _, v := range partitions {
			if have := o.get(topic, v.partition); have == nil || have.position < v.position {
				bytes += o.put(topic, v.partition, v)
			}
		}
	}
	return bytes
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
		s.resize(g, transactionBytes)
	}
	if t[g.id].get(topic, partition) == nil {
		g.pending++
	}
	s.resize(g, t[g.id].put(topic, partition, v))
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
		s.resize(g, -t[g.id].remove(topic, partition))
		g.pending--
		if len(t[g.id]) == 0 {
			s.resize(g, -transactionBytes)
		}
		s.pruneTransaction(producerID, g.id)
	}
}

// dropPending drops all pending offsets of a group that is being dropped, which frees their memory.
func (s *Shard) dropPending(g *group) {
	if g.pending == 0 {
		return
	}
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
		s.resize(g, -transactionBytes-pending.bytes())
		if commit {
			s.mergeOffsets(g, pending)
		}
	}
	delete(s.transactions, producerID)
}
