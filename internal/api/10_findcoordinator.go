package api

import (
	"cmp"
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Coordinator types in a FindCoordinator request.
const (
	coordinatorOfGroup       = 0
	coordinatorOfTransaction = 1
	coordinatorOfShare       = 2 // since version 6
)

// findCoordinator returns the coordinator of a group, transactional ID or share partition. That is the leader of the
// partition of __consumer_offsets, __transaction_state or __share_group_state to which the key maps.
func (s *Server) findCoordinator(ctx context.Context, r *Request, req *kmsg.FindCoordinatorRequest) (*kmsg.FindCoordinatorResponse, error) {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	s.awaitCoordinatorFailover(ctx, r, req)
	var once sync.Once // one attempt for all keys, because each attempt may wait for the controller
	create := func(name string) { once.Do(func() { s.ensureTopic(ctx, name) }) }
	if r.Version < 4 {
		c := s.coordinatorOf(r, req.CoordinatorType, req.CoordinatorKey, create)
		resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, cmp.Or(c.ErrorMessage, new(successText))
		resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
		return resp, nil
	}
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, s.coordinatorOf(r, req.CoordinatorType, key, create))
	}
	return resp, nil
}

func (s *Server) coordinatorOf(r *Request, kind int8, key string, create func(topic string)) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.FindCoordinatorResponseCoordinator{Key: key}
	b, err := s.coordinatingBroker(r, kind, key, create)
	if err == nil {
		var ok bool
		c.NodeID = b.ID
		if c.Host, c.Port, ok = endpoint(b, r.Listener); ok {
			return c
		}
		err = kerr.CoordinatorNotAvailable
	}
	c.NodeID, c.Host, c.Port = -1, "", -1
	c.ErrorCode, c.ErrorMessage = errcode.Of(err), errcode.Message(err)
	return c
}

// coordinatingBroker returns the coordinator of a key, if that broker is unfenced. It calls create to create the
// coordinator's topic if it is missing.
func (s *Server) coordinatingBroker(r *Request, kind int8, key string, create func(topic string)) (*metadata.Broker, error) {
	var err error
	switch {
	case kind == coordinatorOfGroup:
		err = s.require(r, acl.Describe, acl.Group, key)
	case kind == coordinatorOfTransaction:
		err = s.require(r, acl.Describe, acl.TransactionalID, key)
	case kind == coordinatorOfShare && r.Version >= 6:
		if err = s.require(r, acl.ClusterAction, acl.Cluster, acl.ClusterName); err == nil {
			key, err = canonicalShareKey(key)
		}
	default:
		err = errcode.New(kerr.InvalidRequest, "unsupported coordinator type: want 0 (group), 1 (transaction) or, since version 6, 2 (share)")
	}
	if err != nil {
		return nil, err
	}
	name := coordinatorTopic(kind)
	create(name)
	p, err := shardOf(s.Metadata(), name, key)
	if err != nil {
		return nil, err
	}
	leader, _ := leaderIn(s.Metadata(), p)
	b := s.Metadata().Broker(leader)
	if b == nil || b.Fenced {
		return nil, kerr.CoordinatorNotAvailable
	}
	return b, nil
}

// coordinatorTopic returns the topic of a type of coordinator.
func coordinatorTopic(kind int8) string {
	switch kind {
	case coordinatorOfTransaction:
		return topic.TransactionState
	case coordinatorOfShare:
		return topic.ShareGroupState
	}
	return topic.ConsumerOffsets
}

// canonicalShareKey returns the spelling of a share coordinator key that determines its shard.
func canonicalShareKey(key string) (string, error) {
	k, err := sharestate.ParseKey(key)
	return k.String(), err
}

// ensureShard is like shardOf, but first creates the coordinator's topic if it is missing.
func (s *Server) ensureShard(ctx context.Context, name, key string) (topic.Partition, error) {
	s.ensureTopic(ctx, name)
	return shardOf(s.Metadata(), name, key)
}

func (s *Server) ensureTopic(ctx context.Context, name string) {
	if s.Metadata().Topic(name) == nil {
		s.autoCreate(ctx, []string{name})
	}
}

// shardOf returns the partition of a coordinator's topic to which a key maps.
func shardOf(img *metadata.Image, name, key string) (topic.Partition, error) {
	t := img.Topic(name)
	if t == nil {
		return topic.Partition{}, kerr.CoordinatorNotAvailable
	}
	return topic.Partition{Topic: name, Partition: topic.PartitionFor(key, int32(len(t.Partitions)))}, nil
}

// leaderIn returns the leader of a partition, or -1 if it has none, and whether the partition exists.
func leaderIn(img *metadata.Image, p topic.Partition) (leader int32, exists bool) {
	if found := img.Partition(p); found != nil {
		return found.Leader, true
	}
	return -1, false
}
