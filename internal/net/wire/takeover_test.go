package wire

import (
	"context"
	"io"
	"net"
	"testing"
	"time"
)

// takeOverAll hands every connection over to serve at its first request.
func takeOverAll(serve func(ctx context.Context, nc net.Conn)) Handler {
	return handlerFunc(func(_ context.Context, r *Request, w *Response) error {
		w.Buf = append(w.Buf, r.Body...)
		w.TakeOver(serve)
		return nil
	})
}

// After the response, the connection belongs to the TakeOver function until that returns.
func TestTakeOver(t *testing.T) {
	_, addr := startServer(t, Config{Handler: takeOverAll(func(_ context.Context, nc net.Conn) {
		var b [3]byte
		if _, err := io.ReadFull(nc, b[:]); err == nil {
			nc.Write(append(b[:], '!'))
		}
	})})
	c := dial(t, addr)
	c.Write(frame(7, []byte("hi")))
	expectResponse(t, c, 7, []byte("hi"))
	c.Write([]byte("raw"))
	if rest, err := io.ReadAll(c); err != nil || string(rest) != "raw!" {
		t.Errorf("%q, %v", rest, err)
	}
}

// A client that sends more bytes before the response is disconnected, because it is unclear which protocol they belong
// to.
func TestTakeOverRejectsEarlyData(t *testing.T) {
	taken := make(chan bool, 1)
	_, addr := startServer(t, Config{Handler: takeOverAll(func(context.Context, net.Conn) { taken <- true })})
	c := dial(t, addr)
	c.Write(append(frame(7, nil), "more"...))
	if _, err := io.ReadAll(c); err != nil && !isDisconnect(err) {
		t.Error(err)
	}
	if len(taken) > 0 {
		t.Error("the connection was handed over")
	}
}

// The context of a TakeOver function is canceled when the client disconnects and when the server shuts down.
func TestTakeOverEnds(t *testing.T) {
	t.Parallel() // it waits for a timer of the server
	ended := make(chan error, 1)
	taken := make(chan bool, 1)
	s, addr := startServer(t, Config{IdleTimeout: time.Millisecond, Handler: takeOverAll(func(ctx context.Context, _ net.Conn) {
		taken <- true
		<-ctx.Done()
		ended <- ctx.Err()
	})})
	hangsUp := dial(t, addr)
	hangsUp.Write(frame(1, nil))
	expectResponse(t, hangsUp, 1, nil)
	<-taken
	hangsUp.Close()
	<-ended

	stays := dial(t, addr)
	stays.Write(frame(2, nil))
	expectResponse(t, stays, 2, nil)
	<-taken
	if err := s.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	<-ended
}
