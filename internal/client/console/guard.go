package console

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// setSecurityHeaders sets the headers of every response.
func setSecurityHeaders(h http.Header) {
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "+
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// checkSender rejects a request that another site has made the browser send, except for following a link. Cookies do not
// distinguish the ports of a host, so SameSite alone would trust every other server on this machine.
func (c *Console) checkSender(r *request) error {
	if err := new(http.CrossOriginProtection).Check(r.http); err != nil {
		return &statusError{err, http.StatusForbidden}
	}
	h := r.http.Header
	if site := h.Get("Sec-Fetch-Site"); (site == "cross-site" || site == "same-site") && h.Get("Sec-Fetch-Dest") != "document" {
		return errorf(http.StatusForbidden, "other sites may link to the console, but may not load its pages")
	}
	return nil
}

// checkHost rejects a Host header with an unknown name. The owner of a domain could otherwise point it at the console's
// address, and the browser would let that domain's scripts use the console (DNS rebinding).
func (c *Console) checkHost(header string) error {
	host := hostName(header)
	same := func(allowed string) bool { return hostName(allowed) == host }
	if _, err := netip.ParseAddr(host); err == nil || isLoopback(host) || host != "" && slices.ContainsFunc(c.options.AllowedHosts, same) {
		return nil
	}
	return fmt.Errorf("the console does not serve the host name %.255q: %s", host,
		c.setting("start it with --allowed-host and that name", "add it to gregor.console.allowed.hosts"))
}

// CheckAllowedHost returns an error unless name can be one of Options.AllowedHosts.
func CheckAllowedHost(name string) error {
	valid := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || strings.ContainsRune("-._", r)
	}
	if net.ParseIP(name) == nil && (name == "" || strings.TrimFunc(strings.ToLower(name), valid) != "") {
		return fmt.Errorf("%q: want a host name without a scheme, a port or a wildcard, such as kafka.example.org", name)
	}
	return nil
}

// hostName returns the canonical form of the name or address in a Host header.
func hostName(header string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: header}).Hostname()), ".")
}

func isLoopback(host string) bool {
	addr, _ := netip.ParseAddr(host)
	return addr.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// overTLS reports whether the browser uses HTTPS, to the console or to a proxy.
func (r *request) overTLS() bool {
	first, _, _ := strings.Cut(r.http.Header.Get("X-Forwarded-Proto"), ",")
	return r.http.TLS != nil || strings.EqualFold(strings.TrimSpace(first), "https")
}

// confidential reports whether the browser's traffic is encrypted or goes to its own machine, as with an SSH tunnel or
// a container's published port. It trusts the headers, because a client that falsifies them exposes only its own traffic.
func (r *request) confidential() bool {
	host := r.http.Header.Get("X-Forwarded-Host")
	if host == "" {
		host = r.http.Host
	}
	return r.overTLS() || isLoopback(hostName(host))
}
