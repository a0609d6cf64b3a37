package api

import (
	"context"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/telemetry"
)

// getTelemetrySubscriptions tells a client which metrics to push (KIP-714). Kafka advertises this API only if it has a
// telemetry receiver, and gregor only if the cluster has a subscription. Both always serve it.
func (s *Server) getTelemetrySubscriptions(_ context.Context, r *Request, req *kmsg.GetTelemetrySubscriptionsRequest) (*kmsg.GetTelemetrySubscriptionsResponse, error) {
	resp := kmsg.NewPtrGetTelemetrySubscriptionsResponse()
	client := telemetryClient(r, req.ClientInstanceID)
	if client.Instance.IsZero() {
		client.Instance = uuid.From(s.Random)
	}
	subscription, err := s.Telemetry.Subscribe(client)
	if err != nil {
		resp.ErrorCode = errcode.Of(err)
		return resp, nil
	}
	resp.ClientInstanceID, resp.SubscriptionID, resp.RequestedMetrics = client.Instance, subscription.ID, subscription.Metrics
	if client.Software == "kgo" && len(resp.RequestedMetrics) == 1 && resp.RequestedMetrics[0] == "*" {
		resp.RequestedMetrics = []string{"*", ""} // franz-go takes "*" for a prefix, and the empty prefix matches every name
	}
	resp.AcceptedCompressionTypes = []int8{4, 3, 1, 2} // zstd, lz4, gzip, snappy
	resp.PushIntervalMillis, resp.TelemetryMaxBytes = int32(subscription.Interval.Milliseconds()), int32(s.Telemetry.PushBytesMax())
	resp.DeltaTemporality = true
	return resp, nil
}

func telemetryClient(r *Request, instance uuid.UUID) telemetry.Client {
	c := telemetry.Client{Instance: instance, ID: r.ClientID, Principal: string(r.Caller.Principal)}
	var remote netip.AddrPort
	if r.Conn != nil {
		software := r.Conn.Software()
		c.Software, c.SoftwareVersion = software.Name, software.Version
		remote, _ = netip.ParseAddrPort(r.Conn.RemoteAddr().String()) // a simulated network may have no ports
	}
	c.Address = netip.AddrPortFrom(r.Caller.Addr, remote.Port())
	return c
}
