package wire

import (
	"fmt"
	"net/netip"
	"testing"
)

// Others send much, from one address after the other, while an honest client is in the middle of its login.
func TestWhoLeavesTheLobby(t *testing.T) {
	f := func(format string, addresses, bytes, before, during int) {
		t.Helper()
		s := quietServer(t, Config{})
		var visits []*visit
		enter := func(addr string, bytes int) *visit {
			c, _ := piped(t, s)
			c.addr = netip.MustParseAddr(addr)
			v := s.lobby.enter(c)
			v.add(bytes)
			visits = append(visits, v)
			return v
		}
		flood := func(count int) {
			for range count {
				enter(fmt.Sprintf(format, len(visits)%addresses), bytes)
			}
		}
		flood(before)
		honest := enter("2001:db8:ffff::1", 4<<10)
		flood(during)
		if err := honest.leave(); err != nil || s.lobby.all.bytes > lobbyBytes {
			t.Errorf("%s: got %v, with %d bytes in the lobby", format, err, s.lobby.all.bytes)
		}
		for _, v := range visits {
			v.leave()
		}
		if l := &s.lobby; l.all.bytes+len(l.byAddr)+len(l.crowds) != 0 {
			t.Errorf("%s: %d bytes, %d addresses and %d crowds are left", format, l.all.bytes, len(l.byAddr), len(l.crowds))
		}
	}
	f("10.0.0.%d", 3, 500<<10, 0, 300)
	f("10.0.0.%d", 200, 500<<10, 0, 300)
	f("2001:db8::%x", 9000, 60<<10, 0, 2000)
	f("2001:db8:%x::", 9000, 0, 8200, 100) // each holds less than the honest one
}
