package sim

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An entry identifies a record by its producer and sequence number.
type entry struct {
	producer int64
	sequence int32
}

func (e entry) String() string {
	return fmt.Sprintf("record %d of producer %d", e.sequence, e.producer)
}

// A checker records what the cluster has promised to clients, and checks the invariants. It is safe for concurrent use.
type checker struct {
	violation             atomic.Pointer[error]
	commits, transactions atomic.Int64 // how many were verified
	aborts                atomic.Int64 // how many aborts of transactions were acknowledged
	audits                atomic.Int64 // how many transactors have finished their final check
	shares                shareChecker
	tasks                 taskChecker

	mu          sync.Mutex
	ledgers     [partitions]ledger
	votes       map[[2]int32]int32  // by node and epoch
	controllers map[int32]int32     // by epoch
	owners      map[[2]int32]string // by epoch of the group and partition
	acks        int

	commitServed, transactionServed time.Time // when the latest successful one began
}

// A ledger is what the checker knows about a partition.
type ledger struct {
	lagMax time.Duration // replica.lag.time.max.ms

	observed    map[int64]entry  // records that were acknowledged or consumed, by offset
	observedEnd int64            // the offset after the last of those
	newest      [producers]int64 // offsets of the last acknowledged records
	released    int64            // records below this offset may have been deleted
	deleted     int64            // records below this offset are deleted, according to a DeleteRecords response
	served      time.Time        // when the last acknowledged record was sent

	leaders        map[int32]int32         // by epoch
	state          *replica.PartitionState // the newest state that any node has had
	committed      int64                   // the highest high watermark
	committedEpoch int32                   // leader epoch of the last committed record
	stalled        stall
}

// A stall records since when a leader's high watermark has been stuck below its log end while the leader has requested
// no ISR change.
type stall struct {
	state         *replica.PartitionState
	highWatermark int64
	since         time.Time
}

func newChecker(lagMax time.Duration, history *slog.Logger) *checker {
	c := &checker{votes: map[[2]int32]int32{}, controllers: map[int32]int32{}, owners: map[[2]int32]string{}}
	c.shares.violate, c.shares.history, c.shares.records = c.violate, history, map[position]*recordHistory{}
	c.tasks.violate = c.violate
	for i := range c.ledgers {
		c.ledgers[i] = ledger{lagMax: lagMax, observed: map[int64]entry{}, leaders: map[int32]int32{}}
	}
	return c
}

func (c *checker) violate(format string, args ...any) {
	c.violation.CompareAndSwap(nil, new(fmt.Errorf(time.Now().Format("04:05.000 ")+format, args...)))
}

func (c *checker) firstViolation() error {
	if err := c.violation.Load(); err != nil {
		return *err
	}
	return nil
}

// once stores a value unless the key already has one, and returns the key's first value.
func once[K comparable, V any](m map[K]V, key K, value V) V {
	if _, ok := m[key]; !ok {
		m[key] = value
	}
	return m[key]
}

func (c *checker) voted(node, epoch, candidate int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if candidate >= 0 && once(c.votes, [2]int32{node, epoch}, candidate) != candidate {
		c.violate("node %d voted twice in epoch %d", node, epoch)
	}
}

func (c *checker) forgetVotes(node int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.votes, func(key [2]int32, _ int32) bool { return key[0] == node })
}

func (c *checker) acknowledge(p int32, offset int64, e entry, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observeLocked(p, offset, e)
	c.ledgers[p].newest[e.producer], c.ledgers[p].served = offset, sent
	c.acks++
}

func (c *checker) acknowledged() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acks
}

// read records the batches that a consumer has received, and returns their number. Each batch has one record.
func (c *checker) read(p int32, set []byte) (count int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for b, err := range record.Batches(set) {
		if err != nil || b.Verify() != nil {
			c.violate("partition %d served a corrupt batch", p)
			break
		}
		c.observeLocked(p, b.BaseOffset(), entry{b.ProducerID(), b.BaseSequence()})
		count++
	}
	return count
}

// observe records an acknowledged record whose producer does not limit the deletion of records.
func (c *checker) observe(p int32, offset int64, e entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observeLocked(p, offset, e)
}

func (c *checker) observeLocked(p int32, offset int64, e entry) {
	l := &c.ledgers[p]
	l.observedEnd = max(l.observedEnd, offset+1)
	if first := once(l.observed, offset, e); first != e {
		c.violate("offset %d of partition %d was %v, but is now %v", offset, p, first, e)
	}
}

func (c *checker) known(p int32) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ledgers[p].observedEnd
}

// release permits the deletion of a part of the records, and returns the offset below which they may be deleted. The
// last record of each producer is kept, so that a new replica knows the producer.
func (c *checker) release(p int32, part float64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &c.ledgers[p]
	l.released += int64(part * float64(slices.Min(l.newest[:])-l.released))
	return l.released
}

// releaseAll permits the deletion of all records.
func (c *checker) releaseAll(p int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ledgers[p].released = c.ledgers[p].committed
}

// lowestKept returns the offset from which a partition of the main topic or of txnTopic must have all records.
func (c *checker) lowestKept(p topic.Partition) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Topic != topicName {
		return 0
	}
	return c.ledgers[p.Partition].released
}

// recordResponse records what the response to an admin request promises.
func (c *checker) recordResponse(resp kmsg.Response) {
	r, ok := resp.(*kmsg.DeleteRecordsResponse)
	if !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := r.Topics[0].Partitions[0]; p.ErrorCode == 0 {
		c.ledgers[p.Partition].deleted = max(c.ledgers[p.Partition].deleted, p.LowWatermark)
	}
}

func (c *checker) servedSince(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p := range c.ledgers {
		if l := &c.ledgers[p]; l.served.Before(t) {
			return fmt.Errorf("partition %d accepts no records: leader %d in epoch %d, ISR %v", p, l.state.Leader, l.state.LeaderEpoch, l.state.ISR)
		}
	}
	return nil
}

func (c *checker) recordServed(last *time.Time, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if began.After(*last) {
		*last = began
	}
}

// allServedSince is like servedSince, but also requires an offset commit, a completed transaction and a confirmed
// acknowledgement of a share consumer.
func (c *checker) allServedSince(t time.Time) error {
	if err := c.servedSince(t); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.commitServed.Before(t):
		return errors.New("no offset commit has succeeded")
	case c.transactionServed.Before(t):
		return errors.New("no transaction has completed")
	case !c.shares.servedSince(t):
		return errors.New("no acknowledgement of a share consumer has been confirmed")
	}
	return nil
}

// A liveReplica is the replica of a partition on a running node.
type liveReplica struct {
	node  int32
	state *replica.PartitionState
	log   *commitlog.Log

	partition *replica.Partition
}

func (r liveReplica) String() string {
	o := r.log.Offsets()
	return fmt.Sprintf("node %d has [%d,%d) with local start %d, high watermark %d and leader %d", r.node, o.LogStart, o.End, o.LocalStart(), o.HighWatermark, r.state.Leader)
}

// replicasOf returns the replicas of a partition of the main topic.
func replicasOf(nodes []*node, p int32) []liveReplica {
	return replicasOfTopic(nodes, topic.Partition{Topic: topicName, Partition: p}, uuid.UUID{})
}

// replicasOfTopic returns the replicas of a partition whose topic has an ID, or any ID if that is zero.
func replicasOfTopic(nodes []*node, p topic.Partition, id uuid.UUID) (list []liveReplica) {
	list = make([]liveReplica, 0, len(nodes))
	for _, n := range nodes {
		if n.broker() == nil {
			continue
		}
		hosted, err := n.broker().API().Replicas.Partition(p)
		if err != nil || id != (uuid.UUID{}) && hosted.TopicID() != id {
			continue
		}
		if log, err := hosted.Log(); err == nil {
			list = append(list, liveReplica{n.id, hosted.State(), log, hosted})
		}
	}
	return list
}

func lowestStart(all []liveReplica) int64 {
	lowest := int64(math.MaxInt64)
	for _, r := range all {
		lowest = min(lowest, r.log.Offsets().LogStart)
	}
	return lowest
}

// checkNodes checks the invariants of the quorum and of each partition. All other goroutines must be blocked.
func (c *checker) checkNodes(nodes []*node, history *slog.Logger) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range nodes {
		if b := n.broker(); b != nil {
			if l := b.Quorum().Leader(); l.ID >= 0 && once(c.controllers, l.Epoch, l.ID) != l.ID {
				c.violate("quorum epoch %d has two leaders", l.Epoch)
			}
		}
	}
	for p := range int32(partitions) {
		l, all := &c.ledgers[p], replicasOf(nodes, p)
		before := l.state
		for _, r := range all {
			l.update(r)
		}
		if s := l.state; s != before {
			history.Info("PARTITION", "partition", p, "leader", s.Leader, "epoch", s.LeaderEpoch, "isr", s.ISR, "replicas", s.Replicas(), "committed", l.committed)
		}
		for _, r := range all {
			if err := l.check(r, nodes[r.node-1]); err != nil {
				c.violate("partition %d: %v; %v", p, err, all)
			}
		}
	}
}

func (l *ledger) update(r liveReplica) {
	if l.state == nil || r.state.PartitionEpoch > l.state.PartitionEpoch {
		l.state = r.state
	}
	if hw := r.log.Offsets().HighWatermark; r.state.Leading && hw > l.committed {
		l.committed, l.committedEpoch = hw, r.log.EpochForOffset(hw-1)
	}
}

func (l *ledger) check(r liveReplica, n *node) error {
	o := r.log.Offsets()
	switch inSync := slices.Contains(l.state.ISR, r.node) && !n.process.stopping; {
	case r.state.Leading && once(l.leaders, r.state.LeaderEpoch, r.node) != r.node:
		return fmt.Errorf("epoch %d has two leaders", r.state.LeaderEpoch)
	case !inSync:
		return nil
	case o.End < max(l.committed, l.observedEnd) || o.LogStart > l.released:
		return fmt.Errorf("node %d is in the ISR, but lacks committed records in [%d,%d)", r.node, l.released, max(l.committed, l.observedEnd))
	case o.LogStart < l.deleted:
		return fmt.Errorf("node %d is in the ISR, but still has deleted records below offset %d", r.node, l.deleted)
	case l.committed > o.LogStart && r.log.EpochForOffset(l.committed-1) != l.committedEpoch:
		return fmt.Errorf("node %d is in the ISR, but its record at offset %d differs from the committed one", r.node, l.committed-1)
	case r.node != l.state.Leader || !r.state.Leading || n.isExiting():
		return nil
	case n.faults.hang.Load() != nil: // the high watermark waits for the leader's own disk, not for a follower
		l.stalled = stall{}
	case r.state != l.stalled.state || o.HighWatermark != l.stalled.highWatermark || o.HighWatermark == o.End || r.state.Pending != nil || len(r.state.ISR) < 2:
		l.stalled = stall{r.state, o.HighWatermark, time.Now()}
	case time.Since(l.stalled.since) > 2*l.lagMax:
		_, _, err := r.partition.LeaderLog()
		return fmt.Errorf("node %d keeps the ISR %v, although a follower has lagged for %v (followers %+v, error of the leader: %v)",
			r.node, r.state.ISR, 2*l.lagMax, r.partition.Followers(), err)
	}
	return nil
}

// checkFinal checks a cluster that has settled. All replicas must have the same bytes, and must contain every
// acknowledged or consumed record exactly once. If the topic is tiered, it compares only what the replicas have on their
// disks, and auditTier must have read the rest.
func (c *checker) checkFinal(nodes []*node, tiered bool) {
	for p := range int32(partitions) {
		var first []byte
		for i, r := range replicasOf(nodes, p) {
			start := r.log.Offsets().LogStart
			if tiered {
				start = r.log.Offsets().LocalStart()
			}
			set, err := c.readAll(p, r.log, start)
			if i == 0 {
				first = set
			}
			if err != nil || !bytes.HasSuffix(set, first) && !bytes.HasSuffix(first, set) {
				c.violate("partition %d: the log of node %d differs from the other replicas (%v)", p, r.node, err)
			}
		}
		c.checkSequences(p)
	}
}

func (c *checker) readAll(p int32, log *commitlog.Log, start int64) (all []byte, _ error) {
	for o, at := log.Offsets(), start; at < o.End; {
		r, err := log.Read(at, math.MaxInt32, commitlog.ReadLogEnd, segment.WholeFirst)
		if err != nil {
			return nil, err
		}
		set := make([]byte, r.Slice.Size())
		_, err = r.Slice.ReadAt(set, 0)
		r.Slice.Release()
		count := c.read(p, set)
		if err != nil || count == 0 || record.Batch(set).BaseOffset() != at {
			return nil, errors.Join(err, fmt.Errorf("gap near offset %d", at))
		}
		all, at = append(all, set...), at+count
	}
	return all, nil
}

func (c *checker) checkSequences(p int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var next [producers + maxProbeRounds]int32
	for offset := range c.ledgers[p].observedEnd {
		e, ok := c.ledgers[p].observed[offset]
		if !ok || e.sequence != next[e.producer] {
			c.violate("offset %d of partition %d has %v (present: %t), but the next sequence numbers by producer are %v", offset, p, e, ok, next)
		}
		next[e.producer]++
	}
}
