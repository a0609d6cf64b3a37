package wire

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// A Handler processes requests. It is called concurrently, but with only one request of each connection at a time.
type Handler interface {
	// Handle appends the response body to w.Buf. It may block. ctx is canceled when the connection closes or the server
	// shuts down. An error closes the connection without a response.
	Handle(ctx context.Context, r *Request, w *Response) error
}

// A Config holds the settings of a Server. A zero field selects the default, which is Kafka's if Kafka has one.
type Config struct {
	Handler            Handler
	Security           map[string]*ListenerSecurity // by listener name; a listener without an entry is PLAINTEXT
	MaxRequestSize     int                          // socket.request.max.bytes
	IdleTimeout        time.Duration                // connections.max.idle.ms; negative: never
	Spool              Spooler                      // takes Produce requests above Memory.HeldMax; may be nil
	SendBufferBytes    int                          // socket buffer size; 0 lets the kernel decide
	ReceiveBufferBytes int                          // socket buffer size; 0 lets the kernel decide
	Logger             *slog.Logger
	Disk               *diskqueue.Queue // limits the threads in sendfile; may be nil

	Memory // until Server.SetMemory

	// State counts and limits the memory of the connections. It may be nil.
	State *statebudget.Account
	// IsNode reports whether a request comes from another node. It is called when a connection has a new client ID, and may be nil.
	IsNode func(*Request) bool
}

// How many seconds a client may take to send a long request, or to read a large response, while other requests are
// waiting for memory.
const (
	requestGraceSeconds  = 5
	responseGraceSeconds = 2
)

func (c Config) withDefaults() Config {
	if c.MaxRequestSize == 0 {
		c.MaxRequestSize = 100 << 20
	}
	if c.IdleTimeout == 0 {
		c.IdleTimeout = 10 * time.Minute
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// A Server accepts connections on any number of listeners and serves them with one Handler.
type Server struct {
	cfg     Config
	closing atomic.Bool
	tick    atomic.Int64 // seconds since NewServer, advanced by the reaper
	killed  atomic.Int64 // connections that the reaper closed
	warned  atomic.Int64 // one more than the tick of the last descriptor warning; 0 if there was none

	displacedTotal atomic.Int64
	gathering      atomic.Int64 // connections that are sending a large response with TLS

	heldMax             atomic.Int64 // Memory.HeldMax
	requests, responses pool
	exceeded            exceeded

	// The sum of Conn.buffers, its limit, and the signal for the reaper that it is exceeded.
	buffers, buffersMax atomic.Int64
	buffersShort        chan struct{}

	pending    pendingAuth
	failures   failures
	closings   failures      // connections that ended with an error
	handshakes chan struct{} // semaphore for TLS handshakes that are using the CPU

	ctx    context.Context // canceled at shutdown
	cancel context.CancelFunc
	wg     sync.WaitGroup // accept loops, connections, the reaper

	room sync.Cond // uses mu; signaled when a connection closes or the limits change

	// Invariant: perIP and the open counts in byListener each add up to len(conns), and perIP has no zero entry. They
	// include displaced connections, whereas the limits All and Descriptors do not.
	mu struct {
		sync.Mutex
		listeners  []net.Listener
		conns      map[*Conn]struct{}
		perIP      map[netip.Addr]int
		limits     ConnectionLimits
		byListener map[string]*listenerCount
		accepted   int64
		displaced  int        // connections in conns that were displaced but have not exited yet
		held       int        // throttled connections, which are not in conns; see holdLocked
		rate       quota.Rate // connection rate of all listeners except the protected one
		cost       fixedCost
		accounted  connectionUse // in Config.State, in addition to cost
	}
}

// NewServer returns a Server without listeners. The caller must call Shutdown.
func NewServer(cfg Config) *Server {
	s := &Server{cfg: cfg.withDefaults()}
	s.room.L = &s.mu
	s.buffersShort = make(chan struct{}, 1)
	s.pending.byAddr, s.pending.heavy = map[netip.Addr]*pendingQueue{}, map[*pendingQueue]bool{}
	s.handshakes = make(chan struct{}, max(runtime.GOMAXPROCS(0)-1, 1))
	s.requests.graceSeconds, s.responses.graceSeconds = requestGraceSeconds, responseGraceSeconds
	s.SetMemory(cfg.Memory)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.conns = map[*Conn]struct{}{}
	s.mu.perIP = map[netip.Addr]int{}
	s.mu.limits = ConnectionLimits{All: math.MaxInt, PerIP: math.MaxInt}
	s.mu.byListener = map[string]*listenerCount{}
	s.wg.Go(s.reap)
	return s
}

// Serve accepts connections from ln in a new goroutine until Shutdown, which closes ln. name is the listener's name in
// Kafka's listeners setting.
func (s *Server) Serve(name string, ln net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing.Load() {
		ln.Close()
		return
	}
	s.mu.listeners = append(s.mu.listeners, ln)
	s.countLocked(name)
	s.wg.Go(func() { s.accept(name, ln) })
}

func (s *Server) accept(name string, ln net.Listener) {
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			s.open(name, nc)
		case errors.Is(err, net.ErrClosed):
			return
		default: // most likely out of file descriptors
			s.warnOfDescriptors("cannot accept connections", err)
			s.makeRoom()
			if !s.sleep(50 * time.Millisecond) {
				return
			}
		}
	}
}

// sleep waits for d and reports whether the server is still running.
func (s *Server) sleep(d time.Duration) bool {
	return backoff.Sleep(s.ctx, d) == nil
}

// open waits for the connection limits and then starts to serve nc, or closes it if it is rejected.
func (s *Server) open(name string, nc net.Conn) {
	c := s.newConn(name, nc)
	if !s.pace(c) {
		return
	}
	if err := s.add(c); err != nil {
		switch err {
		case errClosing:
			c.reset()
		case errDescriptors:
			s.warnOfDescriptors("rejecting new connections", err)
		case errMemory:
			c.reset()
			s.cfg.State.Warn(s.cfg.Logger, s.cfg.State.Full(), statebudget.Creator{})
		default:
			s.cfg.Logger.Warn("connection rejected", "client", nc.RemoteAddr(), "listener", name, "err", err)
		}
		c.cancel()
		nc.Close()
		return
	}
	go func() {
		defer s.wg.Done()
		defer s.remove(c)
		c.serve()
	}()
}

func (s *Server) newConn(name string, nc net.Conn) *Conn {
	c := &Conn{server: s, listener: name, nc: nc, stream: nc, addr: addrOf(nc), security: s.cfg.Security[name]}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.in.share.pool, c.in.share.conn = &s.requests, c
	c.out.flush, c.out.share = c.flushHead, &share{pool: &s.responses, conn: c}
	if tcp := socketOf(nc); tcp != nil {
		c.raw = rawConn(tcp)
		if s.cfg.SendBufferBytes > 0 {
			tcp.SetWriteBuffer(s.cfg.SendBufferBytes)
		}
		if s.cfg.ReceiveBufferBytes > 0 {
			tcp.SetReadBuffer(s.cfg.ReceiveBufferBytes)
		}
	}
	c.initReader()
	c.initWriter()
	c.touch()
	return c
}

// An AliasedConn is a TCP connection that reports other addresses than its own. Unlike other wrappers, it keeps the
// server's direct use of the socket.
type AliasedConn struct {
	*net.TCPConn
	Local, Remote net.Addr
}

// LocalAddr implements net.Conn.
func (c *AliasedConn) LocalAddr() net.Addr { return c.Local }

// RemoteAddr implements net.Conn.
func (c *AliasedConn) RemoteAddr() net.Addr { return c.Remote }

// socketOf returns the socket of a connection, or nil if the server must use the methods of net.Conn.
func socketOf(nc net.Conn) *net.TCPConn {
	if aliased, ok := nc.(*AliasedConn); ok {
		return aliased.TCPConn
	}
	tcp, _ := nc.(*net.TCPConn)
	return tcp
}

func addrOf(nc net.Conn) netip.Addr {
	if a, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		return a.AddrPort().Addr().Unmap().WithZone("") // limits and quotas ignore the zone, as in Kafka
	}
	return netip.Addr{}
}

// countLocked returns the counters of a listener.
func (s *Server) countLocked(listener string) *listenerCount {
	count := s.mu.byListener[listener]
	if count == nil {
		count = &listenerCount{}
		s.mu.byListener[listener] = count
	}
	return count
}

func (s *Server) add(c *Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	count := s.countLocked(c.listener)
	s.awaitRoomLocked(c.listener)
	if err := s.rejectionLocked(c); err != nil {
		count.rejected++
		return err
	}
	s.protectLocked(c.listener)
	c.touch() // time spent waiting for room is not idle time
	count.open++
	count.accepted++
	s.mu.accepted++
	c.number = s.mu.accepted
	s.mu.conns[c] = struct{}{}
	s.mu.perIP[c.addr]++
	s.chargeLocked(c, c.initialCost())
	if c.security != nil {
		c.pending = s.pending.enter(c) // now, so that the next connection can displace it
	}
	s.wg.Add(1)
	return nil
}

func (s *Server) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.conns, c)
	s.chargeLocked(c, -c.cost)
	s.countLocked(c.listener).open--
	s.room.Broadcast()
	if c.displaced {
		s.mu.displaced--
	}
	s.mu.perIP[c.addr]--
	if s.mu.perIP[c.addr] == 0 {
		delete(s.mu.perIP, c.addr)
	}
}

// How many seconds a long frame may make no progress. It holds pool memory, so it gets less time than an idle
// connection. It gets even less while another frame is waiting for memory, so that clients that announce large frames
// and send nothing cannot block others.
const (
	stalledAfter          = 30
	stalledAfterContended = 1
)

// reap is the reaper goroutine. Once a second, it closes idle and stalled connections, and cancels the requests of
// clients that have disconnected.
func (s *Server) reap() {
	requests, responses := shortage{limit: LimitRequestBytes}, shortage{limit: LimitResponseBytes}
	for s.awaitTick() {
		now, stalled := s.tick.Add(1), int64(stalledAfter)
		if s.requests.exhausted() {
			stalled = stalledAfterContended
		}
		var use connectionUse
		s.mu.Lock()
		for c := range s.mu.conns {
			c.reap(now, stalled)
			c.reapReauth(now)
			c.reapCredential(now)
			use.add(c)
		}
		s.accountLocked(use)
		s.closeIdleLocked(&use)
		s.accountLocked(use)
		s.mu.Unlock()
		if most := s.buffersMax.Load(); most > 0 && use.buffers > most {
			s.limitBuffers()
		}
		evict(s.requests.victims(now), LimitRequestBytes, "is slow to send its request or waits in a fetch")
		evict(s.responses.victims(now), LimitResponseBytes, "is slow to read its response or waits in a fetch")
		requests.observe(s.cfg.Logger, now, s.requests.stats())
		responses.observe(s.cfg.Logger, now, s.responses.stats())
	}
}

// awaitTick waits for the next second, and reports whether the server is still running. Meanwhile it limits the buffers,
// which can grow much faster.
func (s *Server) awaitTick() bool {
	timer := time.NewTimer(periodic.Delay(time.Second))
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			return true
		case <-s.ctx.Done():
			return false
		case <-s.buffersShort:
			s.limitBuffers()
		}
	}
}

// evict closes connections whose memory other requests are waiting for.
func evict(victims []victim, limit, why string) {
	for _, v := range victims {
		if v.conn.nc.Close() == nil { // it was still open
			v.conn.reportLimit(&LimitError{limit, fmt.Sprintf("memory is exhausted, and the client holds %d bytes while it %s", v.held, why)}, nil)
		}
		v.conn.cancel()
	}
}

func (c *Conn) reap(now, stalled int64) {
	idle := now - c.lastTick.Load()
	limit := c.server.cfg.IdleTimeout
	switch {
	case c.readingLong.Load() && idle > stalled:
		if c.kill() {
			c.reportLimit(&LimitError{LimitRequestBytes, fmt.Sprintf("the client has sent nothing for %d s in the middle of a large request", idle)}, nil)
		}
	case c.busy.Load() || c.queued.Load() > 0:
		if idle > 1 && c.hungUp() {
			c.cancel()
		}
	case limit >= 0 && time.Duration(idle)*time.Second > limit:
		c.kill()
	}
}

// kill closes the socket, which stops the connection's goroutine. It reports whether the socket was still open.
func (c *Conn) kill() bool {
	wasOpen := c.nc.Close() == nil
	if wasOpen {
		c.server.killed.Add(1)
	}
	return wasOpen
}

// hungUp reports whether the client has closed its end and left no unread bytes.
func (c *Conn) hungUp() bool {
	if c.raw == nil {
		return false
	}
	gone := false
	c.raw.Control(func(fd uintptr) { gone = atEOF(fd) })
	return gone
}

// Shutdown closes the listeners, cancels the context of every request, and lets running handlers finish. It waits for
// all connections to end until ctx is done, and then closes the remaining ones.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closing.Store(true)
	s.room.Broadcast()
	for _, ln := range s.mu.listeners {
		ln.Close()
	}
	for c := range s.mu.conns {
		c.nc.SetReadDeadline(time.Unix(1, 0)) // wakes a connection that is waiting for a request
	}
	s.mu.Unlock()
	s.cancel()

	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	for c := range s.mu.conns {
		c.nc.Close()
	}
	s.mu.Unlock()
	<-done
	return ctx.Err()
}

// DisconnectAll resets all open connections, cancels their requests, and returns their number. The server continues to accept
// new connections.
func (s *Server) DisconnectAll() (closed int) {
	return s.disconnect(func(*Conn) bool { return true })
}

// DisconnectUnpinned is like DisconnectAll, but leaves the connections open on which Request.Pin was called.
func (s *Server) DisconnectUnpinned() (closed int) {
	return s.disconnect(func(c *Conn) bool { return !c.pinned.Load() })
}

func (s *Server) disconnect(selects func(*Conn) bool) (closed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if !selects(c) {
			continue
		}
		if c.reset() {
			closed++
		}
		c.cancel()
	}
	return closed
}
