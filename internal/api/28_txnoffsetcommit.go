package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// txnOffsetCommit stores offsets that take effect when their transaction commits.
func (s *Server) txnOffsetCommit(ctx context.Context, r *Request, req *kmsg.TxnOffsetCommitRequest) (*kmsg.TxnOffsetCommitResponse, error) {
	c := &group.CommitRequest{
		Group: req.Group, MemberID: req.MemberID, InstanceID: req.InstanceID, Generation: req.Generation, RetentionMs: -1, KnowsEpochs: r.Version >= 6,
		By: statebudget.Creator{Principal: r.Caller.Principal, ClientID: r.ClientID},
	}
	var plain kmsg.OffsetCommitResponse
	prepareCommit(s.Metadata(), asOffsetCommit(req), c, &plain)
	if len(c.Offsets) > 0 {
		errs, err := s.commitInTransaction(ctx, req, c, creatorOf(r))
		finishCommit(c, &plain, errs, err)
	}
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range plain.Topics {
		result := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		result.Partitions = slices.Grow(result.Partitions, len(t.Partitions))
		for _, p := range t.Partitions {
			if r.Version < 2 && p.ErrorCode == kerr.CoordinatorLoadInProgress.Code { // those clients treat it as fatal (KAFKA-7296)
				p.ErrorCode = kerr.CoordinatorNotAvailable.Code
			}
			result.Partitions = append(result.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, result)
	}
	return resp, nil
}

// asOffsetCommit returns an OffsetCommit request with the topics of req, in a version that identifies them in the same
// way: by name or by ID.
func asOffsetCommit(req *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	plain := new(kmsg.OffsetCommitRequest)
	if req.Version >= 6 {
		plain.Version = 10
	}
	for _, t := range req.Topics {
		to := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		to.Partitions = slices.Grow(to.Partitions, len(t.Partitions))
		for _, p := range t.Partitions {
			to.Partitions = append(to.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata})
		}
		plain.Topics = append(plain.Topics, to)
	}
	return plain
}

func (s *Server) commitInTransaction(
	ctx context.Context,
	req *kmsg.TxnOffsetCommitRequest,
	c *group.CommitRequest,
	by statebudget.Creator,
) ([]error, error) {
	p, err := shardOf(s.Metadata(), topic.ConsumerOffsets, req.Group)
	if err != nil {
		return nil, err
	}
	partition, err := s.Replicas.Partition(p)
	if err != nil {
		return nil, kerr.NotCoordinator
	}
	v := verification{id: req.TransactionalID, adds: req.Version >= 5, knowsAbortable: req.Version >= 4, retriable: kerr.CoordinatorLoadInProgress}
	v.creator = by
	producer := record.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	s.addToVerification(&v, partition, producer)
	s.verify(ctx, &v)
	a := v.admissions[p]
	if a.err != nil {
		return nil, &group.AppendError{Group: req.Group, Err: a.err}
	}
	c.Transaction = &coordinator.InTransaction{Producer: producer, Guard: a.guard}
	return s.Groups.Commit(ctx, c)
}
