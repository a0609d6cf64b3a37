package wire

import (
	"errors"
	"time"
)

// Mute says that the connection's next request is not to be looked at until a pause is over. The answer does not wait (KIP-219).
func (r *Request) Mute(pause time.Duration) { r.mutedUntil = time.Now().Add(pause) }

var errMutedTooLong = errors.New("it is throttled for longer than connections.max.idle.ms")

// sitOut sends the answers, and waits while the connection is muted, or until its quota is raised or removed.
// What a client that hangs up has sent before is still handled.
func (c *Conn) sitOut() error {
	pause, tooLong := time.Until(c.req.mutedUntil), error(nil)
	if limit := c.server.cfg.IdleTimeout; limit >= 0 && pause > limit {
		pause, tooLong = limit, errMutedTooLong
	}
	c.req.mutedUntil = time.Time{}
	over := time.NewTimer(pause)
	defer over.Stop()
	if err := c.flush(); err != nil {
		return err
	}
	c.in.releaseIfEmpty()
	c.busy.Store(true) // the reaper looks whether the client is there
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
