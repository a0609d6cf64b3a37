package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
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
