package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

func pair(t *testing.T) (near, far *Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	wrap := func(nc net.Conn, err error) *Conn {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		return Wrap(nc).(*Conn)
	}
	return wrap(net.Dial("tcp", l.Addr().String())), wrap(l.Accept())
}

// A write that times out on a full socket reports exactly the bytes that arrive.
func TestPartialWrite(t *testing.T) {
	for _, size := range []int{1000, 9000, 100_000} {
		near, far := pair(t)
		piece := bytes.Repeat([]byte("0123456"), size)
		var sent []byte
		var err error
		for err == nil {
			var n int
			near.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
			n, err = near.Write(piece)
			sent = append(sent, piece[:n]...)
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("got %v, want a timeout", err)
		}
		near.CloseWrite()
		got, err := io.ReadAll(far)
		if err != nil || !bytes.Equal(got, sent) {
			t.Fatalf("received %d of %d bytes: %v", len(got), len(sent), err)
		}
	}
}

func TestReadEnds(t *testing.T) {
	f := func(end func(near, far *Conn)) error {
		near, far := pair(t)
		go end(near, far)
		_, err := near.Read(make([]byte, 1))
		return err
	}
	for want, got := range map[error]error{
		os.ErrDeadlineExceeded: f(func(near, _ *Conn) { near.SetDeadline(time.Unix(1, 0)) }),
		net.ErrClosed:          f(func(near, _ *Conn) { near.Close() }),
		io.EOF:                 f(func(_, far *Conn) { far.Close() }),
	} {
		if !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	reset := f(func(_, far *Conn) {
		far.SetLinger(0)
		far.Close()
	})
	if failed, ok := reset.(*net.OpError); !ok || failed.Op != "read" || failed.Timeout() {
		t.Errorf("got %v, want a failed read", reset)
	}
}

func TestNoAllocations(t *testing.T) {
	near, far := pair(t)
	p := make([]byte, 1)
	allocations := testing.AllocsPerRun(100, func() {
		near.Write(p)
		far.Read(p)
	})
	if allocations > 0 {
		t.Errorf("got %v allocations, want 0", allocations)
	}
}
