package producer

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// batchesKept is the number of batches per producer that are remembered to detect retries. It is the most that an
// idempotent producer may have in flight.
const batchesKept = 5

// A State tracks what idempotent and transactional producers have written. It detects retried batches, sequence gaps
// and fenced producers, and knows where open transactions start (Kafka class ProducerStateManager). It is not safe for
// concurrent use: the log guards it with its append lock.
type State struct {
	producers map[int64]*entry // nil until needed, because most logs have no such producers

	// open holds the producers with an open transaction, by first offset.
	open []*entry

	// ended holds the transactions whose marker is not yet below the high watermark, by first offset. They still hold
	// back the last stable offset.
	ended []CompletedTxn

	// unresolved are the transactions whose marker may be in a corrupt range. They do not hold back the last stable
	// offset.
	unresolved []UnresolvedTxn

	// recorded are the entries of gregor-transactions, during a replay.
	recorded []checkpoint.LostTransaction

	// guards are indexed by producer ID, with one for each epoch. Snapshots do not store them.
	guards map[int64][]*VerificationGuard
	// whileOpen is the guard for batches whose transaction is already open. It has no issuer.
	whileOpen VerificationGuard

	// snapshotEnd is the offset of the snapshot from which the state was loaded. It is 0 without one, and after loadRecent.
	snapshotEnd int64

	// End is the first offset that the state does not cover.
	End int64
}

// An entry is the state of one producer ID.
type entry struct {
	id               int64
	epoch            int16
	coordinatorEpoch int32 // of the last marker, -1 for none
	lastTimestamp    int64
	txn              segment.Place // first offset of the open transaction, -1 for none

	batches [batchesKept]BatchInfo // a ring: the newest is batches[newest]
	newest  int8
	count   int8

	// newEpoch is true if the epoch began after batches or markers that the entry has seen. Without it, an entry that has
	// no batches does not show where the sequences continue: the producer may have expired, or this replica may lack them.
	newEpoch bool

	// arrivedSec is when the broker got the last batch, in Unix seconds, or 0 if unknown. It fits the struct's padding.
	arrivedSec uint32
}

// A BatchInfo describes a data batch, so that a retry of it can get the same response.
type BatchInfo struct {
	LastSequence int32
	OffsetDelta  int32 // LastOffset - first offset
	LastOffset   int64
	Timestamp    int64
}

// A CompletedTxn is a transaction that a marker ended.
type CompletedTxn struct {
	ProducerID  int64
	FirstOffset int64
	LastOffset  int64 // of the marker
	Aborted     bool

	first segment.Place
}

// An Info describes one producer, as DescribeProducers shows it.
type Info struct {
	ProducerID       int64
	ProducerEpoch    int16
	LastSequence     int32 // -1 when no batch is known
	LastTimestamp    int64 // ms
	CoordinatorEpoch int32 // -1 for none
	TxnStartOffset   int64 // of the open transaction, -1 for none
}

func NewState(end int64) *State {
	return &State{End: end}
}

func (s *State) put(p *entry) {
	if s.producers == nil {
		s.producers = make(map[int64]*entry)
	}
	s.producers[p.id] = p
}

func (b BatchInfo) firstSequence() int32 {
	if b.LastSequence < b.OffsetDelta && b.LastSequence >= 0 {
		return math.MaxInt32 - (b.OffsetDelta - b.LastSequence) + 1
	}
	return b.LastSequence - b.OffsetDelta
}

func (b BatchInfo) FirstOffset() int64 { return b.LastOffset - int64(b.OffsetDelta) }

func (p *entry) lastSequence() int32 {
	if p.count == 0 {
		return -1
	}
	return p.batches[p.newest].LastSequence
}

// batch returns the element of the ring that is age batches older than the newest.
func (p *entry) batch(age int8) *BatchInfo { return &p.batches[(p.newest-age+batchesKept)%batchesKept] }

// find returns the remembered batch with exactly these sequences.
func (p *entry) find(first, last int32) (BatchInfo, bool) {
	for i := range p.count {
		b := *p.batch(i)
		if b.LastSequence == last && b.firstSequence() == first {
			return b, true
		}
	}
	return BatchInfo{}, false
}

func (p *entry) add(b BatchInfo) {
	p.newest = (p.newest + 1) % batchesKept
	p.count = min(p.count+1, batchesKept)
	p.batches[p.newest] = b
}

// setEpoch forgets the batches of the previous epoch if the epoch changes.
func (p *entry) setEpoch(epoch int16) {
	if p.epoch != epoch {
		p.epoch, p.count, p.newEpoch = epoch, 0, true
	}
}

func (p *entry) isExpired(cutoff int64) bool {
	return p.txn.Offset < 0 && p.lastWrite() <= cutoff
}

// Duplicate returns the remembered batch of which b is a retry.
func (s *State) Duplicate(b record.Batch) (BatchInfo, bool) {
	p := s.producers[b.ProducerID()]
	if p == nil || p.epoch != b.ProducerEpoch() {
		return BatchInfo{}, false
	}
	return p.find(b.BaseSequence(), b.LastSequence())
}

// NewestBatch returns the last batch of b's producer, which must be known.
func (s *State) NewestBatch(b record.Batch) BatchInfo {
	p := s.producers[b.ProducerID()]
	return p.batches[p.newest]
}

// EndsWith reports whether the retry b can be appended again without changing the order: its first copy had is the
// producer's last batch, and no marker has ended its transaction.
func (s *State) EndsWith(b record.Batch, had BatchInfo) bool {
	return s.NewestBatch(b) == had && b.IsTransactional() == (s.producers[b.ProducerID()].txn.Offset >= 0)
}

// Check returns the error with which a leader must reject b, which has a producer ID. Followers and recovery do not
// call it, because they must accept whatever the leader accepted.
func (s *State) Check(b record.Batch, origin record.Origin, transactionVersion int16) error {
	p := s.producers[b.ProducerID()]
	if p == nil {
		return nil // any first sequence is allowed, because the producer may have expired
	}
	if b.IsControl() {
		return p.checkMarker(b, ParseMarker(b), transactionVersion)
	}
	if b.ProducerEpoch() < p.epoch {
		return fmt.Errorf("%w: producer %d has epoch %d, last seen %d", ErrInvalidProducerEpoch, p.id, b.ProducerEpoch(), p.epoch)
	}
	if origin == record.Client {
		if err := p.checkSequence(b); err != nil {
			return err
		}
	}
	if p.txn.Offset >= 0 && !b.IsTransactional() {
		return fmt.Errorf("%w: producer %d wrote a batch outside its transaction open since offset %d", ErrInvalidTxnState, p.id, p.txn.Offset)
	}
	return nil
}

// CheckFirst returns an error if b would be the first batch of the log, but is not its producer's first. It has then
// overtaken a batch that got a retriable error, whose retries would be rejected forever (KAFKA-15591).
func (s *State) CheckFirst(b record.Batch) error {
	if s.End > 0 || b.BaseSequence() <= 0 {
		return nil
	}
	return fmt.Errorf("%w: producer %d epoch %d sent sequence %d, but the partition has never had a record", ErrOutOfOrderSequence, b.ProducerID(), b.ProducerEpoch(), b.BaseSequence())
}

func (p *entry) checkSequence(b record.Batch) error {
	last, first := p.lastSequence(), b.BaseSequence()
	if b.ProducerEpoch() != p.epoch {
		last = -1
		if first == 0 || p.epoch == -1 {
			return nil
		}
	} else if p.epoch == -1 || p.count == 0 && !p.newEpoch || int64(first) == int64(last)+1 || first == 0 && last == math.MaxInt32 {
		return nil
	}
	return fmt.Errorf("%w: producer %d epoch %d sent sequence %d, last seen %d", ErrOutOfOrderSequence, p.id, b.ProducerEpoch(), first, last)
}

func (p *entry) checkMarker(b record.Batch, m Marker, transactionVersion int16) error {
	epoch := b.ProducerEpoch()
	late := transactionVersion >= 2 && epoch == p.epoch && p.txn.Offset >= 0 && epoch < math.MaxInt16 // it would end the next transaction
	if epoch < p.epoch || late {
		return fmt.Errorf("%w: marker of producer %d has epoch %d, last seen %d", ErrInvalidProducerEpoch, p.id, epoch, p.epoch)
	}
	if m.coordinatorEpoch < p.coordinatorEpoch {
		return fmt.Errorf("%w: marker of producer %d has coordinator epoch %d, last seen %d", ErrTransactionCoordinatorFenced, p.id, m.coordinatorEpoch, p.coordinatorEpoch)
	}
	return nil
}

// Apply updates the state with a batch that has a producer ID and was written at the given place. It does not validate
// the batch. If the batch is a marker that ends a transaction, Apply returns that transaction. The caller then adds it
// to the transaction index if it was aborted, and calls Complete.
func (s *State) Apply(b record.Batch, at segment.Place) (CompletedTxn, bool) {
	m := ParseMarker(b)
	if b.IsControl() && !m.Valid {
		return CompletedTxn{}, false // emptied by compaction, or another kind of control batch
	}
	p := s.producers[b.ProducerID()]
	if p == nil {
		p = &entry{id: b.ProducerID(), epoch: b.ProducerEpoch(), coordinatorEpoch: -1, txn: segment.Place{Offset: -1}}
		s.put(p)
	}
	s.EndRecorded(b.BaseOffset())
	p.setEpoch(b.ProducerEpoch())
	p.lastTimestamp = b.MaxTimestamp()
	if b.IsControl() {
		p.coordinatorEpoch = m.coordinatorEpoch
		s.invalidateGuards(b)
		return s.applyMarker(p, m.Abort, b)
	}
	s.applyDataToUnresolved(p, b)
	p.add(BatchInfo{b.LastSequence(), b.LastOffsetDelta(), b.LastOffset(), b.MaxTimestamp()})
	if b.IsTransactional() && b.Count() > 0 && p.txn.Offset < 0 { // an emptied batch opens nothing
		p.txn = at
		s.insertOpen(p)
	}
	return CompletedTxn{}, false
}

func (s *State) endTxn(p *entry, abort bool, markerOffset int64) (CompletedTxn, bool) {
	if p.txn.Offset < 0 {
		return CompletedTxn{}, false
	}
	t := CompletedTxn{p.id, p.txn.Offset, markerOffset, abort, p.txn}
	i := slices.Index(s.open, p)
	s.open = slices.Delete(s.open, i, i+1)
	p.txn = segment.Place{Offset: -1}
	return t, true
}

func (s *State) insertOpen(p *entry) {
	i, _ := slices.BinarySearchFunc(s.open, p, func(a, b *entry) int { return cmp.Compare(a.txn.Offset, b.txn.Offset) })
	s.open = slices.Insert(s.open, i, p)
}

// IndexEntry returns the transaction index entry for t. Its last stable offset considers only the transactions that are
// still open.
func (s *State) IndexEntry(t CompletedTxn) segment.AbortedTxn {
	stable := t.LastOffset + 1
	if len(s.open) > 0 {
		stable = s.open[0].txn.Offset
	}
	return segment.AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, LastOffset: t.LastOffset, LastStableOffset: stable}
}

// Complete makes t hold back the last stable offset until Release passes its marker.
func (s *State) Complete(t CompletedTxn) {
	i, _ := slices.BinarySearchFunc(s.ended, t, func(a, b CompletedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	s.ended = slices.Insert(s.ended, i, t)
}

// Release forgets the completed transactions whose marker is below offset, which is the high watermark or a new log
// start offset.
func (s *State) Release(offset int64) {
	if len(s.ended) > 0 {
		s.ended = slices.DeleteFunc(s.ended, func(t CompletedTxn) bool { return t.LastOffset < offset })
	}
}

// FirstUnstable returns the start of the first transaction that is open, or whose marker is not replicated yet.
func (s *State) FirstUnstable() (segment.Place, bool) {
	first := segment.Place{Offset: -1}
	if len(s.open) > 0 {
		first = s.open[0].txn
	}
	if len(s.ended) > 0 && (first.Offset < 0 || s.ended[0].FirstOffset < first.Offset) {
		first = s.ended[0].first
	}
	return first, first.Offset >= 0
}

// Expire forgets the producers that have no open transaction and whose last write was at or before cutoff, in Unix
// milliseconds. It returns their number. Guards expire in the same way.
func (s *State) Expire(cutoff int64) (count int) {
	for id := range s.guards {
		s.dropGuards(id, func(g *VerificationGuard) bool {
			return g.sinceMs <= cutoff
		})
	}
	for id, p := range s.producers {
		if p.isExpired(cutoff) {
			delete(s.producers, id)
			count++
		}
	}
	return count
}

// Forget removes the matching producers that have no open transaction.
func (s *State) Forget(match func(id int64) bool) {
	for id, p := range s.producers {
		if p.txn.Offset < 0 && match(id) {
			delete(s.producers, id)
		}
	}
}

// Infos lists the producers by ID.
func (s *State) Infos() []Info {
	list := make([]Info, 0, len(s.producers))
	for _, p := range s.producers {
		list = append(list, Info{p.id, p.epoch, p.lastSequence(), p.lastTimestamp, p.coordinatorEpoch, p.txn.Offset})
	}
	slices.SortFunc(list, func(a, b Info) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return list
}

// Len returns the number of known producers.
func (s *State) Len() int { return len(s.producers) }

// A Tail is a producer's epoch and the last offset of its last data batch, or -1 if none is known.
type Tail struct {
	Epoch      int16
	LastOffset int64
}

// Tails returns the Tail of each producer, by ID.
func (s *State) Tails() map[int64]Tail {
	ends := make(map[int64]Tail, len(s.producers))
	for id, p := range s.producers {
		end := Tail{Epoch: p.epoch, LastOffset: -1}
		if p.count > 0 {
			end.LastOffset = p.batches[p.newest].LastOffset
		}
		ends[id] = end
	}
	return ends
}

func (s *State) OpenTxns() []segment.OpenTxn {
	list := make([]segment.OpenTxn, len(s.open))
	for i, p := range s.open {
		list[i] = segment.OpenTxn{ProducerID: p.id, FirstOffset: p.txn.Offset}
	}
	return list
}

// IsOpen reports whether a producer has an open transaction that starts at or before first.
func (s *State) IsOpen(producerID, first int64) bool {
	p := s.producers[producerID]
	return p != nil && p.txn.Offset >= 0 && p.txn.Offset <= first
}

// Clone returns a copy without file positions, for another copy of the log.
func (s *State) Clone() *State {
	c := &State{End: s.End, snapshotEnd: s.snapshotEnd}
	for _, p := range s.producers {
		other := *p
		other.txn = segment.Place{Offset: p.txn.Offset}
		c.put(&other)
		if other.txn.Offset >= 0 {
			c.insertOpen(&other)
		}
	}
	for _, t := range s.ended {
		t.first = segment.Place{Offset: t.first.Offset}
		c.ended = append(c.ended, t)
	}
	return c
}

// lastOffset returns the last offset of the producer's last data batch, or -1.
func (p *entry) lastOffset() int64 {
	if p.count == 0 {
		return -1
	}
	return p.batches[p.newest].LastOffset
}

// Lacks reports whether the state has missed b, an earlier batch of the log with a producer ID. Batches before the oldest
// that it keeps of the producer do not count. Nor does a batch of an unknown producer that is not newer than cutoffMs,
// because that producer has expired.
func (s *State) Lacks(b record.Batch, cutoffMs int64) bool {
	p := s.producers[b.ProducerID()]
	switch {
	case p == nil:
		return b.MaxTimestamp() > cutoffMs
	case p.epoch != b.ProducerEpoch():
		return p.epoch < b.ProducerEpoch()
	case p.count == 0:
		return true
	}
	_, known := s.Duplicate(b)
	return !known && p.batch(p.count-1).LastOffset < b.LastOffset()
}
