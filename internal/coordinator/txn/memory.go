package txn

import (
	"maps"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file limits the memory of transactional IDs.
//
// No ID gives way before transactional.id.expiration.ms, however long it has been idle. Its producer would get
// INVALID_PRODUCER_ID_MAPPING, which is fatal for the Java client, and a fenced producer could take the ID back.

// The estimates, which TestMemoryEstimate compares with the heap.
const (
	idBytes        = 350     // an entry, its timer and their slots in maps, without the ID itself
	partitionBytes = 24      // the name of the topic is shared
	markingBytes   = 8 << 10 // the goroutine that writes the markers of a prepared transaction
)

// freePartitions is how many partitions a transaction can always have.
const freePartitions = 4

// memory is the part of the account that all shards of a coordinator share.
type memory struct {
	account    *statebudget.Account
	partitions atomic.Int64 // the bytes of the partitions of all open transactions
}

// A footprint is the memory of some transactional IDs.
type footprint struct {
	all        int64
	partitions int64 // a part of all
}

func (x *Transaction) footprint() footprint {
	f := footprint{partitions: partitionBytes * int64(cap(x.Partitions))}
	f.all = idBytes + int64(len(x.ID)) + f.partitions
	if x.isPrepared() {
		f.all += markingBytes
	}
	return f
}

// admitID returns an error if there is no room for x, which is a new ID.
func (m *memory) admitID(x Transaction, by statebudget.Creator) error {
	return m.account.Admit(x.footprint().all, by)
}

// admitPartitions returns an error if there is no room for the partitions that next has in addition to those of x. The
// room returns when other transactions end or time out.
func (m *memory) admitPartitions(x, next Transaction, by statebudget.Creator) error {
	if len(next.Partitions) <= freePartitions {
		return nil
	}
	added := partitionBytes * int64(len(next.Partitions)-len(x.Partitions))
	// Partitions have the headroom for themselves, so that a flood of IDs does not stop existing producers.
	if added == 0 || m.partitions.Load()+added <= m.account.Headroom() {
		return nil
	}
	return m.account.Admit(added, by)
}

// count replaces the old footprint of some IDs of the shard with their new one.
func (s *shard) count(old, next footprint) {
	all := next.all - old.all
	partitions := next.partitions - old.partitions
	s.counted.all += all
	s.counted.partitions += partitions
	s.memory.account.Add(all)
	s.memory.partitions.Add(partitions)
}

// remember adds the entry of a new ID.
func (s *shard) remember(e *entry) {
	s.ids[e.ID] = e
	s.count(footprint{}, e.footprint())
	s.idsPeak = max(s.idsPeak, len(s.ids))
}

// forget removes an ID. It copies a map that has become mostly empty, because maps do not shrink.
func (s *shard) forget(e *entry) {
	const smallMap = 64
	delete(s.ids, e.ID)
	s.count(e.footprint(), footprint{})
	if s.idsPeak <= smallMap || len(s.ids) > s.idsPeak/4 {
		return
	}
	s.ids = maps.Collect(maps.All(s.ids))
	s.idsPeak = len(s.ids)
}

// topicNames has one copy of each topic name, for the transactions that a shard loads.
type topicNames map[string]string

// share makes partitions use those copies.
func (n topicNames) share(partitions []topic.Partition) {
	for i, p := range partitions {
		if _, known := n[p.Topic]; !known {
			n[p.Topic] = p.Topic
		}
		partitions[i].Topic = n[p.Topic]
	}
}
