package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// unregisterBroker removes the registration of a decommissioned broker (KIP-631).
func (s *Server) unregisterBroker(ctx context.Context, _ *Request, req *kmsg.UnregisterBrokerRequest) (*kmsg.UnregisterBrokerResponse, error) {
	err := s.Controller.UnregisterBroker(ctx, req.BrokerID)
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
	return resp, nil
}
