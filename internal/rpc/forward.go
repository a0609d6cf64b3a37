package rpc

import (
	"context"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Forwarder forwards client requests to the active controller in Envelope requests (KIP-590).
type Forwarder struct{ ActiveController }

// Forward makes one attempt to forward r and returns the body of the controller's response. It returns ErrNoController if
// the other node is unreachable or is not the active controller, and ErrOutcomeUnknown if its response is lost.
func (f Forwarder) Forward(ctx context.Context, r *wire.Request) (body []byte, err error) {
	req := kmsg.NewPtrEnvelopeRequest()
	req.RequestData, req.RequestPrincipal, req.ClientHostAddress = wire.AppendRequest(nil, r), appendPrincipal(nil, &r.Caller), r.Caller.Addr.AsSlice()
	resp, err := f.Change(ctx, req, 0)
	if err != nil {
		return nil, err
	}
	switch envelope := resp.(*kmsg.EnvelopeResponse); envelope.ErrorCode {
	case 0:
		return wire.ParseResponse(envelope.ResponseData, r)
	case kerr.NotController.Code:
		return nil, ErrNoController
	default:
		return nil, kerr.ErrorForCode(envelope.ErrorCode)
	}
}

// appendPrincipal appends the caller's principal in the format of Kafka's DefaultPrincipalData, version 0.
func appendPrincipal(b []byte, c *security.Caller) []byte {
	kind, name := c.Principal.Split()
	b = wire.AppendString(wire.AppendString(append(b, 0, 0), kind, true), name, true)
	return append(kbin.AppendBool(b, c.ByToken), 0)
}
