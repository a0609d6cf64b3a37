package restore

import (
	"context"
	"iter"
	"math"
	"sync"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// appendBytes limits one append, unless it is a single batch. A segment rolls only between appends.
const appendBytes = 1 << 20

// A replicaLog is a new log and its directory.
type replicaLog struct {
	dir *logdir.Manager
	*commitlog.Log
}

// A logWriter writes the same batches to all replicas of a partition.
type logWriter struct {
	replicas []replicaLog
	epoch    int32 // of the new leader
	start    int64 // the log start offset, which may be inside the first batch
	end      int64 // -1 before the first batch

	unsynced int // bytes
	syncing  sync.WaitGroup
}

// writeArchived writes the records of a partition, and aborts the transactions that are open after them.
func (p *plan) writeArchived(ctx context.Context, id topic.Partition, replicas []replicaLog) error {
	planned, nowMs := p.topics[id.Topic].partitions[id.Partition], p.now.UnixMilli()
	w := &logWriter{replicas: replicas, epoch: planned.leaderEpoch, start: planned.start, end: -1}
	written, err := w.resume(planned)
	if err == nil && written.end < planned.end {
		p.copying <- struct{}{}
		err = w.download(p.o.Archive.Sets(ctx, planned.archived, max(written.end, 0)), written)
		<-p.copying
	}
	if err != nil {
		return err
	}
	var last []byte
	if planned.end > max(w.end, planned.start) { // the last offsets were compacted or lost
		last = record.EmptyBatch(w.batchOf(record.Record{Offset: planned.end - 1, Timestamp: nowMs}))
	}
	markers := written.transactions.AbortMarkers(planned.end, nowMs)
	for _, m := range markers {
		m.LeaderEpoch = &w.epoch
		last = append(last, record.EndTxnMarker(m)...)
	}
	planned.aborted = len(markers)
	mark, isBuiltIn := restoredMark(written.schemas)
	if isBuiltIn {
		last = append(last, w.batchOf(record.Record{Offset: planned.end + int64(len(markers)), Timestamp: nowMs, Key: mark.Key, Value: mark.Value})...)
		planned.warnings = append(planned.warnings, registryWarning)
	}
	if err := w.append(last); err != nil {
		return err
	}
	return w.finish()
}

// download appends the sets, and adds them to written.
func (w *logWriter) download(sets iter.Seq2[[]byte, error], written *prefix) error {
	defer w.syncing.Wait()
	for set, err := range sets {
		if err != nil {
			return err
		}
		for b := range record.Batches(set) {
			written.add(b)
		}
		if err := w.append(set); err != nil {
			return err
		}
		w.maybeSync(len(set))
	}
	return nil
}

// replaySchemas applies a batch of _schemas, unless the state is nil.
func replaySchemas(s *store.State, b record.Batch) {
	if s == nil || b.IsControl() {
		return
	}
	var records []store.Record
	for r, err := range b.Records() {
		if err == nil {
			r = r.Clone()
			records = append(records, store.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: r.Key, Value: r.Value})
		}
	}
	s.Apply(records, b.NextOffset())
}

// restoredMark returns the record that keeps the built-in registry from reusing the IDs that it gave out after the backup.
// It returns false if another registry has written the topic.
func restoredMark(s *store.State) (store.Record, bool) {
	if s == nil {
		return store.Record{}, false
	}
	written, _ := s.Checkpoint()
	records := s.Snapshot()
	return records[len(records)-1], written != store.Checkpoint{}
}

func (w *logWriter) batchOf(r record.Record) record.Batch {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: r.Offset, LeaderEpoch: &w.epoch})
	b.Append(r) // the first record cannot be out of order
	return b.Build()
}

// begin empties the logs, and starts them at an offset.
func (w *logWriter) begin(offset int64) error {
	w.end = offset
	for _, log := range w.replicas {
		if offset == 0 && log.Offsets().End == 0 {
			continue
		}
		if err := log.dir.TruncateFullyAndStartAt(log.Partition(), offset); err != nil {
			return err
		}
	}
	return nil
}

// append writes whole batches, in pieces that fit into a segment.
func (w *logWriter) append(set []byte) error {
	limit := min(appendBytes, w.replicas[0].Config().SegmentBytes)
	for len(set) > 0 {
		size, first, next := 0, int64(0), int64(0)
		for b, err := range record.Batches(set) {
			if size == 0 && err == nil {
				first, err = b.FirstOffset()
			}
			if err != nil {
				return err
			}
			if size > 0 && (size+b.Size() > limit || b.LastOffset()-first > math.MaxInt32) {
				break
			}
			size, next = size+b.Size(), b.NextOffset()
		}
		if w.end < 0 {
			if err := w.begin(min(first, w.start)); err != nil {
				return err
			}
		}
		for _, log := range w.replicas {
			if err := appendWhole(log.Log, set[:size]); err != nil {
				return err
			}
		}
		set, w.end = set[size:], next
	}
	return nil
}

// appendWhole also accepts a batch that is larger than segment.bytes, which may have been lowered after it was written.
func appendWhole(log *commitlog.Log, set []byte) error {
	c := log.Config()
	if len(set) > c.SegmentBytes {
		defer log.SetConfig(c)
		c.SegmentBytes = len(set)
		log.SetConfig(c)
	}
	_, err := log.AppendCopies(set, math.MaxInt32, math.MaxInt64)
	return err
}

// finish sets the high watermarks and the log start offsets.
func (w *logWriter) finish() error {
	if w.end < 0 {
		if err := w.begin(w.start); err != nil {
			return err
		}
	}
	for _, log := range w.replicas {
		log.SetHighWatermark(w.end)
		if log.Offsets().LogStart >= w.start {
			continue
		}
		if err := log.IncrementLogStart(w.start); err != nil {
			return err
		}
	}
	return nil
}
