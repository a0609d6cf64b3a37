package wire

import (
	"bytes"
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"testing"
)

// A recordingServer keeps the end of what it reads, as a transport does.
type recordingServer struct {
	net.Conn
	last lastBytes
}

func (c *recordingServer) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 3)])
	c.last.add(p[:n])
	return n, err
}

// A plainAlertClient replaces all that follows its ClientHello by an alert without encryption, as OpenSSL sends it.
type plainAlertClient struct {
	net.Conn
	alert  byte
	writes int
}

func (c *plainAlertClient) Write(p []byte) (int, error) {
	c.writes++
	if c.writes == 1 || c.alert == 0 {
		return c.Conn.Write(p)
	}
	c.Conn.Write([]byte{21, 3, 3, 0, 2, 2, c.alert})
	return 0, net.ErrClosed
}

func TestClientThatRejectsTheCertificate(t *testing.T) {
	_, config := tlsSecurity(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	const distrust = "does not trust this listener's certificate"
	for alert, want := range map[byte][]string{
		0:  {distrust, "bad certificate"}, // Go's own alert, which is encrypted
		48: {distrust, "unknown certificate authority"},
		51: {distrust},
		80: {"remote error: tls: internal error"},
	} {
		go tls.Client(&plainAlertClient{Conn: dial(t, listener.Addr().String()), alert: alert}, &tls.Config{ServerName: "t"}).Handshake()
		socket, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		server := &recordingServer{Conn: socket}
		err = tls.Server(server, config).Handshake()
		socket.Close()
		got := explainHandshake(err, server.last).Error()
		lacks := slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(got, part) })
		if lacks || strings.Contains(got, distrust) != (want[0] == distrust) {
			t.Errorf("alert %d: got %q, want %q", alert, got, want)
		}
	}
}

func TestLastBytes(t *testing.T) {
	var last lastBytes
	sent := make([]byte, len(last))
	for size := range 12 {
		p := []byte("abcdefghijkl")[:size]
		last.add(p)
		if sent = append(sent, p...); !bytes.HasSuffix(sent, last[:]) {
			t.Errorf("after %q: got %q", sent, last)
		}
	}
}
