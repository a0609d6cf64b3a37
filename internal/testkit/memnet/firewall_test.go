package memnet

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestBlockPort(t *testing.T) {
	f := func(action Action, wantDial, wantRead, wantReadAfter error) {
		bubble.Test(t, func(t *testing.T) {
			want := func(what string, got, want error) {
				t.Helper()
				if !errors.Is(got, want) {
					t.Fatalf("action %d, %s: got %v, want %v", action, what, got, want)
				}
			}
			listen := func(h *Host, address string) net.Listener {
				l, err := h.Listen(t.Context(), "tcp", address)
				want("listening", err, nil)
				return l
			}
			dial := func(h *Host, address string, wantErr error) net.Conn {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				c, err := h.Dial(ctx, "tcp", address)
				want("dialing "+address, err, wantErr)
				return c
			}
			var n Network
			a, b := n.AddHost("a"), n.AddHost("b")
			blocked := listen(b, ":1")
			listen(b, ":2")
			listen(a, ":1")
			near := dial(a, "b:1", nil)
			far, err := blocked.Accept()
			want("accepting", err, nil)
			read := func() error {
				_ = far.SetReadDeadline(time.Now().Add(time.Second))
				_, err := far.Read(make([]byte, 1))
				return err
			}

			unblock := n.BlockPort("a", "b", 1, action)
			_, _ = near.Write([]byte{1}) // fails after a reset
			n.BlockPort("a", "b", 1, action)()
			dial(a, "b:1", wantDial)
			dial(a, "b:2", nil)
			dial(b, "a:1", nil)
			want("reading", read(), wantRead)

			unblock()
			dial(a, "b:1", nil)
			want("reading afterwards", read(), wantReadAfter)
		})
	}
	f(Drop, context.DeadlineExceeded, os.ErrDeadlineExceeded, nil)
	f(Reject, syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.ECONNRESET)
}
