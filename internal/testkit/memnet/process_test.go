package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func wantReadError(t *testing.T, c net.Conn, want error) {
	t.Helper()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
		t.Errorf("read: %v, want %v", err, want)
	}
}

// listen opens port 1 of a host, and returns a function that connects to it and closes the connection.
func listen(t *testing.T, h *Host) func(from *Host) error {
	l, err := h.Listen(t.Context(), "tcp", ":1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return func(from *Host) error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		c, err := from.Dial(ctx, "tcp", l.Addr().String())
		if err == nil {
			c.Close()
		}
		return err
	}
}

func TestExit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, h := hosts("a", "b")
		dial := listen(t, h[1])
		idle, idleFar := connected(t, h[0], h[1])
		unread, _ := connected(t, h[0], h[1])
		mustWrite(t, idleFar, "last")
		mustWrite(t, unread, "request")
		h[1].Exit()
		wantRead(t, idle, "last")
		wantReadError(t, idle, io.EOF)
		wantReadError(t, unread, syscall.ECONNRESET)
		if err := dial(h[0]); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial: %v, want a refusal", err)
		}
	})
}

func TestFreeze(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, h := hosts("a", "b", "c")
		dialA, dialB := listen(t, h[0]), listen(t, h[1])
		near, far := connected(t, h[0], h[1])
		h[1].Freeze()
		late, lateFar := connected(t, h[2], h[1]) // over a link that did not exist before
		for _, c := range []net.Conn{near, far, late} {
			mustWrite(t, c, "held")
		}
		receivers := []net.Conn{far, near, lateFar}
		for _, c := range receivers {
			wantSilence(t, c)
		}
		if in, out := dialB(h[0]), dialA(h[1]); in != nil || !errors.Is(out, context.DeadlineExceeded) {
			t.Errorf("dial to the frozen host: %v, want success; from it: %v, want a timeout", in, out)
		}
		h[1].Thaw()
		for _, c := range receivers {
			wantRead(t, c, "held")
		}
		h[1].Freeze()
		h[1].Kill()
		wantReadError(t, near, syscall.ECONNRESET)
	})
}

func TestFirewall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, h := hosts("a", "b", "c")
		dialA, dialB := listen(t, h[0]), listen(t, h[1])
		near, far := connected(t, h[0], h[1])
		other, otherFar := connected(t, h[2], h[1])
		n.Link("a", "b").SetRefusing(true)
		if err, others := dialB(h[0]), errors.Join(dialB(h[2]), dialA(h[1])); !errors.Is(err, syscall.ECONNREFUSED) || others != nil {
			t.Errorf("dial over the link: %v, want a refusal; over others: %v, want success", err, others)
		}
		mustWrite(t, near, "open")
		wantRead(t, far, "open")
		h[1].ResetConnections(h[0])
		wantReadError(t, near, syscall.ECONNRESET)
		wantReadError(t, far, syscall.ECONNRESET)
		mustWrite(t, other, "open")
		wantRead(t, otherFar, "open")
		n.Link("a", "b").SetRefusing(false)
		if err := dialB(h[0]); err != nil {
			t.Error(err)
		}
	})
}
