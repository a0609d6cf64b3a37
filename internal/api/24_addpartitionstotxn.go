package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// addPartitionsToTxn adds partitions to a transaction. Producers send versions 0 to 3. Partition leaders send version 4
// and later, to add or verify partitions on a producer's behalf (KIP-890).
func (s *Server) addPartitionsToTxn(ctx context.Context, r *Request, req *kmsg.AddPartitionsToTxnRequest) (*kmsg.AddPartitionsToTxnResponse, error) {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if r.Version >= 4 {
		resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
		s.widePool.Each(len(req.Transactions), func(i int) { resp.Transactions[i] = s.addToOne(ctx, r, &req.Transactions[i]) }) // each waits for a commit
		return resp, nil
	}
	one := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch}
	for _, t := range req.Topics {
		one.Topics = append(one.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(t))
	}
	for _, t := range s.addToOne(ctx, r, &one).Topics {
		result := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			result.Partitions = append(result.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, result)
	}
	return resp, nil
}

func (s *Server) addToOne(ctx context.Context, r *Request, x *kmsg.AddPartitionsToTxnRequestTransaction) kmsg.AddPartitionsToTxnResponseTransaction {
	add := &txn.AddRequest{
		ID: x.TransactionalID, Producer: txn.Producer{ID: x.ProducerID, Epoch: x.ProducerEpoch}, VerifyOnly: x.VerifyOnly, Version: transactionVersion(r.Version >= 4),
		By: creatorOf(r),
	}
	for _, t := range x.Topics {
		add.Partitions = txn.AppendPartitions(add.Partitions, t.Topic, t.Partitions)
	}
	errs := s.addExisting(ctx, r, add)
	resp := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: x.TransactionalID}
	for _, t := range x.Topics {
		result := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
		result.Partitions = slices.Grow(result.Partitions, len(t.Partitions))
		for i, p := range t.Partitions {
			result.Partitions = append(result.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: errcode.OfTxn(errs[i], r.Version >= 2)})
		}
		resp.Topics, errs = append(resp.Topics, result), errs[len(t.Partitions):]
	}
	return resp
}

// addExisting adds all partitions to the transaction, or none if one of them is unknown or unauthorized.
func (s *Server) addExisting(ctx context.Context, from *Request, r *txn.AddRequest) []error {
	img, all := s.Metadata(), true
	errs := make([]error, len(r.Partitions))
	for i, p := range r.Partitions {
		errs[i] = kerr.OperationNotAttempted
		if from.Version < 4 && (topic.IsInternal(p.Topic) || !s.authorize(from, acl.Write, acl.Topic, p.Topic)) { // later versions come from brokers
			errs[i], all = errTopicDenied, false
		} else if img.Partition(p) == nil {
			errs[i], all = kerr.UnknownTopicOrPartition, false
		} else {
			r.Partitions[i].Topic = img.Topic(p.Topic).Name // all transactions share this copy
		}
	}
	if !all {
		return errs
	}
	return s.Transactions.Add(ctx, r)
}

// transactionVersion returns the transaction version of a request. It follows from the request's API version, not from
// the transaction.version feature (KIP-890).
func transactionVersion(second bool) int16 {
	if second {
		return 2
	}
	return 0
}
