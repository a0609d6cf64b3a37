package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const cutGroup = "cut"

// A cutLedger is what the clients of a powerCut know. It is safe for concurrent use.
type cutLedger struct {
	violate func(format string, args ...any)
	syncs   bool  // the nodes sync in the background
	deleted int64 // the log start offset of cutEmptied; only for the goroutine of the simulation

	mu       sync.Mutex
	topics   map[string]*cutHistory
	failedAt time.Time // when the power failed, or zero
	lossy    bool      // all replicas lost their power, and not just one
	finished bool      // the producers stop
}

// A cutHistory describes one topic.
type cutHistory struct {
	acks    []cutAck
	paused  bool
	writing bool            // a request or a transaction is under way
	read    map[string]bool // the values that the group has received
	commits map[string]bool // of cutTxns: the values whose commit was requested
}

type cutAck struct {
	value       string
	offset      int64
	sent, acked time.Time
}

func (l *cutLedger) init(violate func(string, ...any)) {
	l.violate, l.topics = violate, map[string]*cutHistory{}
	for _, name := range cutTopics {
		l.topics[name] = &cutHistory{read: map[string]bool{}, commits: map[string]bool{}}
	}
}

func (l *cutLedger) locked(name string, f func(*cutHistory)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.topics[name])
}

// begin reports whether the topic's producer may write now.
func (l *cutLedger) begin(name string) (ok bool) {
	l.locked(name, func(h *cutHistory) {
		ok = !l.finished && !h.paused
		h.writing = ok
	})
	return ok
}

// acknowledge records a write, and checks that it is above all earlier ones, also if their records are lost.
func (l *cutLedger) acknowledge(name string, a cutAck) {
	l.locked(name, func(h *cutHistory) {
		for _, old := range h.acks {
			if old.offset >= a.offset {
				l.violate("%s has assigned offset %d to %s, and then offset %d to %s", name, old.offset, old.value, a.offset, a.value)
			}
		}
		h.acks = append(h.acks, a)
	})
}

// wasSynced reports whether a record must have been on disk when the power failed.
func (l *cutLedger) wasSynced(a cutAck) bool {
	return l.syncs && a.acked.Before(l.failedAt.Add(-syncLag))
}

// checkGap rejects a gap [first, end) that has taken a synced record.
func (l *cutLedger) checkGap(name string, first, end int64) {
	if !slices.Contains(cutTopics, name) {
		return
	}
	l.locked(name, func(h *cutHistory) {
		for _, a := range h.acks {
			if first <= a.offset && a.offset < end && l.wasSynced(a) {
				l.violate("%s has lost offset %d, which was acknowledged %v before the power loss", name, a.offset, l.failedAt.Sub(a.acked))
			}
		}
	})
}

// stopWriting pauses a topic's producer until the power fails, and returns the end of the acknowledged records.
func (l *cutLedger) stopWriting(name string) (end int64) {
	l.locked(name, func(h *cutHistory) { h.paused, end = true, h.acks[len(h.acks)-1].offset+1 })
	return end
}

func (l *cutLedger) powerFailed(lossy bool) {
	l.locked(cutEmptied, func(h *cutHistory) { h.paused, l.failedAt, l.lossy = false, time.Now(), lossy })
}

func (l *cutLedger) hasFailed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.failedAt.IsZero()
}

func (l *cutLedger) finish() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finished = true
}

// servedSince requires that each topic has accepted some records that were sent after a time.
func (l *cutLedger) servedSince(t time.Time) error {
	const some = 3
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range cutTopics {
		if acks := l.topics[name].acks; len(acks) < some || !acks[len(acks)-some].sent.After(t) {
			return fmt.Errorf("%s accepts no records", name)
		}
	}
	return nil
}

// consumed requires that the group has received each record that was acknowledged after the power loss. Where a replica has
// kept its power, that also holds for the earlier ones.
func (l *cutLedger) consumed() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range cutTopics {
		h := l.topics[name]
		if h.writing {
			return fmt.Errorf("a write to %s has not ended", name)
		}
		for _, a := range h.acks {
			kept := !l.lossy && name != cutSingle && name != cutEmptied
			if (kept || a.sent.After(l.failedAt)) && !h.read[a.value] {
				return fmt.Errorf("the group has not received %s at offset %d of %s", a.value, a.offset, name)
			}
		}
	}
	return nil
}

func (c *powerCut) startClients(ctx context.Context) {
	for _, name := range cutTopics {
		c.startClient(0, func(cl *client) { c.ledger.consume(ctx, cl, name) })
		if name == cutTxns {
			versions := pick(c.rng, []requestVersions{version1, version2})
			c.startClient(0, func(cl *client) { c.ledger.transact(ctx, cl, versions) })
		} else {
			c.startClient(0, func(cl *client) { c.ledger.produce(ctx, cl, name) })
		}
	}
}

func (l *cutLedger) produce(ctx context.Context, c *client, name string) {
	for n := 0; ctx.Err() == nil; n++ {
		if l.begin(name) {
			value, sent := fmt.Sprint(n, " is the value"), time.Now()
			r, b := record.Record{Timestamp: sent.UnixMilli(), Key: []byte(value), Value: []byte(value)}, record.NewBuilder(record.BuilderOptions{})
			if name == cutEmptied && !l.hasFailed() {
				r.Timestamp = 1
			}
			if err := b.Append(r); err != nil {
				panic("BUG: " + err.Error())
			}
			if resp, ok := retry(ctx, c, batchRequest(name, 0, b.Build()), 9, produceCode); ok {
				l.acknowledge(name, cutAck{value, resp.Topics[0].Partitions[0].BaseOffset, sent, time.Now()})
			}
		}
		time.Sleep(upTo(c.rng, produceInterval))
	}
}

// transact commits and aborts transactions in a version of the transaction protocol, and starts over after any error.
func (l *cutLedger) transact(ctx context.Context, c *client, versions requestVersions) {
	x := &transactor{client: c, id: cutTxns, versions: versions}
	for n := 0; x.init(ctx); {
		for ok := true; ok && ctx.Err() == nil; n++ {
			ok = !l.begin(cutTxns) || l.transactOnce(ctx, x, fmt.Sprint(n, " is the value"))
			time.Sleep(upTo(c.rng, produceInterval/2))
		}
	}
}

func (l *cutLedger) transactOnce(ctx context.Context, x *transactor, value string) bool {
	sent := time.Now()
	if x.add(ctx, cutTxns, 0) != nil {
		return false
	}
	req := produceRequest(cutTxns, 0, record.BuilderOptions{Producer: &x.producer, Transactional: true}, nil, []byte(value))
	req.TransactionID = &x.id
	written, ok := retry(ctx, x.client, req, x.versions.produce, produceCode)
	if !ok {
		return false
	}
	acked := time.Now()
	time.Sleep(upTo(x.rng, produceInterval))
	commit := x.rng.IntN(3) > 0
	l.locked(cutTxns, func(h *cutHistory) { h.commits[value] = commit })
	x.producer.BaseSequence++ // unless the end begins a new epoch
	if x.end(ctx, commit) != nil {
		return false
	}
	if commit {
		l.acknowledge(cutTxns, cutAck{value, written.Topics[0].Partitions[0].BaseOffset, sent, acked})
	}
	return true
}

// consume reads a topic with read_committed, and resumes at the group's offset each time. Like Kafka's consumer, it moves back
// to the end of a leader epoch if that is below the offset, and never skips an error.
func (l *cutLedger) consume(ctx context.Context, c *client, name string) {
	for ; ctx.Err() == nil; time.Sleep(upTo(c.rng, 2*produceInterval)) {
		offset, ok := c.resumeAt(ctx, name)
		if !ok {
			continue
		}
		records, _ := c.readFrom(ctx, topic.Partition{Topic: name}, offset, 10, true)
		if len(records) == 0 {
			continue
		}
		// Kafka's consumer sends the leader epoch with a fetch, and validates its offset again if the leader has changed.
		if again, ok := c.resumeAt(ctx, name); !ok || again != offset {
			continue
		}
		l.locked(name, func(h *cutHistory) {
			for _, r := range records {
				h.read[string(r.Value)] = true
				if name == cutTxns && !h.commits[string(r.Value)] {
					l.violate("offset %d of %s has %s, which was never committed", r.Offset, name, r.Value)
				}
			}
		})
		last := records[len(records)-1]
		retry(ctx, c, &kmsg.OffsetCommitRequest{Group: cutGroup, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: last.Offset + 1, LeaderEpoch: last.LeaderEpoch}}},
		}}, 7, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	}
}

// resumeAt returns the offset at which cutGroup continues in a topic.
func (c *client) resumeAt(ctx context.Context, name string) (int64, bool) {
	fetched, ok := retry(ctx, c, &kmsg.OffsetFetchRequest{Group: cutGroup, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{0}}}},
		7, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
	if !ok {
		return 0, false
	}
	committed := fetched.Topics[0].Partitions[0]
	earliest, ok := retry(ctx, c, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -2, CurrentLeaderEpoch: -1}}},
	}}, 4, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if !ok {
		return 0, false
	}
	start := earliest.Topics[0].Partitions[0].Offset
	if committed.Offset <= start {
		return start, true
	}
	ended, ok := retry(ctx, c, &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: committed.LeaderEpoch}}},
	}}, 3, func(r *kmsg.OffsetForLeaderEpochResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if !ok {
		return 0, false
	}
	return max(start, min(committed.Offset, ended.Topics[0].Partitions[0].EndOffset)), true
}
