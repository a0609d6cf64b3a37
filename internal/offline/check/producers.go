package check

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A producerWalk replays the producer state from the batches and compares it with each snapshot that it passes. A
// snapshot may list producers whose batches were deleted, and may omit producers that were idle for
// producer.id.expiration.ms.
type producerWalk struct {
	snapshots []producerSnapshotFile // those not reached yet, by offset
	producers map[int64]*replayed
	lost      bool // a corrupt batch may have belonged to any producer
}

// A producerSnapshotFile is a .snapshot file that could be decoded.
type producerSnapshotFile struct {
	path   string
	offset int64 // the first offset that it does not cover
	list   []files.ProducerEntry
}

// A replayed is the state of a producer as reconstructed from the log.
type replayed struct {
	files.ProducerEntry
	whole  bool // the producer's last batch in this epoch is known
	marked bool // the producer's last batch is a marker
	ended  bool // a marker was seen, so the first offset of an open transaction is known

	dataTimestamp int64 // timestamp of the last data batch, which Kafka 1 stores instead
}

// loadProducers reads the producer snapshots of a partition and runs the checks that do not need the log.
func (p *partition) loadProducers() error {
	for name, kind := range p.kinds {
		if kind != files.ProducerSnapshot {
			continue
		}
		path := filepath.Join(p.dir, name)
		data, err := files.Read(p.fs, path)
		if errors.Is(err, fs.ErrNotExist) {
			p.vanished(path)
			continue
		}
		if err != nil {
			return err
		}
		list, err := files.DecodeProducers(data)
		if err != nil {
			p.damage(path, -1, -1,
				"corrupt producer snapshot: %v; the broker rebuilds the state from an older snapshot and the log", err)
			continue
		}
		_, offset := files.Classify(name)
		f := producerSnapshotFile{path, offset, list}
		p.validateSnapshot(f)
		p.producers.snapshots = append(p.producers.snapshots, f)
	}
	slices.SortFunc(p.producers.snapshots, func(a, b producerSnapshotFile) int {
		return cmp.Compare(a.offset, b.offset)
	})
	return nil
}

func (p *partition) validateSnapshot(f producerSnapshotFile) {
	seen := map[int64]bool{}
	for i, e := range f.list {
		position := files.ProducerPosition(i)
		switch {
		case seen[e.ID]:
			p.damage(f.path, position, -1, "corrupt producer snapshot: producer %d is listed twice", e.ID)
		case e.LastOffset >= f.offset || e.TxnFirstOffset >= f.offset:
			p.damage(f.path, position, e.LastOffset,
				"producer %d has last offset %d and transaction start offset %d, but the snapshot ends at %d",
				e.ID, e.LastOffset, e.TxnFirstOffset, f.offset)
		}
		seen[e.ID] = true
	}
}

// batch replays the next valid batch.
func (w *producerWalk) batch(s *segmentCheck, b record.Batch, in batchInfo) {
	if len(w.snapshots) == 0 {
		return // nothing is left to compare the state with
	}
	w.pass(s.partition, in.first)
	hasProducer := b.Magic() >= 2 && b.ProducerID() >= 0
	if !hasProducer || in.last < s.logStart {
		return
	}
	if b.IsControl() && !in.endsTransaction() {
		return
	}
	if w.producers == nil {
		w.producers = map[int64]*replayed{}
	}
	r := w.producers[b.ProducerID()]
	if r == nil {
		r = &replayed{
			ID: b.ProducerID(), Epoch: b.ProducerEpoch(), TxnFirstOffset: -1,
			dataTimestamp: -1,
		}
		r.forget()
		w.producers[r.ID] = r
	} else if r.Epoch != b.ProducerEpoch() {
		r.Epoch = b.ProducerEpoch()
		r.whole = true // the walk has seen the start of this epoch
		r.forget()
	}
	r.Timestamp = b.MaxTimestamp()
	r.marked = b.IsControl()
	if r.marked {
		r.CoordinatorEpoch = in.coordinatorEpoch
		r.TxnFirstOffset = -1
		r.ended = true
		return
	}
	r.whole = true
	r.dataTimestamp = r.Timestamp
	r.LastSequence = b.LastSequence()
	r.LastOffset = in.last
	r.OffsetDelta = b.LastOffsetDelta()
	if b.IsTransactional() && r.TxnFirstOffset < 0 {
		r.TxnFirstOffset = in.first
	}
}

// forget clears the producer's last batch, as a new producer epoch does.
func (r *replayed) forget() {
	r.LastSequence = -1
	r.LastOffset = -1
	r.OffsetDelta = 0
}

// pass checks the snapshots at or below the offset that the walk has reached.
func (w *producerWalk) pass(p *partition, offset int64) {
	for len(w.snapshots) > 0 && w.snapshots[0].offset <= offset {
		f := w.snapshots[0]
		w.snapshots = w.snapshots[1:]
		if w.lost || len(p.logs) == 0 || f.offset <= p.firstServed() {
			continue // the batches that it describes are corrupt or deleted
		}
		w.compare(p, f)
	}
}

func (w *producerWalk) compare(p *partition, f producerSnapshotFile) {
	complete := !p.compacted && len(p.offsets.gaps) == 0
	open := map[int64]bool{}
	for id, r := range w.producers {
		open[id] = complete && r.TxnFirstOffset >= 0
	}
	for i, e := range f.list {
		delete(open, e.ID)
		r := w.producers[e.ID]
		agrees := true
		switch {
		case r == nil: // all its batches must have been removed
			agrees = max(e.LastOffset, e.TxnFirstOffset) < p.wholeFrom()
		case complete:
			agrees = r.agrees(e, p.firstServed())
		case r.Epoch == e.Epoch && r.whole && e.LastOffset >= 0: // compaction may have removed a later batch
			agrees = e.LastOffset > r.LastOffset || e.LastOffset == r.LastOffset && e.LastSequence == r.LastSequence
		}
		if agrees {
			continue
		}
		position := files.ProducerPosition(i)
		if r == nil {
			p.damage(f.path, position, e.LastOffset,
				"producer %d has last offset %d and transaction start offset %d, but the log has no batch from it",
				e.ID, e.LastOffset, e.TxnFirstOffset)
		} else {
			p.damage(f.path, position, e.LastOffset,
				"producer snapshot does not match the log: it has %s; the log says %s",
				e.AppendText(nil), r.AppendText(nil))
		}
	}
	for id, open := range open {
		if open { // a producer with an open transaction does not expire
			p.damage(f.path, -1, w.producers[id].TxnFirstOffset,
				"producer %d is not in the snapshot, although it has a transaction open since offset %d",
				id, w.producers[id].TxnFirstOffset)
		}
	}
}

// agrees reports whether snapshot entry e is consistent with the state that was replayed from offset start.
func (r *replayed) agrees(e files.ProducerEntry, start int64) bool {
	expired := r.marked && e.LastOffset < 0 // before its last marker
	sameTimestamp := e.Timestamp == r.Timestamp || e.Timestamp == r.dataTimestamp
	sameLastBatch := e.LastOffset == r.LastOffset && e.LastSequence == r.LastSequence && e.OffsetDelta == r.OffsetDelta
	switch {
	case e.Epoch != r.Epoch:
		return false
	case r.whole && !sameTimestamp:
		return false
	case !r.whole && e.LastOffset >= start: // the replay would have seen that batch
		return false
	case r.whole && !expired && !sameLastBatch:
		return false
	case r.marked && e.CoordinatorEpoch != r.CoordinatorEpoch:
		return false
	case e.TxnFirstOffset == r.TxnFirstOffset:
		return true
	}
	// The open transaction may have begun before the replay, unless a marker has come since.
	mayHaveBegunEarlier := !r.ended && r.TxnFirstOffset >= 0
	beginsEarlier := 0 <= e.TxnFirstOffset && e.TxnFirstOffset < start
	return mayHaveBegunEarlier && beginsEarlier
}

// finish checks the snapshots at the log end offset, and reports those past it.
func (w *producerWalk) finish(p *partition) {
	w.pass(p, p.end())
	for _, f := range w.snapshots {
		if !p.torn { // otherwise the invalid bytes explain it, and are reported
			p.damage(f.path, -1, f.offset,
				"producer snapshot is past the end of the log: the log ends at %d, so later records may be lost",
				p.end())
		}
	}
}
