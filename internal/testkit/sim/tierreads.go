package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// committedReads are the responses that read_committed consumers of txnTopic have received. They are safe for concurrent
// use.
type committedReads struct {
	remote        atomic.Int64 // responses of any topic with records that the node did not have on its disk
	remoteAborted atomic.Int64 // those of them that listed an aborted transaction

	mu   sync.Mutex
	list []committedRead
}

// A committedRead has the offsets in [from,to) that a response has shown as committed records.
type committedRead struct {
	node, partition int32
	from, to        int64
	offsets         []int64
}

// rereaders is the number of clients that read old offsets. Each one stalls while it waits for a node that has a fault.
const rereaders = 3

func (s *simulation) startTierClients(ctx context.Context) {
	s.startClient(0, func(c *client) { c.feedExpiring(ctx, s) })
	for range rereaders {
		s.startClient(0, func(c *client) { c.rereadHistory(ctx, s) })
	}
}

// rereadHistory fetches old offsets of the main topic and of txnTopic from every node in turn.
func (c *client) rereadHistory(ctx context.Context, s *simulation) {
	for ; ctx.Err() == nil; c.nextNode() {
		time.Sleep(upTo(c.rng, produceInterval/2))
		p := topic.Partition{Topic: topicName, Partition: c.rng.Int32N(partitions)}
		if c.rng.IntN(2) == 0 {
			p = topic.Partition{Topic: txnTopic, Partition: c.rng.Int32N(transactors)}
		}
		c.reread(ctx, s, p)
	}
}

// reread fetches a random offset that the current node's replica must have in one of the tiers, usually in the
// remote one.
func (c *client) reread(ctx context.Context, s *simulation, p topic.Partition) {
	n := s.nodes[c.at]
	log := n.currentLog(p)
	if log == nil {
		return
	}
	before := log.Offsets()
	if before.LastStable <= before.LogStart {
		return
	}
	end := before.LastStable
	if local := before.LocalStart(); local > before.LogStart && c.rng.IntN(4) > 0 {
		end = min(end, local)
	}
	offset := before.LogStart + c.rng.Int64N(end-before.LogStart)
	req := fetchRequest(p.Topic, p.Partition, offset, pick(c.rng, []int32{1, 1000, 1 << 20}))
	req.IsolationLevel = 1
	resp, err := c.nodes[c.at].Request(ctx, req, 12)
	if err != nil {
		return
	}
	got := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	after := log.Offsets() // a corrupt follower may have truncated its log meanwhile
	if got.ErrorCode == kerr.OffsetOutOfRange.Code && n.currentLog(p) == log && offset >= s.checker.lowestKept(p) && offset < after.End {
		s.checker.violate("node %d reports offset %d of %v as out of range, although it has [%d,%d)", n.id, offset, p, after.LogStart, after.End)
	}
	if len(got.RecordBatches) == 0 {
		return
	}
	if first := record.Batch(got.RecordBatches); first.BaseOffset() > offset || first.LastOffset() < offset {
		s.checker.violate("node %d serves offset %d of %v instead of offset %d", n.id, first.BaseOffset(), p, offset)
	}
	if offset < before.LocalStart() {
		s.reads.remote.Add(1)
		if len(got.AbortedTransactions) > 0 {
			s.reads.remoteAborted.Add(1)
		}
	}
	if p.Topic == topicName {
		s.checker.read(p.Partition, wholeBatches(got.RecordBatches))
		c.lookUp(ctx, p, record.Batch(got.RecordBatches))
		return
	}
	s.reads.mu.Lock()
	defer s.reads.mu.Unlock()
	records, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}, got, nil, nil)
	s.reads.list = append(s.reads.list, committedRead{n.id, p.Partition, offset, next, offsetsOf(records.Records)})
}

// lookUp checks that a lookup of a batch's timestamp on the current node finds that batch or an earlier one.
func (c *client) lookUp(ctx context.Context, p topic.Partition, b record.Batch) {
	const anyReplica = -2
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition, wanted.Timestamp = p.Partition, b.MaxTimestamp()
	resp, err := c.nodes[c.at].Request(ctx, &kmsg.ListOffsetsRequest{ReplicaID: anyReplica, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}},
	}}, 7)
	if err != nil || b.BaseOffset() < c.checker.lowestKept(p) {
		return
	}
	// A replica that has lost its log since the fetch finds nothing.
	if got := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.ErrorCode == 0 && got.Offset >= 0 && (got.Offset > b.BaseOffset() || got.Timestamp < wanted.Timestamp) {
		c.checker.violate("node %d finds offset %d of %v for the timestamp of offset %d", c.at+1, got.Offset, p, b.BaseOffset())
	}
}

// wholeBatches removes the partial batch that a fetch response may end with.
func wholeBatches(set []byte) []byte {
	size := 0
	for b, err := range record.Batches(set) {
		if err != nil {
			break
		}
		size += len(b)
	}
	return set[:size]
}

func offsetsOf(records []*kgo.Record) (offsets []int64) {
	for _, r := range records {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

// check compares the responses for a partition with the offsets of all its committed records.
func (r *committedReads) check(partition int32, committed []int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, read := range r.list {
		from, _ := slices.BinarySearch(committed, read.from)
		to, _ := slices.BinarySearch(committed, read.to)
		if read.partition == partition && !slices.Equal(read.offsets, committed[from:to]) {
			return fmt.Errorf("node %d served %v as the committed records in [%d,%d), but they are %v", read.node, read.offsets, read.from, read.to, committed[from:to])
		}
	}
	return nil
}

// currentLog returns the log of a partition in the node's latest process, or nil. Any goroutine may call it.
func (n *node) currentLog(p topic.Partition) *commitlog.Log {
	b := n.started.Load().broker.Load()
	if b == nil {
		return nil
	}
	hosted, err := b.API().Replicas.Partition(p)
	if err != nil {
		return nil
	}
	log, _ := hosted.Log() // nil after an error
	return log
}

func fetchRequest(name string, partition int32, offset int64, maxBytes int32) *kmsg.FetchRequest {
	req, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.MaxWaitMillis, req.MinBytes = 300, 1
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, maxBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	return req
}

// readBatches returns the batches of a partition from an offset up to the high watermark.
func (c *client) readBatches(ctx context.Context, name string, partition int32, offset int64) (all []byte, _ error) {
	for {
		resp, ok := retry(ctx, c, fetchRequest(name, partition, offset, 1<<20), 12, fetchCode)
		if resp == nil {
			return nil, ctx.Err()
		} else if !ok {
			return nil, fmt.Errorf("fetching offset %d: %w", offset, kerr.ErrorForCode(fetchCode(resp)))
		}
		got := &resp.Topics[0].Partitions[0]
		for b := range record.Batches(wholeBatches(got.RecordBatches)) {
			if b.BaseOffset() != offset {
				return nil, fmt.Errorf("got offset %d instead of %d", b.BaseOffset(), offset)
			}
			all, offset = append(all, b...), b.LastOffset()+1
		}
		if offset >= got.HighWatermark {
			return all, nil
		}
	}
}

func fetchCode(r *kmsg.FetchResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
