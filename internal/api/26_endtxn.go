package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// endTxn commits or aborts a transaction.
func (s *Server) endTxn(ctx context.Context, r *Request, req *kmsg.EndTxnRequest) (*kmsg.EndTxnResponse, error) {
	next, err := s.Transactions.End(ctx, &txn.EndRequest{
		ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Commit: req.Commit, Version: transactionVersion(r.Version >= 5),
	})
	return &kmsg.EndTxnResponse{ErrorCode: errcode.OfTxn(err, r.Version >= 2), ProducerID: next.ID, ProducerEpoch: next.Epoch}, nil
}
