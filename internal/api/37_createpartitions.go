package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// createPartitions adds partitions to topics. A topic that is listed twice gets a single error.
func (s *Server) createPartitions(ctx context.Context, r *Request, req *kmsg.CreatePartitionsRequest) (*kmsg.CreatePartitionsResponse, error) {
	ctx, cancel := withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	increases := make([]controller.PartitionsIncrease, len(req.Topics))
	for i, t := range req.Topics {
		increases[i] = controller.PartitionsIncrease{Topic: t.Topic, Count: t.Count}
		if t.Assignment != nil {
			increases[i].Assignments = make([][]int32, len(t.Assignment))
		}
		for n, a := range t.Assignment {
			increases[i].Assignments[n] = a.Replicas
		}
	}
	results, err := s.Controller.CreatePartitions(withMutationQuota(ctx, r, 3), increases, req.ValidateOnly)
	resp := kmsg.NewPtrCreatePartitionsResponse()
	seen := make(map[string]bool, len(increases))
	for i := range increases {
		if seen[increases[i].Topic] {
			continue
		}
		seen[increases[i].Topic] = true
		topicErr := err // the error of the whole request, if any
		if err == nil {
			topicErr = results[i]
		}
		t := kmsg.NewCreatePartitionsResponseTopic()
		t.Topic, t.ErrorCode, t.ErrorMessage = increases[i].Topic, errcode.Of(topicErr), errcode.Message(topicErr)
		resp.Topics = append(resp.Topics, t)
	}
	return resp, nil
}
