package consolenode

import (
	"strings"
	"testing"
)

func TestBoundAddress(t *testing.T) {
	f := func(listeners, machine, want string) {
		t.Helper()
		got, err := boundAddress(listeners, "HOST", machine)
		if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s on %s: got %q, %v, want %q", listeners, machine, got, err, want)
		}
	}
	f("B://:1, host://:2", "n2", "n2:2")
	f("HOST://0.0.0.0:2", "n2", "n2:2")
	f("HOST://[::]:2", "2001:db8::2", "[2001:db8::2]:2")
	f("HOST://:::2", "n2", "n2:2")
	f("HOST://192.0.2.2:2", "n2", "192.0.2.2:2")
	f("HOST://127.0.0.1:2", "localhost", "127.0.0.1:2")
	f("HOST://localhost:2", "n2", "loopback")
	f("HOST://:0", "n2", "no fixed port")
	f("B://:1,HOST", "n2", "does not have")
}
