package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// allocateProducerIDs allocates a block of producer IDs to a broker (KIP-730).
func (s *Server) allocateProducerIDs(ctx context.Context, _ *Request, req *kmsg.AllocateProducerIDsRequest) (*kmsg.AllocateProducerIDsResponse, error) {
	resp := kmsg.NewPtrAllocateProducerIDsResponse()
	first, count, err := s.Controller.AllocateProducerIDs(ctx, req.BrokerID, req.BrokerEpoch)
	resp.ErrorCode = errcode.Of(err)
	if err == nil {
		resp.ProducerIDStart, resp.ProducerIDLen = first, int32(count)
	}
	return resp, nil
}
