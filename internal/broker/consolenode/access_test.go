package consolenode

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A boundSocket has an address, and accepts nothing.
type boundSocket struct {
	net.Listener
	addr string
}

func (s boundSocket) Addr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(s.addr)) }

func TestConsoleOffersOnlyReachableListeners(t *testing.T) {
	loopback, outer := netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("192.0.2.10")
	local := web.Browser{Peer: loopback, Reached: loopback, Local: true}
	proxied := web.Browser{Peer: loopback, Reached: loopback, Proxied: true}
	remote := web.Browser{Peer: netip.MustParseAddr("192.0.2.1"), Reached: outer}
	f := func(listeners string, from web.Browser, want string) {
		t.Helper()
		c, _, err := config.Parse(nil, "", []string{"listeners=" + listeners, "listener.security.protocol.map=B:PLAINTEXT,L:PLAINTEXT", "inter.broker.listener.name=B"})
		if err != nil {
			t.Fatal(err)
		}
		running := false
		n := &consoleNode{opts: Options{Running: func() bool { return running }}, config: c}
		if _, err := n.Listeners(from); err == nil {
			t.Error("a broker that is not running offers listeners")
		}
		running = true
		var bound []hostenv.Listener
		all, _ := c.Listeners()
		for _, l := range all {
			address := l.Addr()
			if l.Host == "" {
				address = "[::]" + address
			}
			socket := hostenv.Listener{Name: l.Name, Socket: boundSocket{addr: address}}
			bound, n.listeners = append(bound, socket), append(n.listeners, clientListener{l, socket})
		}
		n.opts.Channels = new(channels.Set)
		n.opts.Entrance = n.opts.Channels.Entrance(c, bound, func(netip.Addr) bool { return false })
		offered, err := n.Listeners(from)
		var got string
		for _, l := range offered {
			got += l.Name
		}
		if err == nil && got != want || err != nil && (len(want) <= 2 || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s from %+v: got %q, %v, want %q", listeners, from, got, err, want)
		}
	}
	f("B://127.0.0.1:1", local, "B")
	f("B://127.0.0.1:1", remote, "only clients on the broker's machine")
	f("B://127.0.0.1:1", proxied, "only clients on the broker's machine")
	f("B://:1", remote, "B")
	f("B://:1,L://127.0.0.1:2", remote, "B")
	f("B://:1,L://:2", remote, "L")
	f("B://:1,L://:2", local, "BL")
	f("B://192.0.2.10:1", remote, "B")
	f("B://198.51.100.10:1", remote, "another network interface")
	f("B://198.51.100.10:1", proxied, "B")
	f("B://:1,L://198.51.100.10:2", remote, "reserved for other brokers")
}
