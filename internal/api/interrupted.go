package api

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// Clients retry a given error code for some APIs and report it to the application for others, but all of them retry
// after a lost connection. So the connection is closed instead of sending a response that only says that this node is
// shutting down or is no longer the controller. The same applies to metadata that is known to be wrong.

// errInterrupted closes the connection of a request that was interrupted by shutdown or by a disconnect.
const errInterrupted = wire.UnavailableError("the request was interrupted by shutdown or by a disconnect")

// errStale closes the connection instead of directing a client to this broker for a partition whose leadership it
// has resigned.
const errStale = wire.UnavailableError("this broker cannot update its metadata because a disk has stalled")

// checkSendable returns an error if a response must not be sent. It returns rpc.ErrNoController only if ctx is
// reroutable.
func (s *Server) checkSendable(ctx context.Context, resp kmsg.Response, codes *codeFields) error {
	switch v := reflect.ValueOf(resp).Elem(); {
	case errors.Is(ctx.Err(), context.Canceled) && codes.contains(v, kerr.RequestTimedOut.Code):
		return errInterrupted
	case ctx.Value(reroutableKey{}) != nil && codes.contains(v, kerr.NotController.Code, kerr.NotLeaderForPartition.Code):
		return rpc.ErrNoController
	}
	return nil
}

type reroutableKey struct{}

// reroutable marks the context of a request that the caller can retry on another controller.
func reroutable(ctx context.Context) context.Context {
	return context.WithValue(ctx, reroutableKey{}, true)
}

// contains reports whether a response has one of the error codes.
func (f *codeFields) contains(v reflect.Value, codes ...int16) bool {
	if f == nil {
		return false
	}
	if f.code >= 0 && slices.Contains(codes, int16(v.Field(f.code).Int())) {
		return true
	}
	for _, s := range f.slices {
		list := v.Field(s.index)
		for i := range list.Len() {
			if s.fields.contains(list.Index(i), codes...) {
				return true
			}
		}
	}
	return false
}

// shutdownGrace is how long a request to the controller may continue after shutdown has begun. Without it a change would be
// committed but not acknowledged, and the retry would fail, for example with TOPIC_ALREADY_EXISTS.
const shutdownGrace = 500 * time.Millisecond

// withGrace returns a context that ends shutdownGrace after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(shutdownGrace):
			cancel()
		case <-longer.Done():
		}
	})
	return longer, func() {
		stop()
		cancel()
	}
}
