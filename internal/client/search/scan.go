package search

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// decompressedMax limits the size of one batch's records. The rest of a larger batch is reported as a gap.
const decompressedMax = record.DefaultMaxDecompressed

// scan runs the filter on the batches of a fetch response that belong to the partition's window. It decodes the records
// in place and copies only the matches.
func (r *reader) scan(ctx context.Context, p *partition, f *kmsg.FetchResponseTopicPartition) {
	w, aborted := p.window, records.NewAbortedSet(f.AbortedTransactions)
	w.emptyEnd = 0
	var seen span // the offsets of the batches
	size, largest, from := 0, 0, w.at
	for batch, err := range record.Batches(f.RecordBatches) {
		if err == nil {
			err = batch.Verify()
		}
		if err != nil && size == 0 {
			r.skipCorrupt(ctx, p, err.Error())
			return
		}
		if err != nil {
			break // the next fetch starts at this batch
		}
		first := batch.BaseOffset()
		if batch.Magic() < 2 && batch.Codec() != record.None { // the field is the last offset of the wrapper
			first = w.at
		}
		if first >= w.end {
			w.at = w.end
			break
		}
		if size == 0 {
			seen.start = first
			if !r.q.Oldest && w.at == w.start { // the next window would fetch this batch again
				w.start = min(w.start, max(first, p.unread.start, p.log.start))
				w.at = w.start
			}
		}
		seen.end, size, largest = batch.NextOffset(), size+batch.Size(), max(largest, batch.Size())
		w.batches++
		if hidden := aborted.Contains(batch) || batch.IsControl(); !hidden && !r.scanBatch(ctx, p, batch) {
			break
		}
		if w.at = max(w.at, min(batch.NextOffset(), w.end)); w.at == w.end {
			break
		}
	}
	w.fetched += size
	if size > 0 {
		p.offsetSize, p.batchSize = float64(size)/float64(max(seen.length(), 1)), min(largest, fetchSizeMax)
	}
	if w.at > from {
		p.attempts = 0
	} else if ctx.Err() == nil {
		r.retry(p, fmt.Errorf("the broker returned only records before offset %d", from))
	}
}

// scanBatch runs the filter on the records of a batch. It returns false if it has stopped before the end of the batch,
// because the window is full or ctx has ended.
func (r *reader) scanBatch(ctx context.Context, p *partition, batch record.Batch) bool {
	w, s, forward := p.window, &r.scratch, r.q.Oldest
	*s = kgo.Record{Topic: r.q.Topic, Partition: p.id, ProducerID: batch.ProducerID(), ProducerEpoch: batch.ProducerEpoch(),
		LeaderEpoch: batch.LeaderEpoch(), Headers: s.Headers, Attrs: kgo.NewRecordAttrs(kgo.RecordAttrsOpts{
			Codec: kgo.CompressionCodecType(batch.Codec()), TimestampType: int8(batch.TimestampType()), Transactional: batch.IsTransactional()})}
	for next, err := range batch.RecordsMax(decompressedMax) {
		if err != nil {
			w.skip(p, batch.NextOffset(), GapCorrupt, err.Error())
			break
		}
		if next.Offset < w.at {
			continue
		}
		if next.Offset >= w.end {
			break
		}
		s.Key, s.Value, s.Offset, s.Timestamp, s.Headers = next.Key, next.Value, next.Offset, time.UnixMilli(next.Timestamp), s.Headers[:0]
		for _, h := range next.Headers {
			s.Headers = append(s.Headers, kgo.RecordHeader(h))
		}
		matched := r.times.Contains(next.Timestamp)
		if matched {
			matched, err = r.q.Filter.Match(ctx, s)
		}
		if ctx.Err() != nil { // the result may be due to the cancellation
			return false
		}
		rank, before := next.Timestamp, w.counts
		if !forward {
			rank = ^rank
		}
		w.at, w.rank = next.Offset+1, max(w.rank, rank)
		w.scanned++
		if err != nil {
			w.failed++
			p.recordFailure(next.Offset, err, forward)
		}
		switch n := len(w.matches); {
		case matched && err == nil:
			m := match{from: p, rank: w.rank, before: before}
			m.record, m.size = detach(s)
			if !forward {
				m.rank, m.before = rank, w.counts
			}
			if !w.add(m, forward, &r.q) {
				return false
			}
		case !forward && n > 0:
			w.matches[n-1].rank = max(w.matches[n-1].rank, rank)
		}
	}
	return true
}

// recordFailure keeps the filter's error if the record is the partition's first failure in the search's order.
func (p *partition) recordFailure(offset int64, err error, forward bool) {
	if p.failure.err == nil || forward == (offset < p.failure.offset) {
		p.failure.offset, p.failure.err = offset, err
	}
}

// detach copies a record out of its fetch response, and returns the memory that the copy takes.
func detach(r *kgo.Record) (*kgo.Record, int) {
	const recordOverhead, headerOverhead = 256, 48
	c := *r
	c.Key, c.Value, c.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), nil
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return &c, size
}
