package acl

import "net/netip"

// MatchesHost reports whether the host of an ACL applies to a client's address.
func MatchesHost(host string, addr netip.Addr) bool {
	return host == Wildcard || blockOf(host).Contains(addr.WithZone(""))
}
