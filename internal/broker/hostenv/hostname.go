package hostenv

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// canonicalNameTimeout limits how long startup waits for DNS to name this machine.
const canonicalNameTimeout = 2 * time.Second

// A nameResolver is the part of net.Resolver that canonicalName uses.
type nameResolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupAddr(ctx context.Context, addr string) ([]string, error)
	LookupCNAME(ctx context.Context, host string) (string, error)
}

// LookupAddr implements nameResolver.
func (hostNetwork) LookupAddr(ctx context.Context, addr string) ([]string, error) {
	return net.DefaultResolver.LookupAddr(ctx, addr)
}

// LookupCNAME implements nameResolver.
func (hostNetwork) LookupCNAME(ctx context.Context, host string) (string, error) {
	return net.DefaultResolver.LookupCNAME(ctx, host)
}

// machineName returns the name that a listener without a host advertises. It is the canonical name if the network can
// look that up, because other machines may be unable to resolve the short one.
func machineName(ctx context.Context, network Network) (string, error) {
	name, err := network.Name()
	if r, ok := network.(nameResolver); ok && err == nil {
		name = canonicalName(ctx, r, name)
	}
	return name, err
}

// canonicalName returns the fully qualified name of a host, as Java's getCanonicalHostName does: the name that its
// address maps back to, if that name resolves to the same address. Unlike Java it never returns "localhost" or a bare
// address. Without such a name it returns the host's canonical name in /etc/hosts or DNS, and otherwise host itself.
func canonicalName(ctx context.Context, r nameResolver, host string) string {
	ctx, cancel := context.WithTimeout(ctx, canonicalNameTimeout)
	defer cancel()
	addrs, err := lookupAddresses(ctx, r, host)
	if err != nil {
		return host
	}
	for _, addr := range addrs {
		names, _ := r.LookupAddr(ctx, addr.String())
		for _, name := range names {
			name = strings.TrimSuffix(name, ".")
			// Unrelated names often share a loopback address.
			if isLocalhost(name) || addr.IsLoopback() && !strings.HasPrefix(strings.ToLower(name), strings.ToLower(host)+".") {
				continue
			}
			if back, _ := lookupAddresses(ctx, r, name); slices.Contains(back, addr) {
				return name
			}
		}
	}
	if name, err := r.LookupCNAME(ctx, host); err == nil && name != "" && !isLocalhost(name) {
		return strings.TrimSuffix(name, ".")
	}
	return host
}

// lookupAddresses returns the addresses of a host with those of IPv4 first, as Java orders them.
func lookupAddresses(ctx context.Context, r nameResolver, host string) ([]netip.Addr, error) {
	addrs, err := r.LookupNetIP(ctx, "ip", host)
	for i := range addrs {
		addrs[i] = addrs[i].Unmap()
	}
	slices.SortStableFunc(addrs, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return addrs, err
}

// isLocalhost matches localhost, localhost.localdomain, localhost6, ip6-localhost and ip6-loopback.
func isLocalhost(name string) bool {
	return strings.HasPrefix(name, "localhost") || strings.HasPrefix(name, "ip6-")
}
