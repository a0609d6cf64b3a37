package web

import (
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// This file decides whether a request may carry a user's credentials, for the console and the schema registry.

// HostName returns the canonical form of the name or address in a Host header.
func HostName(header string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: header}).Hostname()), ".")
}

// IsLoopback reports whether a result of HostName always means the client's own machine.
func IsLoopback(host string) bool {
	addr, _ := netip.ParseAddr(host)
	return addr.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// OverTLS reports whether the client uses HTTPS, to this server or to a proxy. If a proxy names the client's scheme,
// its own connection to this server does not count.
func OverTLS(r *http.Request) bool {
	schemes := ForwardingOf(r).Schemes
	if schemes == nil {
		return r.TLS != nil
	}
	return !slices.ContainsFunc(schemes, func(scheme string) bool { return scheme != "https" })
}

// Confidential reports whether the client's traffic is encrypted or goes to its own machine, as with an SSH tunnel or
// a container's published port. It trusts the headers, because a client that falsifies them exposes only its own traffic.
//
// Proxies often replace Host with this server's own address, so a proxy must also say that the client is on loopback.
func Confidential(r *http.Request) bool {
	f := ForwardingOf(r)
	hosts := f.Hosts
	if hosts == nil {
		hosts = []string{r.Host}
	}
	remote := slices.ContainsFunc(hosts, func(host string) bool { return !IsLoopback(HostName(host)) })
	return OverTLS(r) || !remote && (!f.Proxied || f.FromLoopback())
}

// CheckTransport returns an error with the remedy unless a request is Confidential. tlsKey is the key that turns on TLS for
// the server, or "" if it has none.
func CheckTransport(r *http.Request, tlsKey string) error {
	if Confidential(r) {
		return nil
	}
	const risk = "so credentials and data could be read on the network"
	switch f := ForwardingOf(r); {
	case f.Schemes != nil:
		return errors.New("a proxy says that this connection is not encrypted, " + risk + ": use HTTPS to the proxy")
	case f.Proxied:
		return errors.New("this request has come through a proxy or with HTTP/1.0, and is not encrypted as far as gregor can tell, " + risk +
			": use HTTPS to the proxy, and make it send X-Forwarded-Proto and X-Forwarded-For")
	}
	remedy := "use an SSH tunnel, or a proxy with HTTPS that sends X-Forwarded-Proto"
	if tlsKey != "" {
		remedy = "set " + tlsKey + "=true, or " + remedy
	}
	return errors.New("this connection is not encrypted, " + risk + ": " + remedy)
}
