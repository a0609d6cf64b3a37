package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

const mib = 1 << 20

// A pipeServer serves unbuffered in-memory connections on virtual time.
type pipeServer struct {
	*Server
	t *testing.T

	mu  sync.Mutex
	log bytes.Buffer
}

func withPipeServer(t *testing.T, cfg Config, test func(*testing.T, *pipeServer)) {
	bubble.Test(t, func(t *testing.T) {
		s := &pipeServer{t: t}
		cfg.Logger = slog.New(slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelWarn}))
		s.Server = NewServer(cfg)
		t.Cleanup(func() {
			s.Shutdown(context.Background())
			if stats := s.Stats(); stats.Requests.Bytes != 0 || stats.Responses.Bytes != 0 {
				t.Errorf("memory was not released: %+v, %+v", stats.Requests, stats.Responses)
			}
		})
		test(t, s)
	})
}

func (s *pipeServer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(p)
}

func (s *pipeServer) wantWarnings(limit string, want int) {
	s.t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Count(s.log.String(), "limit="+limit); got != want {
		s.t.Errorf("got %d warnings about %s, want %d:\n%s", got, limit, want, &s.log)
	}
}

func (s *pipeServer) dial() net.Conn {
	client, server := net.Pipe()
	s.t.Cleanup(func() { client.Close() })
	s.open("PIPE", server)
	return client
}

// request sends, in the background, a request of bodySize bytes whose response has responseSize bytes.
func (s *pipeServer) request(bodySize, responseSize int) net.Conn {
	c := s.dial()
	go c.Write(sizedFrame(bodySize, responseSize))
	return c
}

// trickle sends the first atOnce bytes of a request immediately, and then two bytes a second.
func (s *pipeServer) trickle(size, atOnce int) {
	c, request := s.dial(), sizedFrame(size, 0)
	done := make(chan struct{})
	s.t.Cleanup(func() { c.Close(); <-done })
	go func() {
		defer close(done)
		for _, err := c.Write(request[:atOnce]); err == nil; _, err = c.Write([]byte{0}) {
			time.Sleep(time.Second / 2)
		}
	}()
	synctest.Wait()
}

func sizedFrame(bodySize, responseSize int) []byte {
	body := make([]byte, max(bodySize, 4))
	binary.BigEndian.PutUint32(body, uint32(responseSize))
	return frame(1, body)
}

// respondSized reserves memory for the response size that sizedFrame encoded, and builds the response.
func respondSized(_ context.Context, r *Request, w *Response) error {
	size := int(binary.BigEndian.Uint32(r.Body))
	if err := r.Reserve(int64(size)); err != nil {
		return err
	}
	w.Grow(size)
	w.Buf = append(w.Buf, make([]byte, size)...)
	return nil
}

// wantResponse reads a response and returns how long that took.
func wantResponse(t *testing.T, c net.Conn, size int) time.Duration {
	t.Helper()
	began := time.Now()
	c.SetReadDeadline(began.Add(time.Minute))
	expectResponse(t, c, 1, make([]byte, size))
	return time.Since(began)
}

func TestSlowUploadsDoNotDelayOthers(t *testing.T) {
	for name, arrived := range map[string]int{"they have only begun": 100, "they are almost complete": 3*mib - 1000} {
		t.Run(name, func(t *testing.T) {
			withPipeServer(t, Config{Handler: handlerFunc(respondSized), BufferBytes: 8 * mib}, func(t *testing.T, s *pipeServer) {
				for range 12 {
					s.trickle(3*mib, arrived)
				}
				if took := wantResponse(t, s.request(1_000_000, 0), 0); took > 0 {
					t.Errorf("an ordinary request waited for %v", took)
				}
				if got := s.Stats().Requests.Bytes; got > (8+4)*mib {
					t.Errorf("%d bytes are held, want at most the limit and one request", got)
				}
			})
		})
	}
}

func TestSlowUploadsMakeRoom(t *testing.T) {
	withPipeServer(t, Config{Handler: handlerFunc(respondSized), BufferBytes: 4 * mib}, func(t *testing.T, s *pipeServer) {
		s.trickle(mib, mib-1000)
		time.Sleep(time.Minute)
		s.wantWarnings(LimitRequestBytes, 0) // no other request needs its memory yet
		for range 4 {
			s.trickle(mib, mib-1000)
		}
		if took := wantResponse(t, s.request(3*mib, 0), 0); took > 2*(requestGraceSeconds+1)*time.Second {
			t.Errorf("the request waited for %v", took)
		}
		s.wantWarnings(LimitRequestBytes, 1)
	})
}

// Partly read requests are all served, even if they exceed the limit together or alone.
func TestHalfReadRequestsDoNotDeadlock(t *testing.T) {
	withPipeServer(t, Config{Handler: handlerFunc(respondSized), BufferBytes: 2 * mib}, func(t *testing.T, s *pipeServer) {
		request := sizedFrame(5*mib, 0)
		var clients sync.WaitGroup
		for range 8 {
			c := s.dial()
			clients.Go(func() {
				c.Write(request[:200_000])
				time.Sleep(time.Millisecond)
				c.Write(request[200_000:])
				if _, _, err := readResponse(c); err != nil {
					t.Error(err)
				}
			})
		}
		clients.Wait()
		s.wantWarnings(LimitRequestBytes, 0)
	})
}

func TestResponsesShareABudget(t *testing.T) {
	const size = mib
	withPipeServer(t, Config{Handler: handlerFunc(respondSized), ResponseBytes: 4 * mib}, func(t *testing.T, s *pipeServer) {
		var clients []net.Conn
		for range 20 {
			clients = append(clients, s.request(0, size))
			synctest.Wait()
		}
		if got := s.Stats().Responses; got.Bytes > 4*mib+ordinaryMax || got.Waiting != 16 {
			t.Errorf("got %+v, want at most the limit and one response, and 16 requests that wait", got)
		}
		if took := wantResponse(t, s.request(0, 1000), 1000); took > 0 {
			t.Errorf("a small response waited for %v", took)
		}
		for _, c := range clients {
			wantResponse(t, c, size)
		}
		s.wantWarnings(LimitResponseBytes, 0)
	})
}

func TestClientsThatDoNotReadMakeRoom(t *testing.T) {
	withPipeServer(t, Config{Handler: handlerFunc(respondSized), ResponseBytes: 4 * mib}, func(t *testing.T, s *pipeServer) {
		for range 4 {
			s.request(0, mib)
		}
		time.Sleep(time.Minute)
		s.wantWarnings(LimitResponseBytes, 0) // no other request needs their memory yet
		if took := wantResponse(t, s.request(0, 3*mib), 3*mib); took > time.Second {
			t.Errorf("the request waited for %v", took)
		}
		s.wantWarnings(LimitResponseBytes, 1)
		if got := s.Stats().Exceeded[LimitResponseBytes]; got != 4 {
			t.Errorf("%d connections are counted, want 4", got)
		}
	})
}

// A request that holds memory while its client does not read an earlier response counts as slow.
func TestUnreadEarlierResponseMakesRoom(t *testing.T) {
	handler := func(ctx context.Context, r *Request, w *Response) error {
		return errors.Join(respondSized(ctx, r, w), w.Flush())
	}
	withPipeServer(t, Config{Handler: handlerFunc(handler), ResponseBytes: 4 * mib}, func(t *testing.T, s *pipeServer) {
		go s.dial().Write(append(sizedFrame(0, 10), sizedFrame(0, 2*mib)...))
		synctest.Wait()
		s.request(0, 2*mib) // takes the overdraft
		synctest.Wait()
		wantResponse(t, s.request(0, 2*mib), 2*mib)
		synctest.Wait()
		if got := s.Stats().Exceeded[LimitResponseBytes]; got != 2 {
			t.Errorf("%d connections were closed, want both that do not read", got)
		}
	})
}

func TestLastingShortageIsLogged(t *testing.T) {
	handler := func(ctx context.Context, r *Request, w *Response) error {
		err := r.Reserve(2 * mib)
		<-ctx.Done()
		return err
	}
	withPipeServer(t, Config{Handler: handlerFunc(handler), ResponseBytes: mib}, func(t *testing.T, s *pipeServer) {
		s.request(0, 0)
		s.request(0, 0)
		time.Sleep((shortageSeconds - 1) * time.Second)
		s.wantWarnings(LimitResponseBytes, 0)
		time.Sleep(warnInterval * time.Second)
		s.wantWarnings(LimitResponseBytes, 1)
	})
}

// A fetch may wait for weeks, but it is closed when other requests need its memory.
func TestWaitingRequestMakesRoom(t *testing.T) {
	handler := func(ctx context.Context, r *Request, w *Response) error {
		if r.Body[3] == 1 {
			r.BeginWait()
			<-ctx.Done()
		}
		return respondSized(ctx, r, w)
	}
	withPipeServer(t, Config{Handler: handlerFunc(handler), BufferBytes: mib}, func(t *testing.T, s *pipeServer) {
		s.request(3*mib, 1)
		synctest.Wait()
		wantResponse(t, s.request(3*mib, 0), 0)
		s.wantWarnings(LimitRequestBytes, 1)
	})
}

// Requests that wait for each other, as JoinGroup does, are served although they do not fit in memory together.
func TestReleasedRequestsMayWaitForEachOther(t *testing.T) {
	const members = 4
	var joined sync.WaitGroup
	handler := func(_ context.Context, r *Request, _ *Response) error {
		err := r.Reserve(3 * mib)
		r.Release()
		joined.Done()
		joined.Wait()
		return err
	}
	withPipeServer(t, Config{Handler: handlerFunc(handler), BufferBytes: mib, ResponseBytes: mib}, func(t *testing.T, s *pipeServer) {
		joined.Add(members)
		var clients [members]net.Conn
		for i := range clients {
			clients[i] = s.request(2*mib, 0)
		}
		for _, c := range clients {
			wantResponse(t, c, 0)
		}
	})
}

func TestLimitWarningsAreRateLimited(t *testing.T) {
	withPipeServer(t, Config{Handler: handlerFunc(respondSized), MaxRequestSize: 100}, func(t *testing.T, s *pipeServer) {
		for range 3 {
			s.request(200, 0)
		}
		s.wantWarnings(LimitRequestSize, 1)
		time.Sleep((exceededWarnInterval + 1) * time.Second)
		s.request(200, 0)
		s.wantWarnings(LimitRequestSize, 2)
		if got := s.Stats().Exceeded[LimitRequestSize]; got != 4 {
			t.Errorf("%d connections are counted, want 4", got)
		}
	})
}

// Records are read into the response only while memory is plentiful; otherwise they are sent from their files.
func TestInliningNeedsSpareMemory(t *testing.T) {
	p := new(pool)
	p.setSize(8 * mib)
	first, second := &Response{share: &share{pool: p, conn: new(Conn)}}, &Response{share: &share{pool: p, conn: new(Conn)}}
	if !first.mayInline(mib) || second.mayInline(mib) || !second.mayInline(1000) {
		t.Errorf("with %+v", p.stats())
	}
}
