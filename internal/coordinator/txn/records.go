package txn

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ByTopic groups consecutive partitions of the same topic, and yields each topic with its partition numbers.
func ByTopic(partitions []topic.Partition) iter.Seq2[string, []int32] {
	return func(yield func(string, []int32) bool) {
		numbers := make([]int32, len(partitions))
		start := 0
		for i, p := range partitions {
			numbers[i] = p.Partition
			if i+1 < len(partitions) && partitions[i+1].Topic == p.Topic {
				continue
			}
			if !yield(p.Topic, numbers[start:i+1:i+1]) {
				return
			}
			start = i + 1
		}
	}
}

// AppendPartitions appends the given partitions of one topic to list.
func AppendPartitions(list []topic.Partition, name string, numbers []int32) []topic.Partition {
	list = slices.Grow(list, len(numbers))
	for _, n := range numbers {
		list = append(list, topic.Partition{Topic: name, Partition: n})
	}
	return list
}

// impliedLastEpoch returns the lastEpoch of a record that has no extension.LastEpochTag. With transaction version 2,
// every commit and abort bumps the epoch. A producer ID is normally replaced because its epochs are used up.
func (x Transaction) impliedLastEpoch() int16 {
	bumpedByEnd := x.version >= 2 && x.State != Empty && x.State != Ongoing
	switch {
	case x.isJustRotated() && (bumpedByEnd || x.State == Empty):
		return maxProducerEpoch
	case bumpedByEnd && x.Producer.Epoch > 0:
		return x.Producer.Epoch - 1
	}
	return -1
}

// mayBeRetried reports whether x is in a state that an InitProducerId request can lead to.
func (x Transaction) mayBeRetried() bool {
	return x.State == Empty || x.State == PrepareAbort || x.State == CompleteAbort
}

// storesLastEpoch reports whether the record needs extension.LastEpochTag for the next coordinator to recognize a
// retried InitProducerId (KAFKA-20357).
func (x Transaction) storesLastEpoch() bool {
	return x.mayBeRetried() && x.lastEpoch != x.impliedLastEpoch()
}

// needsTags reports whether the record of x has information that version 0 of the value cannot store.
func (x Transaction) needsTags() bool {
	// The previous producer ID identifies a retry only until the first bump of the new ID; see hasJustReplaced.
	rotates := x.nextID >= 0 || x.isJustRotated()
	bumpsAtEnd := x.version >= 2 // a producer learns only later that transaction.version was lowered
	return x.storesLastEpoch() || x.loss != noLoss || rotates || bumpsAtEnd
}

// record encodes x as a TransactionLogKey and a TransactionLogValue for the given level of transaction.version. Level 0
// uses version 0 of the value, which has no tagged fields. If all brokers can read tagged fields (readsTags), the few
// records that need one use version 1 even at level 0.
func (x Transaction) record(level int16, readsTags bool) coordinator.Record {
	key := (&kmsg.TxnMetadataKey{TransactionalID: x.ID}).AppendTo(make([]byte, 0, 4+len(x.ID)))
	if x.State == Dead {
		return coordinator.Record{Key: key} // a tombstone
	}
	v := kmsg.TxnMetadataValue{
		Version:                  min(level, 1),
		ProducerID:               x.Producer.ID,
		ProducerEpoch:            x.Producer.Epoch,
		TimeoutMillis:            x.TimeoutMs,
		State:                    x.State,
		LastUpdateTimestamp:      x.updatedMs,
		StartTimestamp:           x.StartMs,
		PreviousProducerID:       x.previousID,
		NextProducerID:           x.nextID,
		NextProducerEpoch:        -1,
		ClientTransactionVersion: x.version,
	}
	if x.storesLastEpoch() {
		v.UnknownTags.Set(extension.LastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(x.lastEpoch)))
	}
	if x.loss != noLoss {
		v.UnknownTags.Set(extension.LossTag, []byte{byte(x.loss)})
	}
	if readsTags && x.needsTags() {
		v.Version = 1
	}
	if x.State != Empty {
		v.Topics = []kmsg.TxnMetadataValueTopic{} // Kafka accepts a null list only in state Empty
	}
	for name, numbers := range ByTopic(x.Partitions) {
		v.Topics = append(v.Topics, kmsg.TxnMetadataValueTopic{Topic: name, Partitions: numbers})
	}
	return coordinator.Record{Key: key, Value: v.AppendTo(make([]byte, 0, 128+4*len(x.Partitions)))}
}

// parse is the inverse of Transaction.record. It returns a Dead transaction for a tombstone.
func parse(r coordinator.Record) (Transaction, error) {
	var key kmsg.TxnMetadataKey
	if err := key.ReadFrom(r.Key); err != nil || key.Version != 0 {
		return Transaction{}, fmt.Errorf("invalid transaction record key %.40x", r.Key)
	}
	x := deadTransaction(key.TransactionalID)
	if r.Value == nil {
		return x, nil
	}
	var v kmsg.TxnMetadataValue
	if err := v.ReadFrom(r.Value); err != nil {
		return x, fmt.Errorf("invalid record value for transactional ID %q: %w", x.ID, err)
	}
	knownVersion := v.Version == 0 || v.Version == 1
	knownState := v.State >= Empty && v.State <= Dead
	if !knownVersion || !knownState {
		return x, fmt.Errorf("record of transactional ID %q has an unsupported version (%d) or state (%d)",
			x.ID, v.Version, v.State)
	}
	x.Producer = Producer{v.ProducerID, v.ProducerEpoch}
	x.State = v.State
	x.TimeoutMs = v.TimeoutMillis
	x.StartMs = v.StartTimestamp
	x.updatedMs = v.LastUpdateTimestamp
	x.previousID = v.PreviousProducerID
	x.nextID = v.NextProducerID
	x.version = v.ClientTransactionVersion
	x.lastEpoch = x.impliedLastEpoch()
	v.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == extension.LastEpochTag && len(value) == 2 && x.mayBeRetried() {
			x.lastEpoch = int16(binary.BigEndian.Uint16(value))
		}
		if tag == extension.LossTag && len(value) == 1 {
			x.loss = loss(min(value[0], byte(certainLoss)))
		}
	})
	// Only a transaction that still needs markers has partitions, whatever the record lists.
	if x.State == Ongoing || x.isPrepared() {
		for _, t := range v.Topics {
			x.Partitions = AppendPartitions(x.Partitions, t.Topic, t.Partitions)
		}
		slices.SortFunc(x.Partitions, topic.Partition.Compare) // Has searches them, and Kafka writes them in any order
	}
	return x, nil
}
