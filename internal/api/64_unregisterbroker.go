package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unregisterBroker makes the cluster forget a broker that is gone for good. (KIP-631)
func (s *Server) unregisterBroker(ctx context.Context, _ *Request, req *kmsg.UnregisterBrokerRequest) (*kmsg.UnregisterBrokerResponse, error) {
	err := s.Controller.UnregisterBroker(ctx, req.BrokerID)
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	resp.ErrorCode, resp.ErrorMessage = code(err), message(err)
	return resp, nil
}
