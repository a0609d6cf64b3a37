package web

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// A Forwarding is what proxies have said about a request. Clients can send the same headers, so none of it is verified.
type Forwarding struct {
	// Proxied means that the request has a proxy's header, or uses HTTP/1.0. No browser does, but nginx does by default,
	// and then sends none of those headers.
	Proxied bool

	Clients []netip.Addr // the browser and the earlier proxies; an element is invalid if the address is hidden or malformed
	Hosts   []string     // the Host header that the browser has sent, according to each kind of header
	Schemes []string     // the scheme that the browser has used, in lower case, according to each kind of header
}

// ForwardingOf reads the header Forwarded (RFC 7239) and its common predecessors.
func ForwardingOf(r *http.Request) Forwarding {
	var f Forwarding
	first := func(to *[]string, values []string) { // each further proxy appends its own value
		*to = append(*to, values[:min(len(values), 1)]...)
	}
	clients := forwardedValues(r, "for")
	for _, name := range []string{"X-Forwarded-For", "X-Real-Ip", "X-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip", "X-Envoy-External-Address"} {
		clients = append(clients, headerList(r, name)...)
	}
	for _, client := range clients {
		addr, err := netip.ParseAddr(strings.Trim(client, "[]"))
		if err != nil {
			addr = ipOf(client)
		}
		f.Clients = append(f.Clients, addr)
	}
	first(&f.Hosts, forwardedValues(r, "host"))
	first(&f.Hosts, headerList(r, "X-Forwarded-Host"))
	first(&f.Schemes, forwardedValues(r, "proto"))
	for _, name := range []string{"X-Forwarded-Proto", "X-Forwarded-Scheme", "X-Url-Scheme"} {
		first(&f.Schemes, headerList(r, name))
	}
	for _, name := range []string{"X-Forwarded-Ssl", "Front-End-Https"} {
		if values := headerList(r, name); values != nil {
			f.Schemes = append(f.Schemes, map[string]string{"on": "https", "off": "http"}[values[0]])
		}
	}
	f.Proxied = len(f.Clients)+len(f.Hosts)+len(f.Schemes) > 0 || !r.ProtoAtLeast(1, 1) ||
		hasHeader(r, "Forwarded", "Via", "X-Forwarded-Port", "X-Forwarded-Server", "X-Forwarded-Prefix")
	return f
}

// FromLoopback reports whether the proxies name the browser's address, and it and all other addresses are on loopback.
func (f Forwarding) FromLoopback() bool {
	return len(f.Clients) > 0 && !slices.ContainsFunc(f.Clients, func(addr netip.Addr) bool { return !addr.IsLoopback() })
}

// headerList returns the comma-separated elements of all headers with a name, in lower case.
func headerList(r *http.Request, name string) (list []string) {
	for _, value := range r.Header.Values(name) {
		for element := range strings.SplitSeq(value, ",") {
			list = append(list, strings.ToLower(strings.TrimSpace(element)))
		}
	}
	return list
}

// forwardedValues returns the values of one parameter of the header Forwarded, starting with that of the first proxy.
func forwardedValues(r *http.Request, parameter string) (values []string) {
	for _, element := range headerList(r, "Forwarded") {
		for pair := range strings.SplitSeq(element, ";") {
			if value, ok := strings.CutPrefix(strings.TrimSpace(pair), parameter+"="); ok {
				values = append(values, strings.Trim(value, `"`))
			}
		}
	}
	return values
}
