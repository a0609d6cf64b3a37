package admin

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
)

// resettingNode resets its first connections, and responds to the others with an empty plan. It returns its address.
func resettingNode(t *testing.T, resets int) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for n := 0; ; n++ {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			var header [12]byte // size, key, version and correlation ID
			if n < resets {
				conn.(*net.TCPConn).SetLinger(0)
			} else if _, err := io.ReadFull(conn, header[:]); err == nil {
				io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint32(header[:]))-8)
				io.WriteString(conn, "\x00\x00\x00\x06"+string(header[8:])+"{}")
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func TestRecoverRetriesOnceAfterReset(t *testing.T) {
	for resets, succeeds := range []bool{true, true, false} {
		_, err := Brokers{Addresses: []string{resettingNode(t, resets)}}.Recover(t.Context(), recoveryplan.Request{})
		if (err == nil) != succeeds {
			t.Errorf("after %d resets: got error %v, want success %t", resets, err, succeeds)
		}
	}
}
