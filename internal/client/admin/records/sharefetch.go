package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// shareRecordsMax is max.poll.records: how many records a member holds from one broker.
	shareRecordsMax = 500

	// turnWaitMax replaces fetchWaitMax while other fetchers may be waiting for the budget.
	turnWaitMax = 100 * time.Millisecond

	// shareRequestMax is request.timeout.ms. A request that times out closes the session, which releases its records.
	shareRequestMax = 30 * time.Second

	recordLimitMode = 1 // share.acquire.mode=record_limit (KIP-1206)
)

// A shareFetcher has a member's share session with one broker.
type shareFetcher struct {
	m       *shareMember
	id      int32
	name    string
	broker  *kgo.Broker
	epoch   int32            // of the next request; 0 without a session
	session []sharePartition // the partitions in the session

	// released is set when the member has released delivered records. The broker would send those again before all others,
	// until it archives them, so the fetcher must not fetch again.
	released bool
}

func newShareFetcher(m *shareMember, id int32) *shareFetcher {
	return &shareFetcher{m: m, id: id, name: fmt.Sprintf("broker %d", id), broker: m.client.Broker(int(id))}
}

// An acquisition is an acquired record, or a range of acquired offsets without a record to deliver.
type acquisition struct {
	sharePartition
	first, last int64
	record      *kgo.Record
	ack         Ack
}

func (f *shareFetcher) run(ctx context.Context) {
	defer f.close()
	for ctx.Err() == nil && !f.released {
		f.m.shared.Lock()
		partitions := f.m.shared.leaders[f.id]
		f.m.shared.Unlock()
		var err error
		if len(partitions) == 0 {
			f.close()
		} else {
			err = f.poll(ctx, partitions)
		}
		if fatal(err) {
			f.m.stop(err)
		}
		f.m.report(f.name, err)
		if err != nil || len(partitions) == 0 {
			_ = backoff.Sleep(ctx, tick)
		}
	}
}

// poll acquires, delivers and acknowledges the records of one fetch.
func (f *shareFetcher) poll(ctx context.Context, partitions []sharePartition) error {
	limit := f.m.budget.take(ctx, shareRecordsMax)
	if limit == 0 || ctx.Err() != nil {
		return nil
	}
	resp, err := f.fetch(partitions, limit)
	if err != nil {
		f.m.budget.giveBack(limit)
		return err
	}
	records, others, err := f.decode(resp, partitions)
	if len(records) == 0 {
		f.m.shared.Lock()
		f.m.shared.responded[f.id] = time.Now()
		f.m.shared.Unlock()
	}
	if int64(len(records)) > limit { // the broker lacks recordLimitMode; deliver the records that are closest to being archived
		slices.SortStableFunc(records, func(a, b acquisition) int { return DeliveryCount(b.record) - DeliveryCount(a.record) })
		records, others = records[:limit], append(others, records[limit:]...)
	}
	f.m.budget.giveBack(limit - int64(len(records)))
	if len(records) > 0 {
		f.markUncommitted(ctx, records)
		f.process(ctx, resp, records, others)
		f.released = f.m.o.Ack == Release
	} else {
		_ = f.acknowledge(others) // they are acquired again after a failure
	}
	return err
}

// markUncommitted is needed because the group, and not its member, chooses the isolation level.
func (f *shareFetcher) markUncommitted(ctx context.Context, acquired []acquisition) {
	list := make([]*kgo.Record, len(acquired))
	for i, a := range acquired {
		list[i] = a.record
	}
	MarkUncommitted(list, committedFetch(ctx, f.m.client))
}

func (f *shareFetcher) fetch(partitions []sharePartition, limit int64) (*kmsg.ShareFetchResponse, error) {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &f.m.o.Group, &f.m.id, f.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(fetchWaitMax.Milliseconds()), 1, fetchSizeMax
	req.MaxRecords, req.BatchSize, req.ShareAcquireMode = int32(limit), int32(limit), recordLimitMode
	if f.m.budget != nil {
		req.MaxWaitMillis = int32(turnWaitMax.Milliseconds())
	}
	if f.epoch == 0 {
		f.session = nil
	}
	for _, p := range without(partitions, f.session) {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != p.id {
			req.Topics = append(req.Topics, kmsg.ShareFetchRequestTopic{TopicID: p.id})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition.Partition})
	}
	for _, p := range without(f.session, partitions) {
		req.ForgottenTopicsData = append(req.ForgottenTopicsData, kmsg.ShareFetchRequestForgottenTopicsData{TopicID: p.id, Partitions: []int32{p.Partition.Partition}})
	}
	f.session = partitions
	resp, err := send[*kmsg.ShareFetchResponse](f.m.requests, shareRequestMax, f.broker, req)
	if err == nil {
		err = codeError(resp.ErrorCode, resp.ErrorMessage)
	}
	f.advance(err)
	return resp, err
}

// without returns the partitions of list that are not in others.
func without(list, others []sharePartition) []sharePartition {
	if slices.Equal(list, others) {
		return nil
	}
	excluded := make(map[sharePartition]bool, len(others))
	for _, p := range others {
		excluded[p] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(p sharePartition) bool { return excluded[p] })
}

// advance moves to the session's next epoch, or abandons the session after a request has failed as a whole.
func (f *shareFetcher) advance(err error) {
	f.epoch = f.epoch%math.MaxInt32 + 1
	if err != nil {
		f.epoch = 0
	}
}

// decode returns the acquired records of a response and the other acquired offsets, and the error of a partition.
func (f *shareFetcher) decode(resp *kmsg.ShareFetchResponse, partitions []sharePartition) (records, others []acquisition, err error) {
	for _, t := range resp.Topics {
		i := slices.IndexFunc(partitions, func(p sharePartition) bool { return p.id == t.TopicID })
		if i < 0 {
			continue
		}
		p := partitions[i]
		for _, rp := range t.Partitions {
			p.Partition.Partition = rp.Partition
			if failure := codeError(rp.ErrorCode, rp.ErrorMessage); failure != nil && !fatal(err) {
				err = fmt.Errorf("%s: %w", describe(p.Partition), failure)
			}
			batches := &kmsg.FetchResponseTopicPartition{Partition: rp.Partition, RecordBatches: rp.Records}
			decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: p.Topic, Partition: rp.Partition}, batches, kgo.DefaultDecompressor(), nil)
			missing := ackGap
			if decoded.Err != nil {
				missing = Release
				f.m.stop(fmt.Errorf("cannot decode the records of %s: %w", describe(p.Partition), decoded.Err))
			}
			for _, acquired := range rp.AcquiredRecords {
				next, counted := acquired.FirstOffset, context.WithValue(context.Background(), deliveryCountKey{}, int(acquired.DeliveryCount))
				from, _ := slices.BinarySearchFunc(decoded.Records, next, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
				for _, r := range decoded.Records[from:] {
					if r.Offset > acquired.LastOffset {
						break
					}
					if r.Offset > next {
						others = append(others, acquisition{p, next, r.Offset - 1, nil, missing})
					}
					r.Context, next = counted, r.Offset+1
					records = append(records, acquisition{p, r.Offset, r.Offset, r, Release})
				}
				if next <= acquired.LastOffset {
					others = append(others, acquisition{p, next, acquired.LastOffset, nil, missing})
				}
			}
		}
	}
	return records, others, err
}

// process delivers records and acknowledges them together with the others. While the output blocks, it acknowledges what has
// been delivered and renews the locks of the rest.
func (f *shareFetcher) process(ctx context.Context, resp *kmsg.ShareFetchResponse, records, others []acquisition) {
	m := f.m
	m.shared.Lock()
	m.shared.busy++
	m.shared.Unlock()
	var delivered atomic.Int64
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		m.deliverAll(ctx, records, &delivered)
	}()
	renewal := time.NewTicker(max(time.Duration(resp.AcquisitionLockTimeoutMillis)*time.Millisecond/3, tick))
	defer renewal.Stop()
	var n int64 // the records before it are acknowledged
	var err error
	for blocked := true; blocked; {
		select {
		case <-renewal.C:
		case <-finished:
			blocked = false
		case <-ctx.Done():
			blocked = false
			select {
			case <-finished:
			case <-time.After(tick):
			}
		}
		acked := n
		n = delivered.Load()
		acks := append(withAck(records[acked:n], m.o.Ack), others...)
		others = nil
		if !blocked {
			acks = append(acks, records[n:]...)
		}
		if failure := f.acknowledge(acks); failure != nil && n > acked {
			err = failure
		}
		if blocked && resp.Version >= 2 {
			_ = f.acknowledge(withAck(records[n:], ackRenew)) // if the locks expire, the next acknowledgement fails
		}
	}
	m.processed(ctx, n, err)
}

func withAck(list []acquisition, ack Ack) []acquisition {
	list = slices.Clone(list)
	for i := range list {
		list[i].ack = ack
	}
	return list
}

// deliverAll delivers records until ctx ends, and counts them. An error stops the member.
func (m *shareMember) deliverAll(ctx context.Context, records []acquisition, delivered *atomic.Int64) {
	select {
	case m.output <- struct{}{}:
		defer func() { <-m.output }()
	case <-ctx.Done():
	}
	for _, a := range records {
		if ctx.Err() != nil {
			return
		}
		if err := m.deliver(a.record); err != nil {
			m.stop(err)
			return
		}
		delivered.Add(1)
	}
}

// processed counts the records that a fetcher has delivered. err is the error of their acknowledgement, which is only a notice
// if the member continues.
func (m *shareMember) processed(ctx context.Context, n int64, err error) {
	m.shared.Lock()
	defer m.shared.Unlock()
	m.shared.busy, m.shared.delivered, m.shared.idleSince = m.shared.busy-1, m.shared.delivered+n, time.Now()
	m.shared.unreadable = nil
	if m.o.Count > 0 && m.shared.delivered >= m.o.Count {
		m.stop(errDone)
	}
	if errors.Is(err, context.Canceled) {
		err = errExpired
	}
	if err == nil {
		return
	}
	err = fmt.Errorf("share group %s did not acknowledge the last records, and may deliver them again: %w", m.o.Group, err)
	if ctx.Err() != nil {
		m.shared.lost = err
	} else {
		m.say("%v", err)
	}
}

// acknowledge sends acknowledgements, and reorders list.
func (f *shareFetcher) acknowledge(list []acquisition) error {
	if len(list) == 0 {
		return nil
	}
	if f.epoch == 0 {
		return kerr.ShareSessionNotFound
	}
	req := &kmsg.ShareAcknowledgeRequest{GroupID: &f.m.o.Group, MemberID: &f.m.id, ShareSessionEpoch: f.epoch, IsRenewAck: list[0].ack == ackRenew, Topics: ackTopics(list)}
	resp, err := send[*kmsg.ShareAcknowledgeResponse](f.m.requests, shareRequestMax, f.broker, req)
	if err == nil {
		err = codeError(resp.ErrorCode, resp.ErrorMessage)
	}
	f.advance(err)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, codeError(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

// ackTopics sorts acknowledgements, and joins neighbors of the same type.
func ackTopics(list []acquisition) (topics []kmsg.ShareAcknowledgeRequestTopic) {
	slices.SortFunc(list, func(a, b acquisition) int { return cmp.Or(a.Compare(b.Partition), cmp.Compare(a.first, b.first)) })
	for i, a := range list {
		if i == 0 || list[i-1].id != a.id {
			topics = append(topics, kmsg.ShareAcknowledgeRequestTopic{TopicID: a.id})
		}
		t, samePartition := &topics[len(topics)-1], i > 0 && list[i-1].sharePartition == a.sharePartition
		if !samePartition {
			t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: a.Partition.Partition})
		}
		p := &t.Partitions[len(t.Partitions)-1]
		if samePartition && list[i-1].ack == a.ack && list[i-1].last+1 == a.first {
			p.AcknowledgementBatches[len(p.AcknowledgementBatches)-1].LastOffset = a.last
			continue
		}
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.first, LastOffset: a.last, AcknowledgeTypes: []int8{int8(a.ack)}})
	}
	return topics
}

// close closes the session, if there is one. The broker then releases any record that it still holds.
func (f *shareFetcher) close() {
	if f.epoch != 0 {
		req := &kmsg.ShareAcknowledgeRequest{GroupID: &f.m.o.Group, MemberID: &f.m.id, ShareSessionEpoch: -1}
		_, _ = send[*kmsg.ShareAcknowledgeResponse](f.m.requests, checkMax, f.broker, req) // closing the connection has the same effect
		f.epoch = 0
	}
}
