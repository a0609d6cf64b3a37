package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// unregisterController removes the registration of a decommissioned controller.
func (s *Server) unregisterController(ctx context.Context, _ *Request, req *kmsg.UnregisterControllerRequest) (*kmsg.UnregisterControllerResponse, error) {
	var err error
	if req.ControllerID == s.NodeID && s.isActiveController() {
		err = errcode.New(kerr.InvalidRequest, fmt.Sprintf("controller %d is the active controller and cannot be unregistered: stop it first", s.NodeID))
	} else {
		err = s.Controller.UnregisterController(ctx, req.ControllerID)
	}
	return &kmsg.UnregisterControllerResponse{ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}, nil
}

// isActiveController reports whether this node runs the active controller.
func (s *Server) isActiveController() bool { return !s.Mode.Clustered() || s.Active.Leads() }
