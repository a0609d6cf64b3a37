package source

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// throttleMax limits the effect of an absurd throttle time.
const throttleMax = 5 * time.Minute

// A throttle delays requests for the throttle time of the previous response (KIP-219). It is safe for concurrent use.
type throttle struct{ until atomic.Pointer[time.Time] }

// observe records the throttle time of a response. In old versions, the broker has delayed the response instead.
func (t *throttle) observe(resp kmsg.Response) {
	if r, ok := resp.(kmsg.ThrottleResponse); ok {
		if millis, clientWaits := r.Throttle(); clientWaits && millis > 0 {
			t.until.Store(new(time.Now().Add(min(time.Duration(millis)*time.Millisecond, throttleMax))))
		}
	}
}

// wait returns when the throttle time has passed, or with an error when one of the contexts ends.
func (t *throttle) wait(ctx, life context.Context) error {
	until := t.until.Load()
	if until == nil {
		return nil
	}
	timer := time.NewTimer(time.Until(*until))
	defer timer.Stop()
	select {
	case <-timer.C:
		t.until.CompareAndSwap(until, nil)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-life.Done():
		return net.ErrClosed
	}
}
