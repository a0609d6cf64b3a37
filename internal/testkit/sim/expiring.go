package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// expiringTopic is tiered, and has one partition whose records expire by time or by size. A fault deletes the topic, and
// its producer creates it again.
const (
	expiringTopic  = "e"
	retentionTime  = 15 * time.Second
	retentionBytes = 20_000
	expiringValue  = 400 // bytes
)

// An expiringLedger has the acknowledged records of each topic that had the name expiringTopic. It is safe for
// concurrent use.
type expiringLedger struct {
	bySize bool

	mu        sync.Mutex
	topics    map[uuid.UUID]*expiringRecords
	batchSize int64
	maxSkew   time.Duration // the most that any clock has been ahead
}

type expiringRecords struct {
	created map[int64]int64 // the timestamp of the record at each offset, which is also its value
	sent    int64           // an upper limit of the log end
}

func (p plan) expiringRequest() *kmsg.CreateTopicsRequest {
	limit := kmsg.CreateTopicsRequestTopicConfig{Name: "retention.ms", Value: new(fmt.Sprint(retentionTime.Milliseconds()))}
	if p.tier.expiresBySize {
		limit = kmsg.CreateTopicsRequestTopicConfig{Name: "retention.bytes", Value: new(fmt.Sprint(retentionBytes))}
	}
	return createRequest(kmsg.CreateTopicsRequestTopic{Topic: expiringTopic, NumPartitions: 1, ReplicationFactor: replicationFactor, Configs: append(p.tieredConfigs(), limit)})
}

// feedExpiring writes to expiringTopic as an idempotent producer, and creates the topic whenever it is missing.
func (c *client) feedExpiring(ctx context.Context, s *simulation) {
	for ctx.Err() == nil {
		img, _ := s.metadata.image()
		if t := img.Topic(expiringTopic); t != nil {
			c.feedExpiringTopic(ctx, s, t.ID)
			continue
		}
		try(ctx, c, s.plan.expiringRequest(), 7, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })
		time.Sleep(produceInterval)
	}
}

// feedExpiringTopic returns when the topic with an ID has been deleted.
func (c *client) feedExpiringTopic(ctx context.Context, s *simulation, id uuid.UUID) {
	exists := func() bool {
		img, _ := s.metadata.image()
		t := img.Topic(expiringTopic)
		return t != nil && t.ID == id && ctx.Err() == nil
	}
	for sequence := int32(0); exists(); sequence++ {
		now, value := time.Now().UnixMilli(), make([]byte, expiringValue)
		binary.BigEndian.PutUint64(value, uint64(now))
		req := produceRequest("", 0, record.BuilderOptions{Producer: &record.Producer{BaseSequence: sequence}}, nil, value)
		req.Topics[0].TopicID = id
		s.expiring.sending(id, req.Topics[0].Partitions[0].Records)
		for exists() {
			resp, final := try(ctx, c, req, 13, produceCode)
			if final && produceCode(resp) == 0 {
				s.expiring.acknowledge(id, resp.Topics[0].Partitions[0].BaseOffset, now)
				break
			} else if final { // a deposed leader lacks the previous record
				c.nextNode()
			}
		}
		time.Sleep(upTo(c.rng, produceInterval))
	}
}

func (l *expiringLedger) sending(id uuid.UUID, batch []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	once(l.topics, id, &expiringRecords{created: map[int64]int64{}}).sent++
	l.batchSize = int64(len(batch))
}

func (l *expiringLedger) acknowledge(id uuid.UUID, offset, timestamp int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.topics[id].created[offset] = timestamp
	l.topics[id].sent = max(l.topics[id].sent, offset+1) // a retry is appended again once its producer has expired
}

// clockSkewed records that a node's clock is wrong by skew.
func (l *expiringLedger) clockSkewed(skew time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.maxSkew = max(l.maxSkew, skew)
}

// checkExpired returns an error unless retention permits the deletion of all records below start.
func (l *expiringLedger) checkExpired(id uuid.UUID, start int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.topics[id]
	if t == nil {
		return errors.New("the topic has no records")
	}
	if left := (t.sent - start) * l.batchSize; l.bySize && left < retentionBytes {
		return fmt.Errorf("at most %d bytes are left, but retention.bytes is %d", left, retentionBytes)
	}
	if created, ok := t.created[start-1]; ok && !l.bySize {
		if age := time.Since(time.UnixMilli(created)); age+l.maxSkew < retentionTime {
			return fmt.Errorf("the last deleted record is %v old, but retention.ms is %v", age, retentionTime)
		}
	}
	return nil
}

// exceedsRetention reports whether an idle partition with a number of records has more than retention permits.
func (l *expiringLedger) exceedsRetention(records int64, segmentBytes int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bySize {
		return records*l.batchSize > retentionBytes+max(int64(segmentBytes), retentionBytes) // a follower's segment can hold a whole fetch
	}
	return records > 0
}

// checkKept returns an error unless the batches are exactly the records from start on, and include all acknowledged ones.
func (l *expiringLedger) checkKept(id uuid.UUID, start int64, batches []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, next := once(l.topics, id, new(expiringRecords)), start
	for b, err := range record.Batches(batches) {
		if err != nil || b.Verify() != nil || b.BaseOffset() != next {
			return fmt.Errorf("offset %d is missing or corrupt", next)
		}
		for r, err := range b.Records() {
			if created, ok := t.created[next]; err != nil || ok && int64(binary.BigEndian.Uint64(r.Value)) != created {
				return fmt.Errorf("offset %d does not have the acknowledged record", next)
			}
		}
		next++
	}
	for offset := range t.created {
		if offset >= next {
			return fmt.Errorf("the acknowledged record at offset %d is lost", offset)
		}
	}
	return nil
}

// readExpiring reads expiringTopic from the log start of one node's replica, and compares it with the ledger. Retention
// may overtake it.
func (c *client) readExpiring(ctx context.Context, s *simulation, id uuid.UUID, r liveReplica) error {
	for ctx.Err() == nil {
		start := r.log.Offsets().LogStart
		batches, err := c.readBatches(ctx, expiringTopic, 0, start)
		if errors.Is(err, kerr.OffsetOutOfRange) && r.log.Offsets().LogStart > start {
			continue
		} else if err != nil {
			return err
		}
		return s.expiring.checkKept(id, start, batches)
	}
	return ctx.Err()
}
