package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describedIDsMax limits the transactional IDs in one DescribeTransactions request.
const describedIDsMax = 5000

// listTransactions describes all transactional IDs, sorted by ID. It sends each ID to the broker that listed it, because
// looking up the coordinator of every ID costs more than describing it.
func (c *Client) listTransactions(ctx context.Context) (list []kadm.DescribedTransaction, err error) {
	for _, shard := range c.kafka.RequestSharded(ctx, kmsg.NewPtrListTransactionsRequest()) {
		listed, _ := shard.Resp.(*kmsg.ListTransactionsResponse)
		if shard.Err == nil {
			shard.Err = kerr.ErrorForCode(listed.ErrorCode)
		}
		if shard.Err != nil {
			return nil, fmt.Errorf("cannot list the transactions of broker %d: %w", shard.Meta.NodeID, shard.Err)
		}
		list = slices.Grow(list, len(listed.TransactionStates))
		for states := range slices.Chunk(listed.TransactionStates, describedIDsMax) {
			ids := make([]string, len(states))
			for i, state := range states {
				ids[i] = state.TransactionalID
			}
			if list, err = c.appendListed(ctx, list, shard.Meta.NodeID, ids); err != nil {
				return nil, err
			}
		}
	}
	slices.SortFunc(list, func(a, b kadm.DescribedTransaction) int { return strings.Compare(a.TxnID, b.TxnID) })
	// Two brokers list an ID if its coordinator moves between their responses.
	return slices.CompactFunc(list, func(a, b kadm.DescribedTransaction) bool { return a.TxnID == b.TxnID }), nil
}

// appendListed describes IDs that a broker has listed. It follows those whose coordinator has moved since then, and leaves
// out those that have expired.
func (c *Client) appendListed(ctx context.Context, list []kadm.DescribedTransaction, broker int32, ids []string) ([]kadm.DescribedTransaction, error) {
	resp, err := c.kafka.Broker(int(broker)).RetriableRequest(ctx, &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids})
	if err != nil {
		return nil, fmt.Errorf("cannot describe the transactions of broker %d: %w", broker, err)
	}
	var again []string
	for _, s := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
		if s.ErrorCode != 0 {
			again = append(again, s.TransactionalID)
			continue
		}
		x := kadm.DescribedTransaction{Coordinator: broker, TxnID: s.TransactionalID, State: s.State, TimeoutMillis: s.TimeoutMillis,
			StartTimestamp: s.StartTimestamp, ProducerID: s.ProducerID, ProducerEpoch: s.ProducerEpoch}
		var topics kadm.TopicsSet
		for _, t := range s.Topics {
			topics.Add(t.Topic, t.Partitions...)
		}
		x.Topics = topics
		list = append(list, x)
	}
	if len(again) == 0 {
		return list, nil
	}
	described, err := c.adm().DescribeTransactions(ctx, again...)
	for _, x := range described {
		if x.Err == nil {
			list = append(list, x)
		} else if x.Err != kerr.TransactionalIDNotFound {
			return nil, fmt.Errorf("transactional id %q: %w", x.TxnID, x.Err)
		}
	}
	return list, err
}
