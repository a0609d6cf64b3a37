package web

import (
	"net"
	"net/http"
	"net/netip"
)

// A Browser describes where a request to the console comes from. Headers can only take privileges away.
type Browser struct {
	Peer    netip.Addr // the other end of the connection
	Reached netip.Addr // this end of the connection
	Proxied bool       // the peer says that it is a proxy, so the browser's address is unknown
	Local   bool       // the browser is on this machine, and so is each proxy that says so
}

// BrowserOf describes the sender of a request.
func BrowserOf(r *http.Request) Browser {
	b := Browser{Peer: ipOf(r.RemoteAddr)}
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		b.Reached = ipOf(local.String())
	}
	// A proxy passes on the headers that it does not set itself, so only the two that the manual asks for can make a browser local.
	f := ForwardingOf(r)
	named := hasHeader(r, "X-Forwarded-For", "X-Real-Ip") && !hasHeader(r, "Forwarded")
	b.Proxied, b.Local = f.Proxied, b.Peer.IsLoopback() && b.Reached.IsLoopback() && (!f.Proxied || named && f.FromLoopback())
	return b
}

func ipOf(hostPort string) netip.Addr {
	a, _ := netip.ParseAddrPort(hostPort)
	return a.Addr().Unmap().WithZone("")
}
