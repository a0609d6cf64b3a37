package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// electLeaders runs preferred or unclean leader elections (KIP-460). If the request is for all partitions, the response
// omits those that needed no election.
func (s *Server) electLeaders(ctx context.Context, r *Request, req *kmsg.ElectLeadersRequest) (*kmsg.ElectLeadersResponse, error) {
	resp := kmsg.NewPtrElectLeadersResponse()
	kind := controller.ElectionType(req.ElectionType)
	if r.Version == 0 {
		kind = controller.ElectPreferred
	}
	var requested []topic.Partition
	if req.Topics != nil {
		requested = []topic.Partition{} // nil would mean all partitions
	}
	for _, t := range req.Topics {
		for _, n := range t.Partitions {
			requested = append(requested, topic.Partition{Topic: t.Topic, Partition: n})
		}
	}
	ctx, cancel := withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	elected, err := s.Controller.ElectLeaders(ctx, kind, requested)
	if err != nil {
		resp.ErrorCode = errcode.Of(err)
		return resp, nil
	}
	for _, e := range elected {
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != e.Topic {
			result := kmsg.NewElectLeadersResponseTopic()
			result.Topic = e.Topic
			resp.Topics = append(resp.Topics, result)
		}
		p := kmsg.NewElectLeadersResponseTopicPartition()
		p.Partition, p.ErrorCode, p.ErrorMessage = e.Partition.Partition, errcode.Of(e.Err), errcode.Message(e.Err)
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return resp, nil
}
