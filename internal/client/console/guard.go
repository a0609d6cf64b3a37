package console

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/web"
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
	if err := c.checkOrigin(r.http); err != nil {
		return &statusError{err, http.StatusForbidden}
	}
	h := r.http.Header
	if site := h.Get("Sec-Fetch-Site"); (site == "cross-site" || site == "same-site") && h.Get("Sec-Fetch-Dest") != "document" {
		return errorf(http.StatusForbidden, "other sites may link to the console, but may not load its pages")
	}
	return nil
}

// checkOrigin rejects a form of another site. With plain HTTP, browsers do not send Sec-Fetch-Site, so Origin is compared
// with the browser's Host header. A proxy may have moved that to another header, which other sites cannot set.
func (c *Console) checkOrigin(r *http.Request) error {
	if new(http.CrossOriginProtection).Check(r) == nil {
		return nil
	}
	origin := r.Header.Get("Origin")
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return fmt.Errorf("cross-origin request rejected: the browser says that the form belongs to another site, %.255q", origin)
	}
	if _, host, ok := strings.Cut(origin, "://"); ok && slices.Contains(web.ForwardingOf(r).Hosts, host) {
		return c.checkHost(host)
	}
	return fmt.Errorf("cross-origin request rejected: the form belongs to %.255q, but the request's Host header is %.255q. If a proxy "+
		"has rewritten that header, make it pass on the browser's host and port in Host or X-Forwarded-Host", origin, r.Host)
}

// checkHost rejects a Host header with an unknown name. The owner of a domain could otherwise point it at the console's
// address, and the browser would let that domain's scripts use the console (DNS rebinding).
func (c *Console) checkHost(header string) error {
	host := web.HostName(header)
	if hostAllowed(host, c.options.AllowedHosts) {
		return nil
	}
	return fmt.Errorf("the console does not serve the host name %.255q: %s", host,
		c.setting("start it with --allowed-host and that name", "add it to gregor.console.allowed.hosts"))
}

// hostAllowed reports whether a result of web.HostName is an IP address, a loopback name or one of the allowed names.
func hostAllowed(host string, allowed []string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil || web.IsLoopback(host) || host != "" && slices.ContainsFunc(allowed, func(name string) bool { return web.HostName(name) == host })
}

// GuardHosts applies the rule of checkHost to the requests of browsers to another handler of a broker. Other clients may use any name.
// Browsers add Origin to every change, but a GET over plain HTTP differs only in Referer and User-Agent.
func GuardHosts(node web.ConsoleNode, next http.Handler) http.Handler {
	allowed := allowedHosts(node)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		browser := r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" || r.Referer() != "" || strings.HasPrefix(r.UserAgent(), "Mozilla/")
		host := web.HostName(r.Host)
		if browser && !hostAllowed(host, allowed) {
			http.Error(w, fmt.Sprintf("browsers may not use the host name %.255q: add it to gregor.console.allowed.hosts", host), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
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
