package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// initProducerID returns a new producer ID for an idempotent producer. For a transactional producer it returns the ID
// and epoch that the transaction coordinator assigns.
func (s *Server) initProducerID(ctx context.Context, r *Request, req *kmsg.InitProducerIDRequest) (*kmsg.InitProducerIDResponse, error) {
	if err := s.authorizeProducerID(r, req.TransactionalID); err != nil {
		return &kmsg.InitProducerIDResponse{ErrorCode: errcode.Of(err), ProducerID: -1, ProducerEpoch: -1}, nil
	}
	var p txn.Producer
	var err error
	switch {
	case (req.ProducerID == -1) != (req.ProducerEpoch == -1):
		err = kerr.InvalidRequest
	case req.TransactionalID != nil:
		p, err = s.Transactions.Init(ctx, *req.TransactionalID, txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, req.TransactionTimeoutMillis, creatorOf(r))
	default:
		p.ID, err = s.ProducerIDs.Next(ctx)
	}
	if err != nil {
		p = txn.NoProducer
	}
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = errcode.OfTxn(err, r.Version >= 4), p.ID, p.Epoch
	return resp, nil
}

func (s *Server) authorizeProducerID(r *Request, transactionalID *string) error {
	switch {
	case transactionalID != nil:
		return s.require(r, acl.Write, acl.TransactionalID, *transactionalID)
	case s.Authorizer.AllowsSome(&r.Caller, acl.Write, acl.Topic):
		return nil
	}
	return s.require(r, acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
}
