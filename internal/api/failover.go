package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Clients refresh their metadata as soon as a connection breaks, and back off if the response still names the dead broker.
// The functions in this file delay such a response until the broker is fenced. See replica.Manager.AwaitFailover.

// awaitTopicFailover waits for an expected failover of the topics in a Metadata request.
func (s *Server) awaitTopicFailover(ctx context.Context, r *Request, req *kmsg.MetadataRequest) {
	if !s.expectsFailover() {
		return
	}
	m, leaders := metadataBuilder{img: s.Metadata()}, map[int32]bool{}
	if requestsAllTopics(req) {
		for _, b := range m.img.Brokers() {
			leaders[b.ID] = true
		}
	}
	seen := map[*metadata.Topic]bool{}
	for _, requested := range req.Topics {
		if t := m.find(requested); t != nil && !seen[t] {
			seen[t] = true
			for _, p := range t.Partitions {
				leaders[p.Leader] = true
			}
		}
	}
	r.Account.Waiting(true)
	s.Replicas.AwaitFailover(ctx, slices.Collect(maps.Keys(leaders)))
	r.Account.Waiting(false)
}

// awaitCoordinatorFailover waits for an expected failover of the coordinators in a FindCoordinator request.
func (s *Server) awaitCoordinatorFailover(ctx context.Context, r *Request, req *kmsg.FindCoordinatorRequest) {
	if !s.expectsFailover() {
		return
	}
	name, keys := coordinatorTopic(req.CoordinatorType), req.CoordinatorKeys
	if r.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	img, leaders := s.Metadata(), map[int32]bool{}
	for _, key := range keys {
		if shard, err := shardOf(img, name, key); err == nil {
			leader, _ := leaderIn(img, shard)
			leaders[leader] = true
		}
	}
	s.Replicas.AwaitFailover(ctx, slices.Collect(maps.Keys(leaders)))
}

func (s *Server) expectsFailover() bool { return s.Replicas != nil && s.Replicas.ExpectsFailover() }
