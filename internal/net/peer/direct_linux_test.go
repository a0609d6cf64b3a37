package peer

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// directPair returns a connection whose socket is direct, and its other end.
func directPair(t *testing.T) (*directConn, net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c := withDirectReads(near).(*directConn)
	t.Cleanup(func() { c.Close() })
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	detach(t, c)
	return c, far
}

func detach(t *testing.T, c *directConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.detachLocked(); err != nil {
		t.Fatal(err)
	}
}

// No byte is lost or repeated when the socket changes between direct and polled, also in the middle of a write that is
// larger than the socket's buffer.
func TestDirectConnKeepsTheStream(t *testing.T) {
	c, far := directPair(t)
	go io.Copy(far, far)
	for _, size := range []int{1, 100, 100_000, 1} {
		for i := range 2 * quickReadsMin {
			sent := bytes.Repeat([]byte{byte(i)}, size)
			if i == quickReadsMin {
				c.quickReads, c.checkAt = quickReadsMin, time.Time{} // the next read chooses the mode
			} else {
				detach(t, c)
			}
			got := make([]byte, size)
			_, err := c.Write(sent)
			if err == nil {
				_, err = io.ReadFull(c, got)
			}
			if err != nil || !bytes.Equal(got, sent) {
				t.Fatalf("echo of %d bytes differs: %v", size, err)
			}
		}
	}

	c, far = directPair(t)
	sent := bytes.Repeat([]byte("0123456"), 2<<20)
	go func() {
		c.Write(sent)
		c.Close()
	}()
	if got, err := io.ReadAll(far); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("received %d of %d bytes: %v", len(got), len(sent), err)
	}
}

func TestDirectReadEnds(t *testing.T) {
	for name, test := range map[string]struct {
		end  func(c, far net.Conn)
		want error
	}{
		"past deadline":   {func(c, _ net.Conn) { c.SetDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded},
		"future deadline": {func(c, _ net.Conn) { c.SetDeadline(time.Now().Add(directWaitMax)) }, os.ErrDeadlineExceeded},
		"closed":          {func(c, _ net.Conn) { c.Close() }, os.ErrClosed},
		"closed remotely": {func(_, far net.Conn) { far.Close() }, io.EOF},
	} {
		for _, concurrently := range []bool{false, true} {
			c, far := directPair(t)
			if concurrently {
				go test.end(c, far)
			} else {
				test.end(c, far)
			}
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, test.want) {
				t.Errorf("%s, concurrently %v: %v", name, concurrently, err)
			}
		}
	}
}
