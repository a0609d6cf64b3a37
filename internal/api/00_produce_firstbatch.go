package api

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An empty log accepts any sequence, as in Kafka, because the producer may have written to a deleted topic of the same name. So
// if a producer's first batch arrives just before the partition exists, its second batch can overtake it, and the retries of the
// first are rejected forever (KAFKA-15591). A broker therefore remembers the first batches that it has told producers to retry.

const (
	// firstBatchWait is how long the batches that were in flight behind a rejected one can take to arrive. It must end, because a
	// producer may give up its first batch and continue with the next sequence.
	firstBatchWait = 5 * time.Second
	// firstBatchesMax limits the memory of dueFirstBatches.
	firstBatchesMax = 4096
)

// A firstBatch identifies a producer's first batch in a partition. The topic is named as in the request.
type firstBatch struct {
	topic     string
	topicID   uuid.UUID
	partition int32
	producer  int64
	epoch     int16
}

// dueFirstBatches has the time at which each first batch got a retriable error.
type dueFirstBatches struct {
	mu       sync.Mutex
	rejected map[firstBatch]time.Time
}

// firstBatchOf returns the first batch of the producer that has sent a record set, and the sequence of the set. ok is false if the
// set has no producer. It reads only the batch header.
func firstBatchOf(t *produceTopic, partition int32, set []byte) (first firstBatch, sequence int32, ok bool) {
	b := record.Batch(set)
	if len(b) < record.HeaderSize || b.Magic() != 2 || b.ProducerID() < 0 {
		return first, 0, false
	}
	first = firstBatch{partition: partition, producer: b.ProducerID(), epoch: b.ProducerEpoch()}
	if t.name == nil {
		first.topicID = t.id
	} else {
		first.topic = string(t.name)
	}
	return first, b.BaseSequence(), true
}

// noteRejection remembers a record set that has failed, if it is a first batch that its producer will send again.
func (p *produceWork) noteRejection(partition int32, set []byte, err error) {
	if p.topic.denied != nil || len(p.topic.name) > topic.NameLengthMax || !kerr.IsRetriable(kerr.ErrorForCode(errcode.Of(err))) {
		return
	}
	first, sequence, ok := firstBatchOf(&p.topic, partition, set)
	if !ok || sequence != 0 {
		return
	}
	due := &p.s.firstBatches
	due.mu.Lock()
	defer due.mu.Unlock()
	if due.rejected == nil || len(due.rejected) >= firstBatchesMax {
		due.rejected = map[firstBatch]time.Time{}
	}
	due.rejected[first] = p.s.Now()
}

// isFirstBatchDue reports whether a record set for an empty log would overtake its producer's first batch.
func (p *produceWork) isFirstBatchDue(t *produceTopic, partition *replica.Partition, set []byte) bool {
	if log, err := partition.Log(); err != nil || log.Offsets().End > 0 {
		return false
	}
	first, sequence, ok := firstBatchOf(t, partition.ID().Partition, set)
	if !ok {
		return false
	}
	due := &p.s.firstBatches
	due.mu.Lock()
	defer due.mu.Unlock()
	if sequence == 0 { // noteRejection adds it again if this attempt fails too
		delete(due.rejected, first)
	}
	rejected, found := due.rejected[first]
	return found && p.s.Now().Sub(rejected) < firstBatchWait
}
