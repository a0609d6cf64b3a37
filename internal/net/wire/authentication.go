package wire

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// AuthTimeout limits the time for the TLS handshake and SASL authentication together, and for a re-authentication.
// Kafka allows connections.max.idle.ms.
const AuthTimeout = 30 * time.Second

// A ListenerSecurity holds the TLS and SASL settings of a listener, which a connection must satisfy before its requests
// reach the Handler. It also holds the listener's authentication metrics. (Kafka class ChannelBuilder.)
type ListenerSecurity struct {
	Protocol     security.Protocol
	TLS          func() TLSContext     // returns the current certificates; only with TLS
	NewSession   func(Request) Session // takes the fields that all requests of the connection share; only with SASL
	FrameMax     int                   // sasl.server.max.receive.size
	FailureDelay time.Duration         // connection.failed.authentication.delay.ms

	Auths, Reauths AuthCounts
	Expired        atomic.Int64      // connections closed with ErrSessionExpired
	NoReauth       atomic.Int64      // authentications of clients that do not support re-authentication
	ReauthLatency  metrics.Histogram // latency of successful re-authentications
}

// AuthCounts counts the results of authentications or re-authentications.
type AuthCounts struct{ Successful, Failed atomic.Int64 }

// A TLSContext is a snapshot of a listener's certificates and principal mapping rules.
type TLSContext interface {
	Server() *tls.Config
	Principal(tls.ConnectionState) (security.Principal, error)
}

// A Session is the SASL state of one connection. It sees each frame before the Handler does.
type Session interface {
	// Step processes a frame, which it must not retain. An error closes the connection after the response, if any, has
	// been sent.
	Step(ctx context.Context, frame []byte) (Step, error)

	// Expect returns the error that every frame of the given size would cause, or nil. It lets the connection reject a
	// long frame without reading it.
	Expect(size int) error
}

// A Step is the result of passing a frame to a Session.
type Step struct {
	Pass     bool             // the frame is an ordinary request for the Handler
	Response []byte           // a frame without its size prefix, or nil
	Caller   *security.Caller // set if the frame completed an authentication
	Group    *sessions.Group  // with Caller: ends the connection with its credential; may be nil
	Final    bool             // the session never expires, so the Session need not see further frames
	NoReauth bool             // the client does not support re-authentication

	// Rejected is the reason why authentication failed, if Response reports the failure and the client is expected to
	// reply once more. Many clients disconnect instead.
	Rejected error
}

// ErrSessionExpired is returned by a Session whose client did not re-authenticate in time (KIP-368).
var ErrSessionExpired = errors.New("the SASL session expired and the client did not re-authenticate (connections.max.reauth.ms)")

// admit authenticates the client and counts the result.
func (c *Conn) admit() error {
	c.setCaller(security.Caller{Principal: security.Anonymous, Addr: c.addr})
	if c.security == nil {
		return nil
	}
	c.req.Protocol, c.req.Listener, c.req.Conn = c.security.Protocol, c.listener, c
	t := &transport{Conn: c.nc, pending: c.pending}
	err := c.authenticate(t)
	if evicted := t.pending.leave(); evicted != nil {
		err = evicted
	}
	if err != nil {
		c.recordAuthFailure(err)
		return err
	}
	c.pending, t.pending, t.reader = nil, nil, c
	c.security.Auths.Successful.Add(1)
	c.joinGroup()
	return nil
}

func (c *Conn) authenticate(t *transport) error {
	var in io.Reader = t
	if c.security.Protocol.TLS() {
		if err := c.handshake(t); err != nil {
			return fmt.Errorf("TLS handshake: %w", err)
		}
		in = c.stream
	}
	if !c.security.Protocol.SASL() {
		return nil
	}
	c.session = c.security.NewSession(c.req)
	for {
		frame, err := readAuthFrame(in, c.security.FrameMax)
		if err != nil {
			return err
		}
		step, err := c.step(frame)
		flushErr := c.flush()
		if err == nil { // flush now, while the authentication timeout applies
			err = flushErr
		}
		if err == nil && step.Caller != nil && step.NoReauth {
			c.security.NoReauth.Add(1)
		}
		if err != nil || step.Caller != nil {
			return err
		}
	}
}

// readAuthFrame reads one frame from an unauthenticated client. It uses no pooled buffer, allocates only for bytes that
// have arrived, and does not read past the frame.
func readAuthFrame(in io.Reader, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return nil, err
	}
	size := int(int32(binary.BigEndian.Uint32(head[:])))
	if size < 0 || size > limit {
		return nil, sizeError(size, limit)
	}
	var frame bytes.Buffer
	_, err := io.CopyN(&frame, in, int64(size))
	return frame.Bytes(), err
}

func sizeError(size, limit int) error {
	if size>>16 == 0x1603 { // the start of a TLS handshake record
		return errors.New("the client started a TLS handshake on a listener without TLS; check the client's security.protocol")
	}
	return fmt.Errorf("invalid request size: %d bytes, limit is %d", size, limit)
}

// step passes a frame to the Session and appends its response after any outstanding responses.
func (c *Conn) step(frame []byte) (Step, error) {
	step, err := c.session.Step(c.ctx, frame)
	if err != nil && err != ErrSessionExpired {
		select {
		case <-time.After(c.security.FailureDelay):
		case <-c.ctx.Done():
		}
	}
	if step.Rejected != nil {
		c.recordAuthFailure(step.Rejected)
	}
	if step.Caller != nil {
		c.setCaller(*step.Caller)
		c.credential.group = step.Group
	}
	if step.Final {
		c.session = nil
	}
	if step.Response == nil {
		return step, err
	}
	c.out.beginFrame()
	c.out.Buf = append(c.out.Buf, step.Response...)
	c.out.end()
	if c.queued.Load() > 0 {
		err = errors.Join(err, c.enqueue())
	}
	return step, err
}

// errAuthLogged ends a connection whose authentication failure has already been counted and logged.
var errAuthLogged = errors.New("authentication failed")

// dispatch passes a frame to the Handler, unless it belongs to a re-authentication or the session has expired.
func (c *Conn) dispatch(frame []byte) error {
	if c.session == nil {
		return c.handle(frame)
	}
	step, err := c.step(frame)
	switch {
	case err != nil:
		return c.endSession(err)
	case step.Pass:
		return c.handle(frame)
	case step.Caller != nil:
		c.joinGroup()
		c.reauth.due.Store(0)
		c.security.Reauths.Successful.Add(1)
		c.security.ReauthLatency.Observe(time.Since(c.reauth.began))
	case c.reauth.due.Load() == 0:
		c.reauth.began = time.Now()
		c.reauth.due.Store(c.server.tick.Load() + authTicks)
	}
	return nil
}

// endSession counts the error of a Session and returns the error with which to close the connection.
func (c *Conn) endSession(err error) error {
	if err == ErrSessionExpired {
		c.security.Expired.Add(1)
		return err
	}
	c.recordAuthFailure(err)
	return errAuthLogged
}

const authTicks = int64(AuthTimeout / time.Second)

// A reauth tracks a re-authentication in progress.
type reauth struct {
	began time.Time // owned by the reading goroutine

	// Read by the reaper.
	due    atomic.Int64 // the deadline as a tick; 0 if none is in progress
	missed atomic.Bool
}

// reapReauth closes the connection if its re-authentication takes too long. The deadline is extended while responses
// are queued, because the SASL responses are queued after them, and a JoinGroup can take minutes.
func (c *Conn) reapReauth(now int64) {
	switch due := c.reauth.due.Load(); {
	case due == 0:
	case c.queued.Load() > 0:
		c.reauth.due.CompareAndSwap(due, now+authTicks)
	case now > due:
		c.reauth.missed.Store(true)
		c.cancel()
		c.nc.Close()
	}
}

// recordAuthFailure counts a failed authentication and logs it, at most once a second per address. A client that only
// disconnects is not counted.
func (c *Conn) recordAuthFailure(err error) {
	if c.failed || isDisconnect(err) {
		return
	}
	c.failed = true
	if c.pending != nil {
		c.security.Auths.Failed.Add(1)
	} else {
		c.security.Reauths.Failed.Add(1)
	}
	if count := c.server.failures.due(c.addr, c.server.tick.Load()); count > 0 {
		c.server.cfg.Logger.Info("authentication failed", "listener", c.listener, "client", c.nc.RemoteAddr(), "count", count, "err", fmt.Sprintf("%.1000s", err))
	}
}
