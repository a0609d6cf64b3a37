package hostenv

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
)

func listenOnIPv6(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skip("this machine has no IPv6: ", err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func portOf(addr net.Addr) string { return fmt.Sprint(":", addr.(*net.TCPAddr).Port) }

func TestLocalhostHasBothAddresses(t *testing.T) {
	listenOnIPv6(t)
	for _, address := range []string{"127.0.0.1:0", "localhost:0"} {
		l, err := DefaultNetwork().Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		dial := func(host string) net.Conn {
			client, err := net.Dial("tcp", host+portOf(l.Addr()))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { client.Close() })
			return client
		}
		for _, host := range []string{"[::1]", "[::1]", "127.0.0.1", "[::1]", "127.0.0.1"} {
			want := "127.0.0.1" + portOf(dial(host).LocalAddr())
			conn, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if _, raw := conn.(syscall.Conn); !raw || conn.RemoteAddr().String() != want || conn.LocalAddr().String() != l.Addr().String() {
				t.Errorf("%s: got a %T from %v to %v, want a socket from %s to %v", host, conn, conn.RemoteAddr(), conn.LocalAddr(), want, l.Addr())
			}
			conn.Close()
		}
		unserved := dial("[::1]")
		l.Close()
		if _, err := unserved.Read(make([]byte, 1)); err == nil {
			t.Error("a connection has outlived its listener")
		}
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v after Close", err)
		}
	}
}

func TestLocalhostWhenIPv6Fails(t *testing.T) {
	f := func(network, address string, failure error, wantAttempts int, wantWarning bool) {
		t.Helper()
		attempts := 0
		l, err := listenOnLocalhost(network, address, func(network, _ string) (net.Listener, error) {
			if network == "tcp6" {
				attempts++
				return nil, failure
			}
			return net.Listen(network, "127.0.0.1:0")
		})
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		WarnOfSharedPort(slog.New(slog.NewTextHandler(&log, nil)), l)
		err = l.Close()
		if err != nil || attempts != wantAttempts || (log.Len() > 0) != wantWarning {
			t.Errorf("got %v, %d attempts and the log %q, want %d attempts", err, attempts, &log, wantAttempts)
		}
	}
	f("tcp", "127.0.0.1:0", syscall.EADDRNOTAVAIL, 1, false)
	f("tcp", "127.0.0.1:9092", syscall.EAFNOSUPPORT, 1, false)
	f("tcp", "127.0.0.1:9092", syscall.EADDRINUSE, 1, true)
	f("tcp", "127.0.0.1:0", syscall.EADDRINUSE, freePortAttempts, true)
	f("tcp4", "127.0.0.1:9092", syscall.EADDRINUSE, 0, false) // another listener is configured for ::1
}
