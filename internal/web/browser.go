package web

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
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
	b.Proxied = hasHeader(r, "Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip", "Via")
	hops := strings.Split(strings.Join(slices.Concat(r.Header.Values("X-Forwarded-For"), r.Header.Values("X-Real-Ip")), ","), ",")
	remote := hasHeader(r, "Forwarded") || slices.ContainsFunc(hops, func(hop string) bool {
		addr, _ := netip.ParseAddr(strings.TrimSpace(hop))
		return !addr.IsLoopback()
	})
	b.Local = b.Peer.IsLoopback() && b.Reached.IsLoopback() && !(b.Proxied && remote)
	return b
}

func ipOf(hostPort string) netip.Addr {
	a, _ := netip.ParseAddrPort(hostPort)
	return a.Addr().Unmap().WithZone("")
}
