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

// canonicalName returns the fully qualified name of a host, as Java's getCanonicalHostName does: the name that its
// address maps back to, if that name resolves to the same address. Unlike Java it never returns "localhost" or a bare
// address. Without such a name it returns the host's canonical name in /etc/hosts or DNS, and otherwise host itself.
//
// answered is false if DNS has failed, so that the name may differ from the usual one.
func canonicalName(ctx context.Context, r nameResolver, host string) (name string, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, canonicalNameTimeout)
	defer cancel()
	addrs, err := lookupAddresses(ctx, r, host)
	if err != nil {
		return host, !IsDNSFailure(err)
	}
	answered = true
	for _, addr := range addrs {
		names, err := r.LookupAddr(ctx, addr.String())
		answered = answered && !IsDNSFailure(err)
		for _, name := range names {
			name = strings.TrimSuffix(name, ".")
			// Unrelated names often share a loopback address.
			if isLocalhost(name) || addr.IsLoopback() && !strings.HasPrefix(strings.ToLower(name), strings.ToLower(host)+".") {
				continue
			}
			back, err := lookupAddresses(ctx, r, name)
			if slices.Contains(back, addr) {
				return name, answered
			}
			answered = answered && !IsDNSFailure(err)
		}
	}
	name, err = r.LookupCNAME(ctx, host)
	if err == nil && name != "" && !isLocalhost(name) {
		return strings.TrimSuffix(name, "."), answered
	}
	return host, answered && !IsDNSFailure(err)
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
