package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unregisterController makes the cluster forget a controller that is gone for good.
func (s *Server) unregisterController(ctx context.Context, _ *Request, req *kmsg.UnregisterControllerRequest) (*kmsg.UnregisterControllerResponse, error) {
	err := s.Controller.UnregisterController(ctx, req.ControllerID)
	return &kmsg.UnregisterControllerResponse{ErrorCode: code(err), ErrorMessage: message(err)}, nil
}
