package wire

import (
	"errors"
	"time"
)

// Mute stops the connection from reading its next request for the throttle time. The response is not delayed (KIP-219).
func (r *Request) Mute(throttle time.Duration) { r.mutedUntil = time.Now().Add(throttle) }

var errMutedTooLong = errors.New("the quota throttle time exceeds connections.max.idle.ms")

// waitMuted flushes the responses and waits until the throttle time has passed, or the quota is raised or removed. If
// the client disconnects meanwhile, the requests that it has already sent are still handled.
func (c *Conn) waitMuted() error {
	throttle, tooLong := time.Until(c.req.mutedUntil), error(nil)
	if limit := c.server.cfg.IdleTimeout; limit >= 0 && throttle > limit {
		throttle, tooLong = limit, errMutedTooLong
	}
	c.req.mutedUntil = time.Time{}
	over := time.NewTimer(throttle)
	defer over.Stop()
	if err := c.flush(); err != nil {
		return err
	}
	c.in.releaseIfEmpty()
	c.busy.Store(true) // makes the reaper check whether the client has disconnected
	defer c.busy.Store(false)
	for {
		eased, changed := c.req.Account.Eased()
		if eased {
			c.touch()
			return nil
		}
		select {
		case <-changed:
		case <-over.C:
			c.touch()
			return tooLong
		case <-c.ctx.Done():
			return nil
		}
	}
}
