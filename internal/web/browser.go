package web

import (
	"crypto/x509"
	"net"
	"net/http"
	"net/netip"
)

// A Browser describes where an HTTP request comes from. Headers can only take privileges away.
type Browser struct {
	Peer    netip.Addr // the other end of the connection
	Reached netip.Addr // this end of the connection
	Proxied bool       // the peer says that it is a proxy, so the browser's address is unknown
	Local   bool       // the browser is on this machine, and so is each proxy that says so
}

// Addr returns the sender's address, which is invalid behind a proxy.
func (b Browser) Addr() netip.Addr {
	if b.Proxied {
		return netip.Addr{}
	}
	return b.Peer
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

// A Remote describes a program that has sent a request. Unlike the console, the broker can act on its certificate.
type Remote struct {
	Browser
	Certificates []*x509.Certificate // the chain that it presented in the TLS handshake, if any
}

// RemoteOf describes the sender of a request. A program behind a proxy is never local.
func RemoteOf(r *http.Request) Remote {
	remote := Remote{Browser: BrowserOf(r)}
	remote.Local = remote.Local && !remote.Proxied
	if r.TLS != nil {
		remote.Certificates = r.TLS.PeerCertificates
	}
	return remote
}

func ipOf(hostPort string) netip.Addr {
	a, _ := netip.ParseAddrPort(hostPort)
	return a.Addr().Unmap().WithZone("")
}
