package wire

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// deferredMax is how many responses a connection may queue before it stops reading requests.
const deferredMax = 64

// queuedUnchargedMax is the size of the largest queued response that does not count against Memory.ResponseBytes.
const queuedUnchargedMax = 4 << 10

// A Conn is a client connection. Its exported methods are safe for concurrent use, unless they say otherwise.
type Conn struct {
	server   *Server
	listener string
	nc       net.Conn        // the socket
	raw      syscall.RawConn // the descriptor of nc, or nil if it has none
	addr     netip.Addr

	// Set before the first request.
	security *ListenerSecurity // nil for PLAINTEXT
	pending  *pendingConn      // nil once the client has authenticated
	stream   net.Conn          // carries the frames: nc, or TLS on top of nc
	tls      *transport        // nil without TLS

	ctx    context.Context // canceled when the connection ends
	cancel context.CancelFunc

	// Owned by the reading goroutine.
	session     Session // nil if no re-authentication can follow
	failed      bool    // an authentication failure has been counted
	in          input
	rd          reader
	wr          writer      // owned by the responder while responses are queued
	short       shortWriter // owned like wr
	byRecord    bool        // owned like wr; see send
	out         Response
	req         Request
	reserved    reservation
	state       State  // see SetState
	client      string // the last client ID, cached to avoid an allocation per request
	unpipelined int    // consecutive requests that the client did not pipeline

	queue  chan *Response // deferred responses and those after them; nil until needed
	queued atomic.Int32   // responses in queue or being sent by the responder
	done   chan struct{}  // closed by the responder when it ends

	software    atomic.Pointer[Software]
	principal   atomic.Pointer[security.Principal] // that of req.Caller, for other goroutines
	pinned      atomic.Bool                        // see Request.Pin
	application atomic.Bool                        // see Request.MarkApplication
	node        atomic.Bool                        // see Config.IsNode
	cost        int64                              // the fixed memory, or 0 once displaced; guarded by Server.mu
	number      int64                              // sequence number of the accept; set before the connection is served
	displaced   bool                               // closed to make room for another connection; guarded by Server.mu

	// Read by the reaper: the tick of the last read, whether a request is being handled, and whether a long frame is
	// being read.
	lastTick     atomic.Int64
	busy         atomic.Bool
	hadRequest   atomic.Bool // the client has sent at least one request
	served       atomic.Bool // a request other than ApiVersions has a response
	readingLong  atomic.Bool
	buffers      atomic.Int64 // see countBuffers
	buffersSince atomic.Int64 // the tick since which buffers is not 0
	reauth       reauth
	credential   credential
}

// Software is the name and version that a client reports in ApiVersions.
type Software struct{ Name, Version string }

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.nc.RemoteAddr() }

// Context returns a context that is canceled when the connection ends.
func (c *Conn) Context() context.Context { return c.ctx }

// IsNode reports whether the connection is that of another node; see Config.IsNode.
func (c *Conn) IsNode() bool { return c.node.Load() }

// setCaller sets the caller of the following requests.
func (c *Conn) setCaller(caller security.Caller) {
	c.req.Caller = caller
	c.principal.Store(&caller.Principal)
}

// DisconnectUser closes a user's connections to the same server and returns their number. It leaves c open, and the
// connections of nodes.
func (c *Conn) DisconnectUser(user security.Principal) (closed int) {
	return c.server.disconnect(func(other *Conn) bool {
		p := other.principal.Load()
		isOfUser := p != nil && *p == user
		return isOfUser && other != c && !other.IsNode()
	})
}

// clientTextMax limits the length in bytes of texts that clients choose and that the broker keeps for its metrics.
const clientTextMax = 100

// ClipClientText returns the start of a text that a client has chosen. The result shares the memory of text.
func ClipClientText(text string) string { return text[:min(len(text), clientTextMax)] }

// SetSoftware records the start of the client's software name and version.
func (c *Conn) SetSoftware(s Software) {
	s.Name = strings.Clone(ClipClientText(s.Name))
	s.Version = strings.Clone(ClipClientText(s.Version))
	c.software.Store(&s)
}

// Software returns the client's software name and version, or the zero value if the client has not reported them.
func (c *Conn) Software() Software {
	if s := c.software.Load(); s != nil {
		return *s
	}
	return Software{}
}

// A State is what a Handler remembers about a connection.
type State interface {
	// Closed is called after the last request.
	Closed()
}

// SetState stores the Handler's state of the connection. Like State, it may be called only from Handler.Handle.
func (c *Conn) SetState(state State) { c.state = state }

// State returns the value of the last SetState, or nil.
func (c *Conn) State() State { return c.state }

// serve runs until the connection ends.
func (c *Conn) serve() {
	var err error
	authErr := c.admit()
	if authErr == nil {
		err = c.loop()
	}
	if c.reauth.missed.Load() {
		err = c.endSession(errAuthTimeout)
	}
	flushErr := c.flush()
	if err == nil {
		err = flushErr
	}
	if c.queue != nil {
		close(c.queue)
		<-c.done
	}
	c.resetIfUnserved(cmp.Or(authErr, err))
	c.cancel()
	c.stream.Close()
	c.leaveGroup()
	if c.state != nil {
		c.state.Closed()
	}
	c.endFrame()
	c.in.release()
	c.out.release()
	c.setBuffers(0)
	if limit, ok := errors.AsType[*LimitError](err); ok && limit.Limit == LimitRequestSize {
		c.reportLimit(limit, nil) // the header was not read
	} else if ok {
		c.reportLimit(limit, &c.req)
	} else if err != nil && !isDisconnect(err) {
		if count := c.server.closings.due(c.addr, c.server.tick.Load()); count > 0 { // at most once a second per address
			c.server.cfg.Logger.Info("connection closed", "client", c.nc.RemoteAddr(), "listener", c.listener, "count", count, "err", err)
		}
	}
}

// reset ends a connection that the server cannot serve now with a TCP reset, and reports whether it was still open. All
// clients retry after a reset. franz-go takes an orderly close before the first response for a wrong security protocol, and
// fails the records that it has buffered.
func (c *Conn) reset() bool {
	if tcp, ok := c.nc.(interface{ SetLinger(int) error }); ok {
		tcp.SetLinger(0)
	}
	return c.nc.Close() == nil
}

// resetIfUnserved resets a connection that ends with err before it was served, unless the client is at fault. Later, a
// reset could discard responses that the client has not received yet.
func (c *Conn) resetIfUnserved(err error) {
	_, unavailable := errors.AsType[UnavailableError](err)
	stopped := c.ctx.Err() != nil || c.server.closing.Load()
	if !c.served.Load() && (unavailable || stopped) {
		c.reset()
	}
}

// An UnavailableError is an error with which a Handler ends a connection so that the client retries, here or at another node.
type UnavailableError string

func (e UnavailableError) Error() string { return string(e) }

// ErrStarting is the error of a Handler that cannot serve yet. It is not logged.
const ErrStarting = UnavailableError("still starting up")

// isDisconnect reports whether err is an ordinary end of a connection, which is not worth logging.
func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled) ||
		errors.Is(err, ErrStarting) || errors.Is(err, errRejected) || err == errTakenOver || err == errAuthLogged || err == errCredentialEnded ||
		errors.Is(err, os.ErrDeadlineExceeded) || neterr.Broken(err)
}

// touch records activity of the client.
func (c *Conn) touch() { c.lastTick.Store(c.server.tick.Load()) }

func (c *Conn) loop() error {
	for {
		frame, err := c.next()
		if err != nil {
			return err
		}
		c.busy.Store(true)
		c.countBuffers(true)
		if !c.hadRequest.Load() {
			c.hadRequest.Store(true)
		}
		err = c.dispatch(frame)
		c.busy.Store(false)
		c.endFrame()
		if err == nil && !c.req.mutedUntil.IsZero() {
			err = c.waitMuted()
		}
		if err != nil {
			return err
		}
		if c.server.closing.Load() {
			return nil
		}
	}
}

// next returns the next frame without its size prefix. The frame is valid until endFrame.
func (c *Conn) next() ([]byte, error) {
	if err := c.need(4); err != nil {
		return nil, err
	}
	size := int(int32(binary.BigEndian.Uint32(c.in.buffered())))
	if size < 0 || size > c.server.cfg.MaxRequestSize {
		return nil, &LimitError{LimitRequestSize, sizeError(size, c.server.cfg.MaxRequestSize).Error()}
	}
	if 4+size > readBufferSize {
		return c.longFrame(size)
	}
	if err := c.need(4 + size); err != nil {
		return nil, err
	}
	c.in.shrink()
	frame := c.in.buffered()[4 : 4+size : 4+size]
	c.in.r += 4 + size
	c.in.frames++
	return frame, nil
}

// handle passes one request to the Handler, and buffers, sends or queues the response.
func (c *Conn) handle(frame []byte) error {
	r := &c.req
	clientID, err := parseHeader(frame, r)
	if err != nil {
		return err
	}
	if err := c.credential.beginRequest(r.Key); err != nil {
		return err
	}
	isNewClient := c.client != string(clientID)
	if isNewClient {
		c.client = string(clientID)
	}
	r.ClientID, r.Listener, r.Conn, r.Received = c.client, c.listener, c, metrics.StartStopwatch()
	if isNewClient {
		c.identify(r)
	}
	r.Spooled = c.in.spooled
	if r.Spooled != nil {
		r.Size = c.in.spooledSize
	}
	c.out.begin(r.CorrelationID, r.responseHasTags())
	long := c.in.long != nil
	c.reserved.open = true
	err = c.server.cfg.Handler.Handle(c.ctx, r, &c.out)
	r.Body = nil
	r.Spooled = nil
	c.endFrame() // release it now, so that a client that does not read the response does not also hold the request's memory
	queued := c.queued.Load() > 0
	c.unpipelined++
	if queued || c.in.pipelined() || long {
		c.unpipelined = 0
	}
	if err != nil || c.out.dropped {
		c.out.rewind()
	}
	if queued {
		c.settle(queuedUnchargedMax)
	} else {
		c.settle(unchargedMax)
	}
	switch {
	case err != nil || c.out.dropped:
		return err
	case c.out.takeOver != nil:
		c.served.Store(true)
		return c.handOver()
	case queued, c.out.deferred != nil && c.unpipelined < unpipelinedMin:
		return c.enqueue()
	case c.out.deferred != nil:
		if err := c.finish(); err != nil {
			c.out.rewind()
			return err
		}
	}
	c.out.end()
	if r.Key != apiVersionsKey && !c.served.Load() {
		c.served.Store(true)
	}
	if len(c.out.Buf) >= flushSize || len(c.out.files) > 0 || c.out.share.holds() {
		return c.flush()
	}
	return nil
}

var (
	errTakenOver = errors.New("the connection was taken over")
	errEarlyData = errors.New("the client sent more bytes before the response that switches protocols")
)

// handOver sends the response and passes the connection to the function given to Response.TakeOver. The connection
// stays marked as busy meanwhile, so that it is not closed as idle.
func (c *Conn) handOver() error {
	if c.queued.Load() > 0 || c.in.r < c.in.w {
		c.out.rewind()
		return errEarlyData
	}
	serve := c.out.takeOver
	c.out.end()
	if err := c.flush(); err != nil {
		return err
	}
	c.endFrame()
	c.in.release()
	c.setBuffers(0)
	c.node.Store(true) // only a voter can take a connection over
	if c.tls != nil {
		c.tls.reader = nil
	}
	serve(c.ctx, c.stream)
	return errTakenOver
}

// unpipelinedMin is how many consecutive responses a client must have waited for before the connection assumes that it
// will also wait for the next one.
const unpipelinedMin = 8

// finish completes a deferred response on the reading goroutine. The client is not expected to send anything meanwhile,
// so passing the response to the responder would only add latency.
func (c *Conn) finish() error {
	if err := c.out.Flush(); err != nil {
		return err
	}
	return c.out.deferred.Finish(c.ctx, &c.out)
}

// flush sends all buffered responses and releases the buffer.
func (c *Conn) flush() error {
	if len(c.out.Buf) == 0 {
		return nil
	}
	c.countBuffers(c.in.r < c.in.w || c.busy.Load())
	err := c.send(&c.out, len(c.out.Buf))
	c.out.release()
	return err
}

// flushHead sends the responses that precede the current one. While it blocks, the current request holds its memory
// only because the client is not reading, so that time counts against the client.
func (c *Conn) flushHead(upTo int) error {
	in, out := &c.in.share, c.out.share
	inSince, outSince := in.idleSince.Load(), out.idleSince.Load()
	in.beginIdle()
	out.beginIdle()
	err := c.send(&c.out, upTo)
	in.idleSince.Store(inSince)
	out.idleSince.Store(outSince)
	return err
}
