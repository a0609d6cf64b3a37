package replica

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A transaction is unconfirmed if it was open when the log was loaded, or if the log has lost offsets since it began. A
// power loss may have taken its marker, or its state at the coordinator. The producer's next COMMIT would then commit
// it too. So a leader accepts neither that nor more records until marker.Resolver has asked the coordinators.

// Errors of appends that concern an unconfirmed transaction.
var (
	ErrTransactionUnconfirmed = errors.New(
		"the transaction coordinator has not yet confirmed the producer's transaction from before a restart; retry the request")
	ErrTransactionResolved = errors.New("the transaction is no longer unconfirmed")
)

// confirmationWait is how long after an election requests wait for confirmations, which normally take milliseconds.
// Later requests fail at once.
const confirmationWait = time.Second

// loadedTransactions are the transactions that were open when a log was loaded. They are immutable.
type loadedTransactions struct {
	at   time.Time
	open []commitlog.ProducerInfo
}

// unconfirmedSet has the unconfirmed transactions of one tenure.
type unconfirmedSet struct {
	deadline time.Time // see confirmationWait
	open     sync.Map  // from producer ID to *UnconfirmedTransaction; entries are only removed
}

// An UnconfirmedTransaction is an open transaction whose producer may not write to the partition until Admit or Release
// is called.
type UnconfirmedTransaction struct {
	commitlog.ProducerInfo
	Partition *Partition
	Idle      time.Duration // the producer has not written for at least this long
	Gap       bool          // offsets were lost after the transaction's first one
	Intact    bool          // there is no such gap, and the log was loaded after a clean shutdown

	idleSince time.Time // zero if unknown
	set       *unconfirmedSet
	admitted  chan struct{}
	admit     func() // closes admitted once
}

// Admit lets the producer write again. The transaction stays unconfirmed until it does.
func (u UnconfirmedTransaction) Admit() { u.admit() }

// Release lets the producer write again, and forgets the transaction.
func (u UnconfirmedTransaction) Release() {
	u.set.open.Delete(u.ProducerID)
	u.admit()
}

func (u UnconfirmedTransaction) isAdmitted() bool {
	select {
	case <-u.admitted:
		return true
	default:
		return false
	}
}

// IsOverdue reports whether the producer's requests no longer wait, but fail.
func (u UnconfirmedTransaction) IsOverdue() bool { return time.Now().After(u.set.deadline) }

// IsOpen reports whether the log has neither a marker for the transaction nor newer records of it.
func (u UnconfirmedTransaction) IsOpen() bool {
	return u.isAmong(u.Partition.log.Load().ProducersInTransaction())
}

// isAmong reports whether the transaction is still open and unconfirmed, given the log's producers.
func (u UnconfirmedTransaction) isAmong(producers []commitlog.ProducerInfo) bool {
	if u.isAdmitted() {
		// The whole state must match, because the transaction is unconfirmed only until its admitted producer writes.
		return slices.Contains(producers, u.ProducerInfo)
	}
	return slices.ContainsFunc(producers, u.isSame)
}

func (u UnconfirmedTransaction) isSame(other commitlog.ProducerInfo) bool {
	return other.ProducerID == u.ProducerID && other.TxnStartOffset == u.TxnStartOffset
}

// recordLoadedTransactions must be called before a partition with an existing log is published.
func (p *Partition) recordLoadedTransactions(log *commitlog.Log) {
	if !p.topic.manager.o.ConfirmTransactions {
		return
	}
	if open := log.ProducersInTransaction(); len(open) > 0 {
		p.loaded = &loadedTransactions{time.Now(), slices.Clone(open)}
	}
}

// holdUnconfirmed finds the unconfirmed transactions when this broker starts to lead. The caller must hold p.mu for
// writing.
func (p *Partition) holdUnconfirmed(old, s *PartitionState) {
	m := p.topic.manager
	log := p.log.Load()
	if staysLeader := s.Leading && old != nil && old.Leading; staysLeader { // the set lasts for the whole tenure
		return
	}
	if p.unconfirmed.Swap(nil) != nil {
		m.unconfirmed.Delete(p)
	}
	confirms := s.Leading && m.o.ConfirmTransactions && log != nil
	mayLackMarkers := confirms && (p.loaded != nil || log.LastGapEnd() != 0)
	// The transactions of a read-only mirror belong to the source's coordinators, so this cluster's cannot confirm
	// them.
	if !mayLackMarkers || p.topic.mirror.Load().ReadOnly() {
		return
	}
	set := &unconfirmedSet{deadline: time.Now().Add(confirmationWait)}
	for _, info := range log.ProducersInTransaction() {
		u := &UnconfirmedTransaction{
			ProducerInfo: info,
			Partition:    p,
			Gap:          info.TxnStartOffset < log.LastGapEnd(),
			set:          set,
			admitted:     make(chan struct{}),
		}
		u.Intact = !u.Gap && log.RecoveredEnd() == 0
		u.admit = sync.OnceFunc(func() { close(u.admitted) })
		wasLoaded := p.loaded != nil && slices.ContainsFunc(p.loaded.open, u.isSame)
		// An unchanged state shows that the producer has not written since the log was loaded.
		if wasLoaded && slices.Contains(p.loaded.open, info) {
			u.idleSince = p.loaded.at
		}
		// The outcome of a transaction that ended while its topic was deleted is known, and writeMissedMarkers ends it.
		_, missed := p.missedMarker(log, info)
		mayLackOwnMarker := wasLoaded || u.Gap
		if mayLackOwnMarker && !missed {
			set.open.Store(info.ProducerID, u)
			p.unconfirmed.Store(set)
		}
	}
	if p.unconfirmed.Load() != nil {
		m.unconfirmed.Store(p, set)
		select {
		case m.unconfirmedAdded <- struct{}{}:
		default:
		}
	}
}

// UnconfirmedAdded returns a channel that receives a value after UnconfirmedTransactions has gained entries.
func (m *Manager) UnconfirmedAdded() <-chan struct{} { return m.unconfirmedAdded }

// UnconfirmedTransactions lists the unconfirmed transactions of the partitions that this broker leads. It releases
// those that have ended, and those of read-only mirrors.
func (m *Manager) UnconfirmedTransactions() (list []UnconfirmedTransaction) {
	for key, value := range m.unconfirmed.Range {
		p := key.(*Partition)
		set := value.(*unconfirmedSet)
		before := len(list)
		open := p.log.Load().ProducersInTransaction()
		for _, value := range set.open.Range {
			u := *value.(*UnconfirmedTransaction)
			if !u.isAmong(open) || p.topic.mirror.Load().ReadOnly() {
				u.Release()
				continue
			}
			if !u.idleSince.IsZero() {
				u.Idle = time.Since(u.idleSince)
			}
			list = append(list, u)
		}
		if len(list) == before {
			// A new tenure may have stored another set meanwhile, which must stay.
			p.unconfirmed.CompareAndSwap(set, nil)
			m.unconfirmed.CompareAndDelete(p, set)
		}
	}
	return list
}

// find returns the unconfirmed transaction of a producer, or nil. The set may be nil.
func (set *unconfirmedSet) find(producerID int64) *UnconfirmedTransaction {
	if set == nil {
		return nil
	}
	value, _ := set.open.Load(producerID)
	u, _ := value.(*UnconfirmedTransaction)
	return u
}

// awaitConfirmed waits briefly while a producer has an unconfirmed transaction. The caller must not hold p.mu.
func (p *Partition) awaitConfirmed(producerID int64) {
	if u := p.unconfirmed.Load().find(producerID); u != nil {
		select {
		case <-u.admitted:
		case <-time.After(time.Until(u.set.deadline)):
		}
	}
}

// checkConfirmed rejects a batch that could add to an unconfirmed transaction, or commit it as part of another one. The
// caller must hold p.mu.
func (p *Partition) checkConfirmed(set []byte, o *AppendOptions) error {
	unconfirmed := p.unconfirmed.Load()
	if unconfirmed == nil && !o.IfUnconfirmed {
		return nil
	}
	b, err := record.First(set)
	if err != nil || b.Magic() < 2 {
		return nil // the log rejects an invalid batch
	}
	u := unconfirmed.find(b.ProducerID())
	switch {
	case o.IfUnconfirmed:
		return checkResolvingMarker(u, b, o.TransactionVersion)
	case u == nil || u.isAdmitted():
		return nil
	case o.Origin == record.Coordinator && producer.ParseMarker(b).Abort:
		return nil // an ABORT cannot commit records whose own marker was lost
	case o.TransactionVersion >= 2 && int(b.ProducerEpoch()) <= int(u.ProducerEpoch)+1:
		// Version 2 raises the producer epoch by one with each marker. So this is the marker of this very transaction,
		// or an earlier one that the log rejects.
		return nil
	}
	return ErrTransactionUnconfirmed
}

// checkResolvingMarker rejects the marker b, with which the leader itself ends the transaction u, if it could end
// another transaction instead. u may be nil.
func checkResolvingMarker(u *UnconfirmedTransaction, b record.Batch, transactionVersion int16) error {
	if u == nil || !u.IsOpen() {
		return ErrTransactionResolved // the transaction has ended or continued since the coordinator responded
	}
	// Once the producer is admitted, the coordinator's own COMMIT is not held back, so the next transaction can begin
	// at any time. Before version 2 it has the same producer epoch, and this COMMIT would apply to it.
	mayHitNextTransaction := u.isAdmitted() && transactionVersion < 2
	if mayHitNextTransaction && !producer.ParseMarker(b).Abort {
		return ErrTransactionResolved
	}
	return nil
}
