package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A HangingTransaction is open in a partition, but no coordinator will complete it (KIP-664). It keeps the last stable
// offset from advancing, which blocks read_committed consumers and compaction.
type HangingTransaction struct {
	Partition        topic.Partition `json:"partition"`
	FirstOffset      int64           `json:"firstOffset"`
	ProducerID       int64           `json:"producerId"`
	ProducerEpoch    int16           `json:"producerEpoch"`
	CoordinatorEpoch int32           `json:"coordinatorEpoch"`
	TransactionalID  string          `json:"transactionalId"` // "" if no coordinator knows the producer ID
	LastWrite        time.Time       `json:"lastWrite"`
}

// A TransactionSource makes the requests of SearchHanging. Kafka's tool needs other requests and errors than a Client.
type TransactionSource interface {
	// OpenTransactions returns the transactions that are open in some partitions, without their transactional IDs.
	OpenTransactions(ctx context.Context, in kadm.TopicsSet) ([]HangingTransaction, error)
	// TrackedTransactions returns what the coordinators know, by producer ID. It may include other producers.
	TrackedTransactions(ctx context.Context, producers []int64) (map[int64]TrackedTransaction, error)
	// UntrackedProducers is like the method of Client.
	UntrackedProducers(ctx context.Context, producers []int64) ([]int64, error)
}

// A TrackedTransaction is a transactional ID, and the partitions of the transaction that its coordinator will complete.
type TrackedTransaction struct {
	ID         string
	Partitions kadm.TopicsSet
}

// A HangingSearch is the result of SearchHanging. Its lists have the order of the source.
type HangingSearch struct {
	Hanging   []HangingTransaction
	Unchecked []HangingTransaction // no coordinator lists their producers, but the lists may be incomplete
	Why       error                // why the lists may be incomplete
}

// SearchHanging finds the hanging transactions in some partitions. It reads the partitions both before and after it reads
// the coordinators, so that it does not report a transaction that started or completed in between. A transaction with an
// unknown ID counts only if UntrackedProducers confirms it.
func SearchHanging(ctx context.Context, source TransactionSource, in kadm.TopicsSet) (result HangingSearch, _ error) {
	before, err := source.OpenTransactions(ctx, in)
	if err != nil || len(before) == 0 {
		return result, err
	}
	tracked, err := source.TrackedTransactions(ctx, producersOf(before))
	if err != nil {
		return result, err
	}
	var suspects, unknown []HangingTransaction
	var suspectsIn kadm.TopicsSet
	for _, open := range before {
		x, hasID := tracked[open.ProducerID]
		if x.Partitions.Lookup(open.Partition.Topic, open.Partition.Partition) {
			continue
		}
		suspects = append(suspects, open)
		suspectsIn.Add(open.Partition.Topic, open.Partition.Partition)
		if !hasID {
			unknown = append(unknown, open)
		}
	}
	if len(suspects) == 0 {
		return result, nil
	}
	var untracked []int64
	if len(unknown) > 0 {
		untracked, result.Why = source.UntrackedProducers(ctx, producersOf(unknown))
	}
	after, err := source.OpenTransactions(ctx, suspectsIn)
	if err != nil {
		return result, err
	}
	for _, open := range after {
		if !slices.Contains(suspects, open) {
			continue
		}
		x, hasID := tracked[open.ProducerID]
		open.TransactionalID = x.ID
		if hasID || slices.Contains(untracked, open.ProducerID) {
			result.Hanging = append(result.Hanging, open)
		} else if result.Why != nil {
			result.Unchecked = append(result.Unchecked, open)
		}
	}
	return result, nil
}

// producersOf returns the distinct producer IDs of transactions, in ascending order.
func producersOf(list []HangingTransaction) (ids []int64) {
	for _, open := range list {
		ids = append(ids, open.ProducerID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// A clientSource is the TransactionSource of a Client.
type clientSource struct{ *Client }

// OpenTransactions implements TransactionSource. The result is sorted by partition.
func (c clientSource) OpenTransactions(ctx context.Context, in kadm.TopicsSet) (open []HangingTransaction, _ error) {
	if len(in) == 0 {
		return nil, nil // for kadm, the empty set means all partitions
	}
	described, err := c.adm().DescribeProducers(ctx, in)
	if err != nil {
		return nil, err
	}
	for _, partition := range described.SortedPartitions() {
		if partition.Err != nil {
			return nil, fmt.Errorf("%s-%d: %w", partition.Topic, partition.Partition, partition.Err)
		}
		for _, p := range partition.ActiveProducers.Sorted() {
			if p.CurrentTxnStartOffset < 0 {
				continue
			}
			open = append(open, HangingTransaction{
				Partition:        topic.Partition{Topic: p.Topic, Partition: p.Partition},
				FirstOffset:      p.CurrentTxnStartOffset,
				ProducerID:       p.ProducerID,
				ProducerEpoch:    p.ProducerEpoch,
				CoordinatorEpoch: p.CoordinatorEpoch,
				LastWrite:        time.UnixMilli(p.LastTimestamp),
			})
		}
	}
	return open, nil
}

// TrackedTransactions implements TransactionSource.
func (c clientSource) TrackedTransactions(ctx context.Context, _ []int64) (map[int64]TrackedTransaction, error) {
	all, err := c.transactions(ctx)
	tracked := map[int64]TrackedTransaction{}
	for _, x := range all {
		tracked[x.ProducerID] = TrackedTransaction{x.TxnID, x.Topics}
	}
	return tracked, err
}

// hanging returns the hanging transactions in the given partitions. If it cannot check some transactions, it returns an
// error together with the others.
func (c *Client) hanging(ctx context.Context, in kadm.TopicsSet) ([]HangingTransaction, error) {
	// A mirror's copy has the open transactions of its source, whose coordinators complete them.
	copies, _ := c.mirroredTopics(ctx) // fails on Apache Kafka, which has no copies
	in = maps.Clone(in)
	maps.DeleteFunc(in, func(name string, _ map[int32]struct{}) bool { return copies[name] != "" })
	result, err := SearchHanging(ctx, clientSource{c}, in)
	if unchecked := result.Unchecked; len(unchecked) > 0 {
		err = fmt.Errorf("found no transactional ID for %s (the first starts at offset %d of %v): %w",
			human.Count(len(unchecked), "open transaction"), unchecked[0].FirstOffset, unchecked[0].Partition, result.Why)
	}
	return result.Hanging, err
}

// FindHangingTransactions searches all partitions for hanging transactions. It calls warn if the search may be incomplete.
func (c *Client) FindHangingTransactions(ctx context.Context, warn func(string)) ([]HangingTransaction, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	m, err := topicMetadata(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	hidden, err := visibility.Topics(ctx, c.kafka, visibility.Summary)
	switch {
	case err != nil:
		return nil, err
	case hidden.Topics && len(m.Topics) == 0:
		return nil, errBlind
	case hidden.Topics:
		warn(partlyChecked)
	}
	online, offlineErr := partitionsWithLeader(m)
	list, err := c.hanging(ctx, online)
	err = cmp.Or(err, offlineErr)
	switch {
	case err == nil:
	case len(list) > 0:
		warn("cannot tell whether further transactions hang: " + ErrorText(err))
	default:
		return nil, fmt.Errorf("cannot tell whether transactions hang: %w", err)
	}
	return list, nil
}

// partitionsWithLeader returns the partitions whose producers can be described, and an error if there are others.
func partitionsWithLeader(m *kmsg.MetadataResponse) (online kadm.TopicsSet, _ error) {
	var offline []topic.Partition
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				offline = append(offline, topic.Partition{Topic: *t.Topic, Partition: p.Partition})
			} else {
				online.Add(*t.Topic, p.Partition)
			}
		}
	}
	if len(offline) > 0 {
		return online, fmt.Errorf("cannot search %s without a leader; the first is %v", human.Count(len(offline), "partition"), slices.MinFunc(offline, topic.Partition.Compare))
	}
	return online, nil
}

// hangingAt returns the hanging transaction that starts at firstOffset.
func (c *Client) hangingAt(ctx context.Context, p topic.Partition, firstOffset int64) (*HangingTransaction, error) {
	list, err := c.hanging(ctx, kadm.TopicsSet{p.Topic: {p.Partition: {}}})
	switch i := slices.IndexFunc(list, func(h HangingTransaction) bool { return h.FirstOffset == firstOffset }); {
	case i >= 0:
		return &list[i], nil
	case err != nil:
		return nil, fmt.Errorf("%v: cannot tell whether a transaction hangs at offset %d: %w", p, firstOffset, err)
	}
	return nil, fmt.Errorf("%v: no hanging transaction starts at offset %d; run `gregor transactions hanging` to list them", p, firstOffset)
}

// AbortTransaction aborts the hanging transaction that starts at firstOffset, and returns it. It never aborts a
// transaction that a coordinator still tracks.
func (c *Client) AbortTransaction(ctx context.Context, p topic.Partition, firstOffset int64) (*HangingTransaction, error) {
	h, err := c.hangingAt(ctx, p, firstOffset)
	if err != nil {
		return nil, err
	}
	in := kadm.TopicsSet{p.Topic: {p.Partition: {}}}
	responses, err := c.adm().WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: h.ProducerID, ProducerEpoch: h.ProducerEpoch, CoordinatorEpoch: max(h.CoordinatorEpoch, 0), Topics: in,
	})
	responses.EachPartition(func(r kadm.TxnMarkersPartitionResponse) { err = cmp.Or(err, r.Err) })
	if err != nil {
		return nil, fmt.Errorf("%v: write the abort marker: %w", p, err)
	}
	return h, nil
}
