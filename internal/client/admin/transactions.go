package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// transactions describes the given transactional IDs, or all if none is given. One failed ID fails the call.
func (c *Client) transactions(ctx context.Context, ids ...string) ([]kadm.DescribedTransaction, error) {
	if len(ids) == 0 {
		return c.listTransactions(ctx)
	}
	described, err := c.adm().DescribeTransactions(ctx, ids...)
	if err != nil {
		return nil, err
	}
	for _, x := range described {
		if x.Err != nil {
			return nil, fmt.Errorf("transactional id %q: %w", x.TxnID, x.Err)
		}
	}
	return described.Sorted(), nil
}

// A Transaction is the state of a transactional ID in its coordinator.
type Transaction struct {
	ID            string             `json:"id"`
	State         string             `json:"state"`
	ProducerID    int64              `json:"producerId"`
	ProducerEpoch int16              `json:"producerEpoch"`
	Coordinator   int32              `json:"coordinator"`
	TimeoutMs     int32              `json:"timeoutMs"`
	Started       time.Time          `json:"started,omitzero"`     // zero if no transaction is open
	Partitions    map[string][]int32 `json:"partitions,omitempty"` // of the open transaction, by topic
}

// DescribeTransactions describes the given transactional IDs, sorted by ID. Without IDs it describes all.
func (c *Client) DescribeTransactions(ctx context.Context, ids ...string) (list []Transaction, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	described, err := c.transactions(ctx, ids...)
	list = slices.Grow(list, len(described))
	for _, d := range described {
		x := Transaction{ID: d.TxnID, State: d.State, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch, Coordinator: d.Coordinator, TimeoutMs: d.TimeoutMillis}
		if len(d.Topics) > 0 {
			x.Started, x.Partitions = time.UnixMilli(d.StartTimestamp), map[string][]int32{}
		}
		for _, t := range d.Topics.Sorted() {
			x.Partitions[t.Topic] = t.Partitions
		}
		list = append(list, x)
	}
	return list, err
}

// openTransactions returns the producers that have an open transaction in the given partitions, sorted by partition.
func (c *Client) openTransactions(ctx context.Context, in kadm.TopicsSet) (open []kadm.DescribedProducer, _ error) {
	if len(in) == 0 {
		return nil, nil // for kadm, the empty set means all partitions
	}
	described, err := c.adm().DescribeProducers(ctx, in)
	if err != nil {
		return nil, err
	}
	for _, p := range described.SortedPartitions() {
		if p.Err != nil {
			return nil, fmt.Errorf("%s-%d: %w", p.Topic, p.Partition, p.Err)
		}
		open = append(open, p.ActiveProducers.Sorted()...)
	}
	return slices.DeleteFunc(open, func(p kadm.DescribedProducer) bool { return p.CurrentTxnStartOffset < 0 }), nil
}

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

// hanging returns the hanging transactions in the given partitions. It reads the partitions both before and after it reads
// the coordinators, so that it does not report a transaction that started or completed in between.
//
// A transaction with an unknown ID counts only if UntrackedProducers confirms it. If that fails, hanging returns an error,
// and the hanging transactions whose IDs are known.
func (c *Client) hanging(ctx context.Context, in kadm.TopicsSet) (list []HangingTransaction, _ error) {
	before, err := c.openTransactions(ctx, in)
	if err != nil || len(before) == 0 {
		return nil, err
	}
	all, err := c.transactions(ctx)
	if err != nil {
		return nil, err
	}
	known := map[int64]kadm.DescribedTransaction{}
	for _, x := range all {
		known[x.ProducerID] = x
	}
	after, err := c.openTransactions(ctx, in)
	if err != nil {
		return nil, err
	}
	for _, p := range after {
		if x := known[p.ProducerID]; !x.Topics.Lookup(p.Topic, p.Partition) && slices.Contains(before, p) {
			list = append(list, HangingTransaction{
				Partition: topic.Partition{Topic: p.Topic, Partition: p.Partition}, FirstOffset: p.CurrentTxnStartOffset,
				ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, CoordinatorEpoch: p.CoordinatorEpoch,
				TransactionalID: x.TxnID, LastWrite: time.UnixMilli(p.LastTimestamp),
			})
		}
	}
	return c.confirmUnknownIDs(ctx, list)
}

// confirmUnknownIDs removes the transactions without a transactional ID whose producers a coordinator may still track.
func (c *Client) confirmUnknownIDs(ctx context.Context, list []HangingTransaction) ([]HangingTransaction, error) {
	unknown := slices.DeleteFunc(slices.Clone(list), func(h HangingTransaction) bool { return h.TransactionalID != "" })
	if len(unknown) == 0 {
		return list, nil
	}
	producers := make([]int64, len(unknown))
	for i, h := range unknown {
		producers[i] = h.ProducerID
	}
	untracked, err := c.UntrackedProducers(ctx, producers)
	if err != nil {
		err = fmt.Errorf("found no transactional ID for %s (the first starts at offset %d of %v): %w",
			human.Count(len(unknown), "open transaction"), unknown[0].FirstOffset, unknown[0].Partition, err)
	}
	return slices.DeleteFunc(list, func(h HangingTransaction) bool {
		return h.TransactionalID == "" && !slices.Contains(untracked, h.ProducerID)
	}), err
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
