package producer

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A State tracks what idempotent and transactional producers have written. It detects retried batches, sequence gaps
// and fenced producers, and knows where open transactions start (Kafka class ProducerStateManager). It is not safe for
// concurrent use: the log guards it with its append lock.
type State struct {
	producers  map[int64]*entry // nil until needed, because most logs have no such producers
	entryBytes int64            // the memory of the producers
	freeSlots  int              // producers that were dropped since the map was made

	counted        int64   // the bytes that the Pool knows of
	expiredAtBytes int64   // entryBytes after the last expiry
	hasCopies      bool    // rankCopies is due
	budget         *Budget // nil unless the state is being built
	evicted        *evictedSet
	number         uint64 // see Pool.identity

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
	guards     map[int64][]*VerificationGuard
	guardCount int64
	// whileOpen is the guard for batches whose transaction is already open. It has no issuer.
	whileOpen VerificationGuard

	// snapshotEnd is the offset of the snapshot from which the state was loaded. It is 0 without one, and after
	// loadRecent.
	snapshotEnd int64

	// End is the first offset that the state does not cover.
	End int64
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

// NewState returns a state without producers that covers the offsets below end.
func NewState(end int64) *State {
	return &State{End: end}
}

func (s *State) put(p *entry) {
	if s.producers == nil {
		s.producers = make(map[int64]*entry)
	}
	s.producers[p.id] = p
	s.entryBytes += p.bytes()
}

// Duplicate returns the remembered batch of which b is a retry.
func (s *State) Duplicate(b record.Batch) (BatchInfo, bool) {
	p := s.producers[b.ProducerID()]
	if p == nil || p.epoch != b.ProducerEpoch() {
		return BatchInfo{}, false
	}
	return p.find(b.BaseSequence(), b.LastSequence())
}

// NewestBatch returns the last batch of b's producer, or one without offsets if the producer is unknown.
func (s *State) NewestBatch(b record.Batch) BatchInfo {
	p := s.producers[b.ProducerID()]
	if p == nil {
		return BatchInfo{LastOffset: -1}
	}
	return p.batch(0)
}

// EndsWith reports whether the retry b can be appended again without changing the order: its first copy had is the
// producer's last batch, and no marker has ended its transaction.
func (s *State) EndsWith(b record.Batch, had BatchInfo) bool {
	return s.NewestBatch(b) == had && b.IsTransactional() == (s.producers[b.ProducerID()].inTxn())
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
		return fmt.Errorf("%w: producer %d has epoch %d, last seen %d",
			ErrInvalidProducerEpoch, p.id, b.ProducerEpoch(), p.epoch)
	}
	if origin == record.Client {
		if err := p.checkSequence(b); err != nil {
			return err
		}
	}
	if p.inTxn() && !b.IsTransactional() {
		return fmt.Errorf("%w: producer %d wrote a batch outside its transaction open since offset %d",
			ErrInvalidTxnState, p.id, p.txn().Offset)
	}
	return nil
}

// CheckFirst returns an error if b would be the first batch of the log, but is not its producer's first. It has then
// overtaken a batch that got a retriable error, whose retries would be rejected forever (KAFKA-15591).
func (s *State) CheckFirst(b record.Batch) error {
	if s.End > 0 || b.BaseSequence() <= 0 {
		return nil
	}
	return fmt.Errorf("%w: producer %d epoch %d sent sequence %d, but the partition has never had a record",
		ErrOutOfOrderSequence, b.ProducerID(), b.ProducerEpoch(), b.BaseSequence())
}

// checkSequence returns an error if the first sequence of b does not continue the producer's batches.
func (p *entry) checkSequence(b record.Batch) error {
	first := b.BaseSequence()
	last := p.lastSequence()
	var isInOrder bool
	switch {
	case p.epoch == -1:
		isInOrder = true // the entry has no epoch, so its sequences belong to none
	case b.ProducerEpoch() != p.epoch:
		last = -1
		isInOrder = first == 0
	case p.count == 0 && !p.has(newEpoch):
		isInOrder = true // only a marker is known, which does not show where the sequences continue
	case last == math.MaxInt32:
		isInOrder = first == 0
	default:
		isInOrder = first == last+1
	}
	if isInOrder {
		return nil
	}
	return fmt.Errorf("%w: producer %d epoch %d sent sequence %d, last seen %d",
		ErrOutOfOrderSequence, p.id, b.ProducerEpoch(), first, last)
}

// checkMarker returns an error if a marker belongs to an earlier transaction, or comes from an earlier coordinator.
func (p *entry) checkMarker(b record.Batch, m Marker, transactionVersion int16) error {
	epoch := b.ProducerEpoch()
	// From transaction version 2 on, a marker has a higher epoch than its transaction, unless there is no higher one.
	mustRaiseEpoch := transactionVersion >= 2 && epoch < math.MaxInt16
	wouldEndNextTxn := mustRaiseEpoch && epoch == p.epoch && p.inTxn()
	if epoch < p.epoch || wouldEndNextTxn {
		return fmt.Errorf("%w: marker of producer %d has epoch %d, last seen %d",
			ErrInvalidProducerEpoch, p.id, epoch, p.epoch)
	}
	if m.coordinatorEpoch < p.coordinatorEpoch() {
		return fmt.Errorf("%w: marker of producer %d has coordinator epoch %d, last seen %d",
			ErrTransactionCoordinatorFenced, p.id, m.coordinatorEpoch, p.coordinatorEpoch())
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
	s.budget.enforce(s) // before the lookup, because it may drop or trim this producer
	p := s.producers[b.ProducerID()]
	if p == nil {
		p = &entry{id: b.ProducerID(), epoch: b.ProducerEpoch()}
		s.put(p)
	}
	before := p.bytes()
	t, ended := s.applyTo(p, b, m, at)
	s.entryBytes += p.bytes() - before
	if invariant.Enabled() {
		invariant.Assert(p.checkCount())
	}
	return t, ended
}

func (s *State) applyTo(p *entry, b record.Batch, m Marker, at segment.Place) (CompletedTxn, bool) {
	s.EndRecorded(b.BaseOffset())
	p.setEpoch(b.ProducerEpoch())
	if b.IsControl() {
		p.extend().coordinatorEpoch = m.coordinatorEpoch
		p.lastTimestamp = b.MaxTimestamp()
		s.invalidateGuards(b)
		return s.applyMarker(p, m.Abort, b)
	}
	s.applyDataToUnresolved(p, b)
	p.add(batchInfoOf(b))
	if hasTxnRecords(b) && !p.inTxn() {
		p.extend().txn = at
		s.insertOpen(p)
	}
	return CompletedTxn{}, false
}

// hasTxnRecords reports whether a data batch opens or continues a transaction. One that compaction has emptied does
// not, because its marker may be gone.
func hasTxnRecords(b record.Batch) bool { return b.IsTransactional() && b.Count() > 0 }

// endTxn ends the open transaction of p, if it has one.
func (s *State) endTxn(p *entry, abort bool, markerOffset int64) (CompletedTxn, bool) {
	if !p.inTxn() {
		return CompletedTxn{}, false
	}
	t := CompletedTxn{p.id, p.txn().Offset, markerOffset, abort, p.txn()}
	s.closeTxn(p)
	return t, true
}

func (s *State) insertOpen(p *entry) {
	i, _ := slices.BinarySearchFunc(s.open, p, func(a, b *entry) int {
		return cmp.Compare(a.txn().Offset, b.txn().Offset)
	})
	s.open = slices.Insert(s.open, i, p)
}

// closeTxn makes the transaction of p no longer count as open, if it has one. It records no outcome.
func (s *State) closeTxn(p *entry) {
	if !p.inTxn() {
		return
	}
	i := slices.Index(s.open, p)
	s.open = slices.Delete(s.open, i, i+1)
	p.more.txn = noTxn()
}

// IndexEntry returns the transaction index entry for t. Its last stable offset considers only the transactions that are
// still open.
func (s *State) IndexEntry(t CompletedTxn) segment.AbortedTxn {
	stable := t.LastOffset + 1
	if len(s.open) > 0 {
		stable = s.open[0].txn().Offset
	}
	return segment.AbortedTxn{
		ProducerID:       t.ProducerID,
		FirstOffset:      t.FirstOffset,
		LastOffset:       t.LastOffset,
		LastStableOffset: stable,
	}
}

// Complete makes t hold back the last stable offset until Release passes its marker.
func (s *State) Complete(t CompletedTxn) {
	i, _ := slices.BinarySearchFunc(s.ended, t, func(a, b CompletedTxn) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	s.ended = slices.Insert(s.ended, i, t)
	if len(s.ended) > endedMax {
		s.mergeEnded()
	}
}

// endedMax limits State.ended. A replay releases nothing, because the high watermark is not known yet.
const endedMax = 1024

// mergeEnded joins the older half of the completed transactions in pairs. A pair holds back the last stable offset
// until both markers are replicated, which is safe, and matters only while the high watermark is hundreds of
// transactions behind.
func (s *State) mergeEnded() {
	pairs := len(s.ended) / 4
	for i := range pairs {
		pair := s.ended[2*i]
		pair.LastOffset = max(pair.LastOffset, s.ended[2*i+1].LastOffset)
		s.ended[i] = pair
	}
	s.ended = slices.Delete(s.ended, pairs, 2*pairs)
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
		first = s.open[0].txn()
	}
	if len(s.ended) > 0 && (first.Offset < 0 || s.ended[0].FirstOffset < first.Offset) {
		first = s.ended[0].first
	}
	return first, first.Offset >= 0
}

// Infos lists the producers by ID.
func (s *State) Infos() []Info {
	list := make([]Info, 0, len(s.producers))
	for _, p := range s.producers {
		list = append(list, p.info())
	}
	slices.SortFunc(list, func(a, b Info) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return list
}

// InTransaction lists the producers that have an open transaction, by ID.
func (s *State) InTransaction() []Info {
	list := make([]Info, 0, len(s.open))
	for _, p := range s.open {
		list = append(list, p.info())
	}
	slices.SortFunc(list, func(a, b Info) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return list
}

// Len returns the number of known producers.
func (s *State) Len() int { return len(s.producers) }

// OpenTxns lists the open transactions by first offset.
func (s *State) OpenTxns() []segment.OpenTxn {
	list := make([]segment.OpenTxn, len(s.open))
	for i, p := range s.open {
		list[i] = segment.OpenTxn{ProducerID: p.id, FirstOffset: p.txn().Offset}
	}
	return list
}

// IsOpen reports whether a producer has an open transaction that starts at or before first.
func (s *State) IsOpen(producerID, first int64) bool {
	p := s.producers[producerID]
	return p != nil && p.inTxn() && p.txn().Offset <= first
}

// Clone returns a copy without file positions, for another copy of the log.
func (s *State) Clone() *State {
	c := &State{End: s.End, snapshotEnd: s.snapshotEnd, hasCopies: s.hasCopies}
	c.evicted = c.evicted.merge(s.evicted)
	for _, p := range s.producers {
		other := *p
		if p.more != nil {
			other.more = new(*p.more)
			other.more.txn = segment.Place{Offset: p.txn().Offset}
			other.more.older = slices.Clone(p.more.older)
		}
		c.put(&other)
		if other.inTxn() {
			c.insertOpen(&other)
		}
	}
	for _, t := range s.ended {
		t.first = segment.Place{Offset: t.first.Offset}
		c.ended = append(c.ended, t)
	}
	return c
}

// Lacks reports whether the state has missed b, an earlier batch of the log with a producer ID. Batches before the
// oldest that it keeps of the producer do not count. Nor does a batch of an unknown producer that is not newer than
// cutoffMs, because that producer has expired.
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
