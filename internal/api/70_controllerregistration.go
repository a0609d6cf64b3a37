package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// controllerRegistration registers a controller at its startup (KIP-919).
func (s *Server) controllerRegistration(ctx context.Context, _ *Request, req *kmsg.ControllerRegistrationRequest) (*kmsg.ControllerRegistrationResponse, error) {
	r := &metadata.RegisterControllerRecord{ControllerID: req.ControllerID, IncarnationID: req.IncarnationID}
	for _, l := range req.Listeners {
		r.EndPoints = append(r.EndPoints, metadata.ControllerEndpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range req.Features {
		r.Features = append(r.Features, metadata.ControllerFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
	}
	err := s.Brokers.RegisterController(ctx, r)
	return &kmsg.ControllerRegistrationResponse{ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}, nil
}
