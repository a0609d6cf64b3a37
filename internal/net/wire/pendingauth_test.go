package wire

import (
	"fmt"
	"net/netip"
	"testing"
)

// A legitimate client is not evicted in the middle of its authentication while other addresses flood the listener.
func TestPendingAuthEviction(t *testing.T) {
	f := func(format string, addresses, bytes, before, during int) {
		t.Helper()
		s := quietServer(t, Config{})
		var pending []*pendingConn
		enter := func(addr string, bytes int) *pendingConn {
			c, _ := piped(t, s)
			c.addr = netip.MustParseAddr(addr)
			v := s.pending.enter(c)
			v.add(bytes)
			pending = append(pending, v)
			return v
		}
		flood := func(count int) {
			for range count {
				enter(fmt.Sprintf(format, len(pending)%addresses), bytes)
			}
		}
		flood(before)
		legitimate := enter("2001:db8:ffff::1", 4<<10)
		flood(during)
		if err := legitimate.leave(); err != nil || s.pending.all.bytes > DefaultPendingBytes {
			t.Errorf("%s: got %v, with %d pending bytes", format, err, s.pending.all.bytes)
		}
		for _, v := range pending {
			v.leave()
		}
		if l := &s.pending; l.all.bytes+len(l.byAddr)+len(l.heavy) != 0 {
			t.Errorf("%s: %d bytes, %d addresses and %d heavy addresses are left", format, l.all.bytes, len(l.byAddr), len(l.heavy))
		}
	}
	f("10.0.0.%d", 3, 500<<10, 0, 300)
	f("10.0.0.%d", 200, 500<<10, 0, 300)
	f("2001:db8::%x", 9000, 60<<10, 0, 2000)
	f("2001:db8:%x::", 9000, 0, 8200, 100) // each holds fewer bytes than the legitimate client
}
