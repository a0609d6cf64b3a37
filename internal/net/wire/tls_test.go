package wire

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// testTLS is a TLSContext whose configuration serves both sides.
type testTLS struct{ *tls.Config }

func (c testTLS) Server() *tls.Config { return c.Config }

func (testTLS) Principal(tls.ConnectionState) (security.Principal, error) { return "User:t", nil }

func tlsSecurity(t *testing.T) (map[string]*ListenerSecurity, *tls.Config) {
	ca, _ := certs.NewCA("ca")
	cert, key, _ := ca.Issue(certs.Leaf{Name: "t"})
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	c := testTLS{&tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}}
	return map[string]*ListenerSecurity{"PLAINTEXT": {Protocol: security.SSL, TLS: func() TLSContext { return c }}}, c.Config
}

// Connections share pooled buffers but never receive each other's bytes (CVE-2026-35554). Incomplete ClientHello
// messages do not block other handshakes.
func TestEchoThroughTLS(t *testing.T) {
	listeners, config := tlsSecurity(t)
	s, addr := startServer(t, Config{Handler: handlerFunc(echo), Security: listeners})
	for range 2 * cap(s.handshakes) {
		dial(t, addr).Write([]byte{22, 3, 1, 1, 0, 1})
	}
	var clients sync.WaitGroup
	for n := range byte(8) {
		c := tls.Client(dial(t, addr), config)
		body := func(i int32) []byte { return bytes.Repeat([]byte{n, byte(i)}, 1<<(i%20)) }
		clients.Go(func() {
			for i := range int32(40) {
				c.Write(frame(i, body(i)))
			}
			c.CloseWrite()
		})
		clients.Go(func() {
			for i := range int32(40) {
				if got, b, err := readResponse(c); got != i || !bytes.Equal(b, body(i)) {
					t.Errorf("client %d, request %d: got response %d of %d bytes, %v", n, i, got, len(b), err)
				}
			}
		})
	}
	clients.Wait()
}

type countedConn struct {
	net.Conn
	writes atomic.Int32
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestRecordsAreGathered(t *testing.T) {
	listeners, config := tlsSecurity(t)
	client, server := net.Pipe()
	defer client.Close()
	socket, c, body := &countedConn{Conn: server}, tls.Client(client, config), make([]byte, 1<<20)
	quietServer(t, Config{Security: listeners}).open("PLAINTEXT", socket)
	c.Write(frame(1, body))
	expectResponse(t, c, 1, body)
	if n := socket.writes.Load(); n > 7 {
		t.Errorf("got %d writes for the handshake and 65 records, want at most 7", n)
	}
}

// A client may end TLS together with its last request and leave the TCP connection open (KAFKA-21341).
func TestCloseNotifyEndsTheConnection(t *testing.T) {
	listeners, config := tlsSecurity(t)
	_, addr := startServer(t, Config{Handler: handlerFunc(echo), Security: listeners})
	c := tls.Client(dial(t, addr), config)
	c.Write(frame(1, nil))
	c.CloseWrite()
	if _, _, err := readResponse(c); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("got %v, want %v", err, io.EOF)
	}
}

// With TLS, records pass through a buffer. After a failed read, its earlier content must not complete the response
// (KAFKA-21280).
func TestTruncatedSliceClosesTLSConnection(t *testing.T) {
	listeners, config := tlsSecurity(t)
	log := logOf(t, true, 300_000)
	truncating := func(_ context.Context, _ *Request, w *Response) error {
		sl := sliceOf(t, log, 200_000)
		if _, err := log.TruncateTo(0); err != nil {
			return err
		}
		return w.AppendSlice(sl)
	}
	_, addr := startServer(t, Config{Handler: handlerFunc(truncating), Security: listeners})
	c := tls.Client(dial(t, addr), config)
	c.Write(frame(1, nil))
	if _, _, err := readResponse(c); err == nil || os.IsTimeout(err) {
		t.Errorf("got %v, want a closed connection", err)
	}
}
