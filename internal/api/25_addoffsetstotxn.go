package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// addOffsetsToTxn adds a group's partition of __consumer_offsets to a transaction.
func (s *Server) addOffsetsToTxn(ctx context.Context, r *Request, req *kmsg.AddOffsetsToTxnRequest) (*kmsg.AddOffsetsToTxnResponse, error) {
	p, err := s.ensureShard(ctx, topic.ConsumerOffsets, req.Group)
	if err == nil {
		err = s.Transactions.Add(ctx, &txn.AddRequest{
			ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Partitions: []topic.Partition{p},
		})[0]
	}
	return &kmsg.AddOffsetsToTxnResponse{ErrorCode: errcode.OfTxn(err, r.Version >= 2)}, nil
}
