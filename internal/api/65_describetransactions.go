package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

func (s *Server) describeTransactions(ctx context.Context, r *Request, req *kmsg.DescribeTransactionsRequest) (*kmsg.DescribeTransactionsResponse, error) {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	ids := distinct(req.TransactionalIDs)
	resp.TransactionStates = slices.Grow(resp.TransactionStates, len(ids))
	for _, id := range ids {
		resp.TransactionStates = append(resp.TransactionStates, s.describeTransaction(ctx, r, id))
	}
	return resp, nil
}

func (s *Server) describeTransaction(ctx context.Context, r *Request, id string) kmsg.DescribeTransactionsResponseTransactionState {
	x, err := s.Transactions.Describe(ctx, id)
	d := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: errcode.Of(err)}
	if err != nil {
		return d
	}
	d.State, d.TimeoutMillis, d.StartTimestamp, d.ProducerID, d.ProducerEpoch = x.State.String(), x.TimeoutMs, x.StartMs, x.Producer.ID, x.Producer.Epoch
	for name, partitions := range txn.ByTopic(x.Partitions) {
		if s.canSeeTopic(r, name) {
			d.Topics = append(d.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: name, Partitions: partitions})
		}
	}
	return d
}
