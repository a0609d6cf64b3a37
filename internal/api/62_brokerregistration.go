package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// brokerRegistration registers a broker at its startup and returns its broker epoch (KIP-631).
func (s *Server) brokerRegistration(ctx context.Context, _ *Request, req *kmsg.BrokerRegistrationRequest) (*kmsg.BrokerRegistrationResponse, error) {
	resp := kmsg.NewPtrBrokerRegistrationResponse()
	resp.BrokerEpoch = -1
	if req.ClusterID != s.ClusterID {
		s.Logger.Warn("rejected the registration of a broker with a different cluster ID", "broker", req.BrokerID, "cluster", req.ClusterID)
		resp.ErrorCode = kerr.InconsistentClusterID.Code
		return resp, nil
	}
	epoch, err := s.Brokers.RegisterBroker(ctx, registrationOf(req))
	resp.ErrorCode = errcode.Of(err)
	if err == nil {
		resp.BrokerEpoch = epoch
	} else if !controller.IsUnavailable(err) {
		s.Logger.Warn("broker registration failed", "broker", req.BrokerID, "err", err)
	}
	return resp, nil
}

func registrationOf(req *kmsg.BrokerRegistrationRequest) controller.Registration {
	r := controller.Registration{ID: req.BrokerID, IncarnationID: uuid.UUID(req.IncarnationID), Rack: req.Rack, PreviousEpoch: req.PreviousBrokerEpoch}
	for _, l := range req.Listeners {
		r.Endpoints = append(r.Endpoints, metadata.BrokerEndpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range req.Features {
		r.Features = append(r.Features, metadata.BrokerFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
	}
	for _, dir := range req.LogDirs {
		r.LogDirs = append(r.LogDirs, uuid.UUID(dir))
	}
	return r
}
