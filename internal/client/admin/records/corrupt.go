package records

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ErrCorrupt means that Consume skipped offsets that the broker could not read.
var ErrCorrupt = errors.New("some records are corrupt and were skipped")

// A CorruptRange is a range of offsets for which the broker returns CORRUPT_MESSAGE.
type CorruptRange struct {
	Topic       string
	Partition   int32
	First, Last int64
}

// skipCorrupt finds the corrupt range at the consumer's position, reports it, and resumes after it. It has to probe for
// the range, because a fetch response only says that one offset cannot be read.
func (c *consumer) skipCorrupt(ctx context.Context, p topic.Partition) error {
	toEnd := c.o
	toEnd.To = new(admin.End())
	found, err := toEnd.offsets(ctx, c.admin(), []topic.Partition{p})
	if err != nil {
		return err
	}
	s := toEnd.spans(found)[p]
	at, end := s.start, s.end
	if next, ok := c.next[p]; ok {
		at = next
	} else if o, ok := c.client.CommittedOffsets()[p.Topic][p.Partition]; ok && o.Offset >= 0 {
		at = o.Offset
	}
	if c.o.To != nil {
		end = c.ends[p]
	}
	prober, err := newProber(ctx, c.client, p, c.o.ReadCommitted)
	if err != nil {
		return err
	}
	first, next, err := findCorrupt(at, end, prober.probe)
	if err != nil || first >= next {
		return err
	}
	if !prober.isEmpty(span{start: at, end: first}) { // the records at the position have been repaired meanwhile
		c.seek(p, at)
		return nil
	}
	unprobed, next, err := ProbeSkipped(first, next, probeTimeMax, prober.probe)
	switch {
	case err != nil:
		return err
	case c.o.Group != "": // a repair can bring the records back
		return c.stayBefore(p, first, unprobed, next)
	case unprobed < next:
		c.say("%s: offsets %d-%d were only sampled, and may include intact records", describe(p), unprobed, next-1)
	}
	c.seek(p, next)
	c.advance(p, next)
	c.o.OnCorrupt(CorruptRange{p.Topic, p.Partition, first, next - 1})
	return nil
}

// stayBefore returns the error with which a group stops before the corrupt offsets [first, unprobed). The offsets
// [unprobed, next) were only sampled, so the command in the error does not skip them.
func (c *consumer) stayBefore(p topic.Partition, first, unprobed, next int64) error {
	err := fmt.Errorf("offsets %d-%d are corrupt, so group %s stays before them; repair the data, or skip them with: %s",
		first, unprobed-1, c.o.Group, c.skipCommand(p, unprobed))
	if unprobed == next {
		return err
	}
	return fmt.Errorf("%w (offsets %d-%d were only sampled, and may include intact records; --to %d skips them too)",
		err, unprobed, next-1, next)
}

func (c *consumer) seek(p topic.Partition, offset int64) {
	c.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{p.Topic: {p.Partition: {Epoch: -1, Offset: offset}}})
}

// Limits of ProbeSkipped.
const (
	probeTimeMax = 15 * time.Second
	probesMax    = 1 << 18
)

// ProbeSkipped probes the offsets in [bad, good) that FindReadable has stepped over, for a limited time. next is the first
// readable offset that it has found, or good. The offsets [unprobed, next) may still include readable ones.
func ProbeSkipped(bad, good int64, limit time.Duration, fetch Probe) (unprobed, next int64, _ error) {
	deadline := time.Now().Add(limit)
	at := bad + min(singleSteps+1, good-bad)
	for ; at < good && at-bad < probesMax && time.Now().Before(deadline); at++ {
		_, readable, err := fetch(at)
		if readable || err != nil {
			return at, at, err
		}
	}
	return at, good, nil
}

// singleSteps is the number of offsets that are probed one by one after the first corrupt offset. Beyond that the search
// takes growing steps, so it may skip readable records between two corrupt ranges. ProbeSkipped finds those.
const singleSteps = 1000

// A Probe fetches the batch at an offset. If the batch is readable, next is the offset after it.
type Probe func(at int64) (next int64, readable bool, err error)

// findCorrupt returns the first unreadable offset in [at, end), and the next readable offset after it. Each result is end
// if there is no such offset.
func findCorrupt(at, end int64, fetch Probe) (first, next int64, err error) {
	for first = at; first < end; {
		after, readable, err := fetch(first)
		if err != nil {
			return 0, 0, err
		}
		if !readable {
			next, err = FindReadable(first, end, fetch)
			return first, next, err
		}
		if after <= first { // no batch between first and end
			break
		}
		first = after
	}
	return end, end, nil
}

// FindReadable returns a readable offset after bad whose predecessor is unreadable, or end. It probes singleSteps
// consecutive offsets, then doubles the step, and finally bisects the last step.
func FindReadable(bad, end int64, fetch Probe) (int64, error) {
	step := int64(1)
	for n := 1; end-bad > step; n++ {
		_, readable, err := fetch(bad + step)
		if err != nil {
			return 0, err
		}
		if readable {
			return bisect(bad, bad+step, fetch)
		}
		bad += step
		if n >= singleSteps {
			step *= 2
		}
	}
	return bisect(bad, end, fetch)
}

// bisect returns a readable offset in (bad, good] whose predecessor is unreadable.
func bisect(bad, good int64, fetch Probe) (int64, error) {
	for good-bad > 1 {
		middle := bad + (good-bad)/2
		_, readable, err := fetch(middle)
		if err != nil {
			return 0, err
		}
		if readable {
			good = middle
		} else {
			bad = middle
		}
	}
	return good, nil
}

// A prober fetches single batches from the leader of a partition.
type prober struct {
	ctx       context.Context
	leader    *kgo.Broker
	topic     kadm.TopicDetail
	partition int32
	isolation kgo.IsolationLevel
}

func newProber(ctx context.Context, client *kgo.Client, partition topic.Partition, readCommitted bool) (*prober, error) {
	m, err := kadm.NewClient(client).Metadata(ctx, partition.Topic)
	if err == nil {
		err = m.Topics.Error()
	}
	if err != nil {
		return nil, err
	}
	p := &prober{ctx: ctx, topic: m.Topics[partition.Topic], partition: partition.Partition, isolation: kgo.ReadUncommitted()}
	p.leader = client.Broker(int(p.topic.Partitions[p.partition].Leader))
	if readCommitted {
		p.isolation = kgo.ReadCommitted()
	}
	return p, nil
}

// fetch returns the batch at an offset.
func (p *prober) fetch(at int64) (*kmsg.FetchResponseTopicPartition, error) {
	return p.fetchUpTo(at, 1)
}

// fetchUpTo returns the batches from an offset that fit into maxBytes. The broker returns at least one.
func (p *prober) fetchUpTo(at int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, error) {
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.Partition, fp.FetchOffset, fp.PartitionMaxBytes = p.partition, at, maxBytes
	ft := kmsg.NewFetchRequestTopic()
	ft.Topic, ft.TopicID, ft.Partitions = p.topic.Topic, p.topic.ID, []kmsg.FetchRequestTopicPartition{fp}
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.Topics = maxBytes, []kmsg.FetchRequestTopic{ft}
	if p.isolation == kgo.ReadCommitted() {
		request.IsolationLevel = 1
	}
	response, err := p.leader.RetriableRequest(p.ctx, request)
	if err != nil {
		return nil, err
	}
	fetched := response.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return nil, err
	}
	if len(fetched.Topics) != 1 || len(fetched.Topics[0].Partitions) != 1 {
		return nil, errors.New("the fetch response does not match the requested partition")
	}
	result := &fetched.Topics[0].Partitions[0]
	if result.ErrorCode == kerr.ReplicaNotAvailable.Code {
		return nil, errPending
	}
	if result.ErrorCode == 0 && len(result.RecordBatches) == 0 && at < result.HighWatermark && p.isRemote(at) {
		return nil, errPending
	}
	return result, nil
}

// errPending means that a fetch returned no records because the broker is still reading them from tiered storage,
// or scanning their segment.
var errPending = errors.New("the broker is still preparing the records")

// pendingBackoff follows errPending. It is short because the broker does most of the waiting.
const pendingBackoff = 10 * time.Millisecond

// isRemote reports whether the leader has an offset only in tiered storage.
func (p *prober) isRemote(offset int64) bool {
	id := topic.Partition{Topic: p.topic.Topic, Partition: p.partition}
	listed, _ := admin.ListOffsets(p.ctx, p.leader.RetriableRequest, admin.OffsetQuery{Timestamp: admin.EarliestLocalTimestamp}, id)
	localStart, ok := listed.Offsets[id]
	return ok && listed.KnowsTiers() && offset < localStart
}

func (p *prober) probe(at int64) (int64, bool, error) {
	result, err := p.fetch(at)
	for ; err == errPending; result, err = p.fetch(at) {
		time.Sleep(pendingBackoff)
	}
	if err != nil {
		return 0, false, err
	}
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil && err != kerr.CorruptMessage {
		return 0, false, fmt.Errorf("offset %d: %w", at, err)
	}
	return offsetAfter(result.RecordBatches), result.ErrorCode == 0, nil
}

// isEmpty reports whether the leader confirms that the offsets hold no record for a consumer.
func (p *prober) isEmpty(s span) bool {
	for at := s.start; at < s.end; {
		result, err := p.fetch(at)
		switch {
		case err != nil:
			return false
		case result.ErrorCode == kerr.OffsetOutOfRange.Code && result.LogStartOffset > at: // retention has removed them
			at = result.LogStartOffset
			continue
		case result.ErrorCode != 0:
			return false
		case len(result.RecordBatches) == 0: // a broker that throttles the client returns no partition at all
			return result.HighWatermark >= s.end
		}
		o := kgo.ProcessFetchPartitionOpts{Offset: at, IsolationLevel: p.isolation, Topic: p.topic.Topic, Partition: p.partition}
		fetched, next := kgo.ProcessFetchPartition(o, result, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil || next <= at || len(fetched.Records) > 0 && fetched.Records[0].Offset < s.end {
			return false
		}
		at = next
	}
	return true
}

// offsetAfter returns the offset after the first batch of a record set, or 0 if the set is empty.
func offsetAfter(set []byte) int64 {
	const magic, lastDelta, header = 16, 23, 61
	if len(set) <= magic {
		return 0
	}
	base := int64(binary.BigEndian.Uint64(set))
	if set[magic] < 2 || len(set) < header { // a legacy message carries the offset of its last record
		return base + 1
	}
	return base + int64(binary.BigEndian.Uint32(set[lastDelta:])) + 1
}
