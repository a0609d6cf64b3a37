package wire

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// quietServer returns a server without listeners. Tests advance its tick themselves.
func quietServer(t *testing.T, cfg Config) *Server {
	t.Helper()
	cfg.Handler = handlerFunc(echo)
	s := NewServer(cfg)
	t.Cleanup(func() { s.Shutdown(context.Background()) })
	return s
}

// piped returns both ends of a server connection over a pipe.
func piped(t *testing.T, s *Server) (c *Conn, client net.Conn) {
	t.Helper()
	client, server := net.Pipe()
	c = s.newConn("PIPE", server)
	t.Cleanup(func() { client.Close(); server.Close(); c.cancel() })
	return c, client
}

func TestIdlerThan(t *testing.T) {
	s := quietServer(t, Config{})
	f := func(tick, number, otherTick, otherNumber int64, want bool) {
		t.Helper()
		a, b := &Conn{server: s, number: number}, &Conn{server: s, number: otherNumber}
		a.lastTick.Store(tick)
		b.lastTick.Store(otherTick)
		if got := a.idlerThan(b); got != want {
			t.Errorf("tick %d, number %d and tick %d, number %d: got %v", tick, number, otherTick, otherNumber, got)
		}
	}
	f(1, 9, 2, 1, true)
	f(2, 1, 1, 9, false)
	f(1, 1, 1, 2, true)
	f(1, 2, 1, 1, false)
	f(1, 1, 1, 1, false)
}

// A descriptor shortage is logged at most once a minute.
func TestDescriptorWarningInterval(t *testing.T) {
	var log bytes.Buffer
	s := quietServer(t, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	lines := 0
	f := func(tick int64, warns bool) {
		t.Helper()
		s.tick.Store(tick)
		s.warnOfDescriptors("test", nil)
		if warns {
			lines++
		}
		if got := strings.Count(log.String(), "\n"); got != lines {
			t.Errorf("tick %d: %d lines, want %d", tick, got, lines)
		}
	}
	f(0, true)
	f(1, false)
	f(warnInterval-1, false)
	f(warnInterval, true)
	f(2*warnInterval-1, false)
	f(3*warnInterval, true)
}

// Each rejected connection is logged, except that rejections for lack of descriptors share one warning.
func TestRejectionsAreLogged(t *testing.T) {
	f := func(limits ConnectionLimits, want string, count int) {
		t.Helper()
		var log bytes.Buffer
		s := quietServer(t, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		s.Limit(limits)
		if limits.Descriptors > 0 {
			c, _ := piped(t, s)
			c.busy.Store(true)
			if err := s.add(c); err != nil {
				t.Fatal(err)
			}
			defer func() { s.remove(c); s.wg.Done() }()
		}
		for range 3 {
			client, server := net.Pipe()
			s.open("PIPE", server)
			if _, err := client.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("%+v: got %v, want the connection to be rejected", limits, err)
			}
			client.Close()
		}
		if got := strings.Count(log.String(), want); got != count {
			t.Errorf("%+v: %d lines say %q, want %d:\n%s", limits, got, want, count, log.String())
		}
	}
	f(ConnectionLimits{All: 9, PerIP: 0}, `msg="connection rejected"`, 3)
	f(ConnectionLimits{All: 9, PerIP: 9, Descriptors: 1}, "rejecting new connections", 1)
	f(ConnectionLimits{All: 9, PerIP: 9, Descriptors: 1}, `msg="connection rejected"`, 0)
}

// An address is removed from the counts when its last connection closes.
func TestAddressesAreForgotten(t *testing.T) {
	s := quietServer(t, Config{})
	a, _ := piped(t, s)
	b, _ := piped(t, s)
	want := func(n, addresses int) {
		t.Helper()
		if s.mu.perIP[a.addr] != n || len(s.mu.perIP) != addresses {
			t.Errorf("got %v, want %d connections of %d addresses", s.mu.perIP, n, addresses)
		}
	}
	for _, c := range []*Conn{a, b} {
		if err := s.add(c); err != nil {
			t.Fatal(err)
		}
		defer s.wg.Done()
	}
	want(2, 1)
	s.remove(a)
	want(1, 1)
	s.remove(b)
	want(0, 0)
}

// The reaper closes idle and stalled connections, but not busy ones.
func TestReap(t *testing.T) {
	f := func(name string, timeout time.Duration, idle int64, state func(*Conn), killed bool) {
		t.Helper()
		s := quietServer(t, Config{IdleTimeout: timeout})
		c, _ := piped(t, s)
		if state != nil {
			state(c)
		}
		c.reap(c.lastTick.Load()+idle, 30)
		if got := s.killed.Load() > 0; got != killed || c.ctx.Err() != nil {
			t.Errorf("%s, idle for %d s of %v: killed %v, %v", name, idle, timeout, got, c.ctx.Err())
		}
	}
	long := func(c *Conn) { c.readingLong.Store(true) }
	busy := func(c *Conn) { c.busy.Store(true) }
	queued := func(c *Conn) { c.queued.Store(1) }
	f("idle", 5*time.Second, 5, nil, false)
	f("idle", 5*time.Second, 6, nil, true)
	f("idle, no limit", -1, 1<<20, nil, false)
	f("a long frame", time.Hour, 30, long, false)
	f("a long frame", time.Hour, 31, long, true)
	f("busy", 5*time.Second, 99, busy, false)
	f("queued", 5*time.Second, 99, queued, false)
}

// The reaper cancels the request of a client that has disconnected, after a short delay. It leaves a connected client
// alone.
func TestReapHungUp(t *testing.T) {
	s := quietServer(t, Config{})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client := dial(t, ln.Addr().String())
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	c := s.newConn("TCP", server)
	defer c.cancel()
	c.busy.Store(true)
	f := func(name string, idle int64, gone bool) {
		t.Helper()
		c.reap(c.lastTick.Load()+idle, 30)
		if got := c.ctx.Err() != nil; got != gone {
			t.Errorf("%s, idle for %d s: canceled %v", name, idle, got)
		}
	}
	f("there", 2, false)
	client.Close()
	for !c.hungUp() { // wait for the kernel to deliver the FIN
		runtime.Gosched()
	}
	f("gone", 1, false)
	f("gone", 2, true)
}

// EOF between two requests is a clean end. EOF inside a request is unexpected.
func TestNeedAtTheEnd(t *testing.T) {
	f := func(sent string, want error) {
		t.Helper()
		s := quietServer(t, Config{})
		c, client := piped(t, s)
		go func() { io.WriteString(client, sent); client.Close() }()
		if err := c.need(4); !errors.Is(err, want) || want == nil && string(c.in.buffered()) != sent {
			t.Errorf("%q: got %v, %q", sent, err, c.in.buffered())
		}
		c.in.release()
	}
	f("", io.EOF)
	f("abc", io.ErrUnexpectedEOF)
	f("abcd", nil)
}

func TestIsPipelined(t *testing.T) {
	f := func(frames, r, w int, want bool) {
		t.Helper()
		if got := (&input{frames: frames, r: r, w: w}).pipelined(); got != want {
			t.Errorf("%d frames since a read, bytes %d to %d: got %v", frames, r, w, got)
		}
	}
	f(1, 10, 10, false)
	f(0, 0, 0, false)
	f(2, 10, 10, true)
	f(1, 10, 11, true)
}

// A request of exactly the maximum size is accepted.
func TestLargestRequest(t *testing.T) {
	f := func(limit, size int, ok bool) {
		t.Helper()
		s := quietServer(t, Config{MaxRequestSize: limit})
		c, client := piped(t, s)
		go client.Write(frame(1, make([]byte, size-14)))
		if got, err := c.next(); (err == nil) != ok || ok && len(got) != size {
			t.Errorf("limit %d, %d bytes: got %d, %v", limit, size, len(got), err)
		}
		c.endFrame()
		c.in.release()
	}
	f(100, 100, true)
	f(100, 101, false)
	f(200_000, 200_000, true)
	f(200_000, 200_001, false)
}

// A buffer has at least the requested capacity and returns to the pool of its class.
func TestBufferClasses(t *testing.T) {
	for i := range bufferPools {
		bufferPools[i] = sync.Pool{} // drop the buffers of other tests
	}
	for _, class := range bufferClasses {
		for _, n := range []int{class - 1, class} {
			if b := getBuffer(n); cap(b.b) != class || len(b.b) != 0 {
				t.Errorf("%d bytes: got a buffer of %d", n, cap(b.b))
			}
		}
	}
	largest := bufferClasses[len(bufferClasses)-1]
	if b := getBuffer(largest + 1); cap(b.b) != largest+1 {
		t.Errorf("%d bytes: got a buffer of %d", largest+1, cap(b.b))
	}
	putBuffer(&buffer{make([]byte, 0, 100)}) // smaller than every class
	for range 20 {
		if b := getBuffer(1); cap(b.b) < bufferClasses[0] {
			t.Fatalf("got a buffer of %d", cap(b.b))
		}
	}
}

func TestConnectionLimitsMath(t *testing.T) {
	s := quietServer(t, Config{})
	c, _ := piped(t, s)
	f := func(limits ConnectionLimits, want error) {
		t.Helper()
		s.Limit(limits)
		s.mu.Lock()
		defer s.mu.Unlock()
		if got := s.rejectionLocked(c); got != want {
			t.Errorf("%+v: got %v, want %v", limits, got, want)
		}
	}
	f(ConnectionLimits{All: 1, PerIP: 1}, nil)
	f(ConnectionLimits{All: 1, PerIP: 0}, errConnectionsPerIP)
	f(ConnectionLimits{All: math.MaxInt, PerIP: math.MaxInt, Descriptors: 1}, nil)
}
