package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/telemetry"
)

// pushTelemetry records a client's metrics for /metrics.
func (s *Server) pushTelemetry(ctx context.Context, r *Request, req *kmsg.PushTelemetryRequest) (*kmsg.PushTelemetryResponse, error) {
	resp := kmsg.NewPtrPushTelemetryResponse()
	resp.ErrorCode = errcode.Of(s.Telemetry.Push(ctx, telemetryClient(r, req.ClientInstanceID), telemetry.Push{
		SubscriptionID: req.SubscriptionID, Terminating: req.Terminating, Compression: req.CompressionType, Metrics: req.Metrics,
	}))
	return resp, nil
}
