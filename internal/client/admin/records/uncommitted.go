package records

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file decides which records of a read_uncommitted fetch are marked. Such a response does not say how transactions have
// ended, so the transactional records are fetched again with read_committed.

// The marks of a record that read_committed consumers do not receive.
const (
	Aborted = "aborted"

	// Unresolved means that the leader has not confirmed an outcome. Usually the transaction, or an earlier one in the
	// partition, is open.
	Unresolved = "unresolved"
)

// outcomeFetchMax limits the size of a fetch that looks for outcomes.
const outcomeFetchMax = 1 << 20

type uncommittedKey struct{}

// Uncommitted returns the mark that MarkUncommitted has given a record, or "".
func Uncommitted(r *kgo.Record) string {
	if r.Context == nil {
		return ""
	}
	mark, _ := r.Context.Value(uncommittedKey{}).(string)
	return mark
}

func setUncommitted(r *kgo.Record, mark string) {
	r.Context = context.WithValue(cmp.Or(r.Context, context.Background()), uncommittedKey{}, mark)
}

// A CommittedFetch fetches from an offset with read_committed, and does not wait for new records. It returns nil if it fails.
type CommittedFetch func(p topic.Partition, offset int64, maxBytes int32) *kmsg.FetchResponseTopicPartition

// MarkUncommitted marks each transactional record unless the leader confirms that it is committed. It sends no request if
// there is no such record.
func MarkUncommitted(list []*kgo.Record, fetch CommittedFetch) {
	transactional := map[topic.Partition][]*kgo.Record{}
	for _, r := range list {
		if r.Attrs.IsTransactional() && !r.Attrs.IsControl() {
			transactional[partitionOf(r)] = append(transactional[partitionOf(r)], r)
		}
	}
	for p, pending := range transactional {
		slices.SortFunc(pending, func(a, b *kgo.Record) int { return cmp.Compare(a.Offset, b.Offset) })
		for _, r := range markStable(p, pending, fetch) {
			setUncommitted(r, Unresolved)
		}
	}
}

// markStable resolves the sorted records of a partition up to the last stable offset or a failure, and returns the others.
func markStable(p topic.Partition, pending []*kgo.Record, fetch CommittedFetch) []*kgo.Record {
	const attemptsMax = 3 // a broker returns no data while it reads tiered storage or rebuilds an index
	for attempts := 0; len(pending) > 0 && attempts < attemptsMax; {
		first, maxBytes := pending[0], sizeOfBatches(pending)
		if attempts > 0 {
			maxBytes = 1 // one batch, because the failure may be about a later one
		}
		f := fetch(p, first.Offset, maxBytes)
		before := len(pending)
		switch {
		case f == nil:
			return pending
		case f.ErrorCode == kerr.CorruptMessage.Code && attempts > 0: // the marker of this transaction is lost
			setUncommitted(first, Unresolved)
			pending = pending[1:]
		case f.ErrorCode != 0:
		case f.LastStableOffset <= first.Offset:
			return pending
		default:
			pending = markFetched(pending, f)
		}
		attempts++
		if len(pending) < before {
			attempts = 0
		}
	}
	return pending
}

// sizeOfBatches estimates the size of the batches that hold the records, up to outcomeFetchMax.
func sizeOfBatches(list []*kgo.Record) int32 {
	total := 0
	for _, r := range list {
		if total += batchOverhead(r) + size(r); total >= outcomeFetchMax {
			return outcomeFetchMax
		}
	}
	return int32(total)
}

// markFetched resolves the sorted records up to the last batch of a response, and returns the later ones.
func markFetched(pending []*kgo.Record, f *kmsg.FetchResponseTopicPartition) []*kgo.Record {
	aborted := NewAbortedSet(f.AbortedTransactions)
	for batch, err := range record.Batches(f.RecordBatches) {
		if err != nil {
			break
		}
		isAborted := aborted.Contains(batch)
		for ; len(pending) > 0 && pending[0].Offset < batch.NextOffset(); pending = pending[1:] {
			switch r := pending[0]; {
			case r.Offset < batch.BaseOffset() || r.ProducerID != batch.ProducerID(): // compaction has removed its batch meanwhile
				setUncommitted(r, Unresolved)
			case isAborted:
				setUncommitted(r, Aborted)
			}
		}
	}
	return pending
}

// committedFetch returns a CommittedFetch that finds the leaders with a client, and limits each request in time.
func committedFetch(ctx context.Context, client *kgo.Client) CommittedFetch {
	return func(p topic.Partition, offset int64, maxBytes int32) *kmsg.FetchResponseTopicPartition {
		f, _ := within(ctx, checkMax, func(ctx context.Context) (*kmsg.FetchResponseTopicPartition, error) {
			leader, err := newProber(ctx, client, p, true)
			if err != nil {
				return nil, err
			}
			f, err := leader.fetchUpTo(offset, maxBytes)
			for ; err == errPending; f, err = leader.fetchUpTo(offset, maxBytes) {
				_ = backoff.Sleep(ctx, pendingBackoff)
			}
			return f, err
		})
		return f
	}
}

// An AbortedSet finds the aborted batches of one read_committed fetch response, as Kafka's CompletedFetch does.
type AbortedSet struct {
	later     []kmsg.FetchResponseTopicPartitionAbortedTransaction // by first offset
	producers map[int64]bool                                       // whose current transaction is aborted
}

// NewAbortedSet returns the set for a response's list of aborted transactions, which it sorts.
func NewAbortedSet(list []kmsg.FetchResponseTopicPartitionAbortedTransaction) AbortedSet {
	if len(list) == 0 {
		return AbortedSet{}
	}
	slices.SortFunc(list, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	return AbortedSet{list, map[int64]bool{}}
}

// Contains reports whether a batch belongs to an aborted transaction. The caller must pass all batches in order.
func (a *AbortedSet) Contains(batch record.Batch) bool {
	if a.producers == nil || !batch.IsTransactional() {
		return false
	}
	for ; len(a.later) > 0 && a.later[0].FirstOffset <= batch.LastOffset(); a.later = a.later[1:] {
		a.producers[a.later[0].ProducerID] = true
	}
	if kind, ok := batch.ControlType(); ok && kind == record.ControlAbort {
		delete(a.producers, batch.ProducerID())
	}
	return a.producers[batch.ProducerID()]
}
