package wire

import (
	"context"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// A response arrives whole if sendfile fails, at once or after it has sent a part of the range.
func TestSendfileFallback(t *testing.T) {
	const size = 3*copyStep + 17
	log := logOf(t, true, size)
	errnos := []error{unix.EINVAL, unix.ENOSYS, unix.EOPNOTSUPP, unix.EPERM, unix.EIO}
	s := NewServer(Config{Handler: handlerFunc(func(_ context.Context, r *Request, w *Response) error {
		errno, part := errnos[r.CorrelationID], 1000*int(r.CorrelationID)
		r.Conn.initWriter()
		wr, sendfile := &r.Conn.wr, r.Conn.wr.sendfile
		wr.sendfile = func(fd uintptr) bool {
			wr.left -= size - part
			done := sendfile(fd)
			wr.left += size - part
			if done {
				wr.err = errno
			}
			return done
		}
		wr.send = func(uintptr) bool {
			wr.err = errnos[r.CorrelationID%4] // only a file causes EIO
			return true
		}
		return w.AppendSlice(sliceOf(t, log, size))
	})})
	defer s.Shutdown(context.Background())
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Serve("PLAINTEXT", ln)
	c := dial(t, ln.Addr().String())
	for i := range errnos {
		if _, err := c.Write(frame(int32(i), nil)); err != nil {
			t.Fatal(err)
		}
		expectResponse(t, c, int32(i), bytesIn(t, log, size))
	}
}
