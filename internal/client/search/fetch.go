package search

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// fetchWait is how long a broker may wait if it has no data for offsets that exist, as during a read from tiered storage.
const fetchWait = 200 * time.Millisecond

var (
	errRemote      = errors.New("the records are still being read from tiered storage")
	errInterrupted = errors.New("a request failed")
)

func (r *reader) fetchRequest(maxBytes int, wait time.Duration) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 1, int32(maxBytes), int32(wait.Milliseconds())
	request.IsolationLevel, request.Topics = r.isolation(), []kmsg.FetchRequestTopic{{Topic: r.q.Topic, TopicID: r.topicID}}
	return request
}

func addPartition(request *kmsg.FetchRequest, p *partition, offset int64, maxBytes int) {
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.FetchOffset, q.PartitionMaxBytes = p.id, offset, int32(maxBytes)
	request.Topics[0].Partitions = append(request.Topics[0].Partitions, q)
}

// fetch reads from the windows of a group with one leader. The broker returns at least one batch of the first partition
// that has any. fetch calls read after it has added data to a partition's window, and stops if that returns false.
func (r *reader) fetch(ctx context.Context, group []*partition, wait time.Duration, read func(*partition) bool) error {
	request := r.fetchRequest(fetchSizeMax, wait)
	for _, p := range group {
		addPartition(request, p, r.openWindow(p).at, r.fetchSize(p))
		if p.window.emptyEnd > p.window.at {
			request.MinBytes = 0 // see skipEmpty
		}
	}
	response, ok := r.request(ctx, group[0], request).(*kmsg.FetchResponse)
	if !ok {
		return nil
	}
	fetched, size := make(map[int32]*kmsg.FetchResponseTopicPartition, len(group)), 0
	for _, t := range response.Topics {
		for i, p := range t.Partitions {
			fetched[p.Partition], size = &t.Partitions[i], size+len(p.RecordBatches)
		}
	}
	r.bytes += int64(size)
	for _, p := range group {
		var err error
		switch f := fetched[p.id]; {
		case ctx.Err() != nil:
			return nil
		case p.window == nil: // read has moved the partition back
			continue
		case response.ErrorCode != 0:
			err = r.failed(p, kerr.ErrorForCode(response.ErrorCode))
		case f == nil:
			r.retry(p, errNoResponse)
		default:
			err = r.accept(ctx, p, f, size == 0)
		}
		if err != nil || p.window != nil && !read(p) {
			return err
		}
	}
	return nil
}

// accept adds a partition of a fetch response to its window. empty says that the whole response has no data.
func (r *reader) accept(ctx context.Context, p *partition, f *kmsg.FetchResponseTopicPartition, empty bool) error {
	switch err := kerr.ErrorForCode(f.ErrorCode); err {
	case nil:
	case kerr.OffsetOutOfRange:
		return r.skipDeleted(ctx, p)
	case kerr.CorruptMessage:
		if p.window.single {
			r.skipCorrupt(ctx, p, "")
		}
		p.window.single = true // the error may be about a later batch
		return nil
	default:
		return r.failed(p, err)
	}
	p.log = span{max(p.log.start, f.LogStartOffset), f.HighWatermark}
	if r.q.ReadCommitted && f.LastStableOffset >= 0 {
		p.log.end = f.LastStableOffset
		p.hidden = f.HighWatermark - f.LastStableOffset
	}
	switch _, err := record.First(f.RecordBatches); {
	case !errors.Is(err, record.ErrShort):
		r.scan(ctx, p, f)
	case p.window.at >= p.log.end && r.follow:
		p.attempts, p.window.emptyEnd = 0, 0
	case p.window.at >= p.log.end: // a new leader has not caught up yet, or the log was truncated
		r.retry(p, fmt.Errorf("the log now ends at offset %d", p.log.end))
	case empty:
		return r.skipEmpty(ctx, p)
	default: // the next batch did not fit
		p.batchSize = min(max(p.batchSize*4, fetchSizeMin), fetchSizeMax)
	}
	return nil
}

// skipDeleted handles OFFSET_OUT_OF_RANGE. Kafka's response does not say which end of the log was exceeded.
func (r *reader) skipDeleted(ctx context.Context, p *partition) error {
	starts, err := r.listOffsets(ctx, []*partition{p}, admin.EarliestTimestamp, 0)
	start, ok := starts[p]
	switch {
	case !ok:
	case start > p.window.at:
		p.log.start, p.attempts = start, 0
		p.window.skip(p, start, GapDeleted, "")
	case r.follow && p.unavailable(): // the log was truncated, and new records reuse the offsets
		var ends map[*partition]int64
		if ends, err = r.listOffsets(ctx, []*partition{p}, admin.LatestTimestamp, r.isolation()); len(ends) > 0 {
			p.unread.start, p.window, p.attempts = min(p.unread.start, ends[p]), nil, 0
		}
	default:
		r.retry(p, fmt.Errorf("the log now ends before offset %d", p.window.at))
	}
	return err
}

// skipEmpty handles a response without data for offsets below the end of the log. Either compaction has removed all
// batches from there on, or the broker is still reading them from tiered storage. The offsets are skipped only after a
// second empty response, because a segment may have been downloaded or replaced since the first. The second fetch
// has no minimum size, so that a broker which is still scanning the segment returns an error instead of no data.
func (r *reader) skipEmpty(ctx context.Context, p *partition) error {
	starts, err := r.listOffsets(ctx, []*partition{p}, admin.EarliestLocalTimestamp, 0)
	w := p.window
	switch start, ok := starts[p]; {
	case !ok:
	case w.at < start:
		r.retry(p, errRemote)
	case w.emptyEnd > w.at:
		w.at, w.emptyEnd, p.attempts = min(w.end, w.emptyEnd, p.log.end), 0, 0
	default:
		w.emptyEnd = p.log.end
	}
	return err
}

// markUncommitted marks the records that read_committed consumers do not receive.
func (r *reader) markUncommitted(ctx context.Context, list []*kgo.Record) {
	if r.q.ReadCommitted {
		return
	}
	records.MarkUncommitted(list, func(id topic.Partition, offset int64, maxBytes int32) *kmsg.FetchResponseTopicPartition {
		p, request := r.partition(id.Partition), r.fetchRequest(int(maxBytes), fetchWait)
		request.IsolationLevel, request.MinBytes = 1, 0 // the broker must not wait for the last stable offset to advance
		addPartition(request, p, offset, int(maxBytes))
		response, _ := r.send(ctx, p.leader, request)
		fetched, ok := response.(*kmsg.FetchResponse)
		if !ok || len(fetched.Topics) != 1 || len(fetched.Topics[0].Partitions) != 1 {
			return nil
		}
		return &fetched.Topics[0].Partitions[0]
	})
}

// probeTimeMax limits the search for intact records within a long corrupt range.
const probeTimeMax = time.Second

// skipCorrupt skips the corrupt range at the window's position. It has to probe for the end of the range, because a
// response says only that one offset cannot be read.
func (r *reader) skipCorrupt(ctx context.Context, p *partition, detail string) {
	w := p.window
	end := w.end
	if r.follow {
		ends, _ := r.listOffsets(ctx, []*partition{p}, admin.LatestTimestamp, r.isolation()) // the next fetch reports a denial
		end = ends[p]
	}
	probe := func(at int64) (int64, bool, error) {
		request := r.fetchRequest(1, fetchWait)
		request.MinBytes = 0            // see skipEmpty
		addPartition(request, p, at, 1) // the broker then returns exactly one batch
		response, ok := r.request(ctx, p, request).(*kmsg.FetchResponse)
		if !ok {
			return 0, false, errInterrupted
		}
		if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return 0, false, errNoResponse
		}
		f := &response.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(f.ErrorCode); err != nil && err != kerr.CorruptMessage {
			return 0, false, err
		}
		r.bytes += int64(len(f.RecordBatches))
		batch, err := record.First(f.RecordBatches)
		return 0, f.ErrorCode == 0 && (errors.Is(err, record.ErrShort) || err == nil && batch.Verify() == nil), nil
	}
	next, err := records.FindReadable(w.at, end, probe)
	unprobed := next
	if err == nil {
		unprobed, next, err = records.ProbeSkipped(w.at, next, probeTimeMax, probe)
	}
	if err == nil {
		p.attempts = 0
		w.skip(p, unprobed, GapCorrupt, detail)
		w.skip(p, next, GapCorrupt, "only sampled; may include intact records")
	} else if err != errInterrupted {
		r.retry(p, err)
	}
}
