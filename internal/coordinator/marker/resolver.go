package marker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The rounds of a Resolver back off exponentially between these limits.
const (
	resolveBackoffMin = 2 * time.Millisecond
	resolveBackoffMax = 500 * time.Millisecond
)

// inquiryTimeout limits the wait for one broker's response to an inquiry.
const inquiryTimeout = 2 * time.Second

// roundsPerWarning is the number of rounds after which a Resolver logs that transactions are still unconfirmed.
const roundsPerWarning = 120

// A Resolver asks the transaction coordinators about the unconfirmed transactions of the partitions that this broker
// leads. It commits those with the status txn.Committed or txn.Completed, and aborts the others that no coordinator will end
// (docs/decisions/0024).
type Resolver struct {
	Writer   *Writer
	Metadata func() *metadata.Image
	// Inquire returns a broker's status of each transaction of q. The broker may be this one.
	Inquire func(ctx context.Context, broker int32, q *txn.Inquiry) ([]txn.Status, error)
	Logger  *slog.Logger
}

// Run resolves transactions until ctx is done. It does no work while none is unconfirmed.
func (r *Resolver) Run(ctx context.Context) {
	delays, rounds := backoff.Exponential(resolveBackoffMin, resolveBackoffMax), 0
	for ctx.Err() == nil {
		var retry <-chan time.Time
		if list := r.Writer.replicas.UnconfirmedTransactions(); len(list) > 0 {
			rounds++
			if rounds%roundsPerWarning == 0 {
				r.Logger.Warn("transactions from before a restart are waiting for their coordinators; check that all partitions of __transaction_state have a leader and are not corrupt",
					"count", len(list), "partition", list[0].Partition.ID(), "producer", list[0].ProducerID)
			}
			r.resolve(ctx, list)
			retry = time.After(delays.Next())
		}
		select {
		case <-r.Writer.replicas.UnconfirmedAdded():
			delays.Reset()
			rounds = 0
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// resolve makes one attempt for each transaction. It confirms a transaction as soon as its own coordinator has responded.
func (r *Resolver) resolve(ctx context.Context, list []replica.UnconfirmedTransaction) {
	var mu sync.Mutex
	statuses, unknowable := make([]txn.Status, len(list)), make([]bool, len(list))
	raise := func(i int, to txn.Status) {
		if to == txn.Tracked {
			list[i].Release()
		}
		mu.Lock()
		defer mu.Unlock()
		statuses[i], unknowable[i] = max(statuses[i], to), unknowable[i] || to == txn.Unknowable
	}
	inquiries := newInquiries(r.Metadata(), list)
	var requests sync.WaitGroup
	for broker, q := range inquiries {
		requests.Go(func() {
			for i, status := range r.inquire(ctx, broker, q) {
				raise(i, status)
			}
		})
	}
	requests.Wait()
	var entries []Entry
	var ending []replica.UnconfirmedTransaction
	for i, u := range list {
		switch status := statuses[i]; {
		case len(inquiries) == 0:
			u.Release()
		case status == txn.Unknowable, status == txn.Unavailable && unknowable[i] && u.IsOverdue():
			u.Admit() // its coordinator may be one that cannot tell until it is upgraded or repaired
		case status == txn.NotFound || status == txn.Abandoned || status >= txn.Committed:
			ending, entries = append(ending, u), append(entries, Entry{u.Partition.ID(), markerFor(u, status)})
		}
	}
	r.end(ctx, ending, entries)
}

// markerFor returns the marker that ends a transaction. Only a coordinator may fence a producer, so the marker keeps the
// producer's epoch unless the commit has already bumped it.
func markerFor(u replica.UnconfirmedTransaction, status txn.Status) coordinator.Marker {
	m := coordinator.Marker{
		ProducerID: u.ProducerID, ProducerEpoch: u.ProducerEpoch, CoordinatorEpoch: max(u.CoordinatorEpoch, 0),
		Commit: status >= txn.Committed, IfUnconfirmed: true,
	}
	if status == txn.Completed {
		m.ProducerEpoch, m.TransactionVersion = u.ProducerEpoch+1, 2
	}
	return m
}

// newInquiries returns the inquiry for each leader of __transaction_state, which is -1 for the partitions that have none.
func newInquiries(img *metadata.Image, list []replica.UnconfirmedTransaction) map[int32]*txn.Inquiry {
	t := img.Topic(topic.TransactionState)
	if t == nil {
		return nil
	}
	open := make([]txn.OpenTransaction, len(list))
	for i, u := range list {
		p := u.Partition.ID()
		open[i] = txn.OpenTransaction{
			Topic: p.Topic, Partition: p.Partition, ProducerID: u.ProducerID, ProducerEpoch: u.ProducerEpoch,
			IdleMs: u.Idle.Milliseconds(), Gap: u.Gap, Intact: u.Intact,
		}
	}
	inquiries := map[int32]*txn.Inquiry{}
	for i, p := range t.Partitions {
		if inquiries[p.Leader] == nil {
			inquiries[p.Leader] = &txn.Inquiry{Shards: map[int32]int32{}, Transactions: open}
		}
		inquiries[p.Leader].Shards[int32(i)] = p.LeaderEpoch
	}
	return inquiries
}

// inquire returns a broker's statuses. They are all Unavailable if the request fails.
func (r *Resolver) inquire(ctx context.Context, broker int32, q *txn.Inquiry) []txn.Status {
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	statuses, err := r.Inquire(ctx, broker, q)
	if err != nil {
		r.Logger.Debug("cannot ask a coordinator about open transactions", "broker", broker, "err", err)
		return q.All(txn.Unavailable)
	}
	return statuses
}

// end writes the marker of each transaction.
func (r *Resolver) end(ctx context.Context, list []replica.UnconfirmedTransaction, entries []Entry) {
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout) // one partition without followers must not delay the next round
	defer cancel()
	for i, err := range r.Writer.Write(ctx, entries) {
		switch u := list[i]; {
		case errors.Is(err, replica.ErrTransactionResolved), errors.Is(err, commitlog.ErrInvalidProducerEpoch):
		case err == nil || !u.IsOpen():
			if !entries[i].Marker.Commit {
				r.Logger.Warn("aborted a transaction that its coordinator no longer tracks, as can happen after a power loss",
					"partition", u.Partition.ID(), "producer", u.ProducerID, "epoch", u.ProducerEpoch, "first_offset", u.TxnStartOffset)
			}
			u.Release()
		default:
			r.Logger.Debug("cannot end a transaction yet", "partition", u.Partition.ID(), "producer", u.ProducerID, "err", err)
		}
	}
}
