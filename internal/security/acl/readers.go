package acl

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// This file decides whether a copy of a topic has more readers than its original. Restores, undeletes and mirrors all
// ask it. See docs/decisions/0067-no-wider-access.md.

// A Widening describes the clients that may read a copy, but not its original.
type Widening struct {
	Original, Copy Access

	// Readers gain Read from at least one address. WildcardPrincipal stands for those that no ACL of the two topics
	// names, and comes first.
	Readers []security.Principal

	// Fix has ACLs for the copy with which no client gains. It is empty if the copy has no authorizer.
	Fix []Binding
	// FixDeniesReaders means that Fix also denies a client that may read both topics. ACLs cannot express exceptions
	// from a Deny.
	FixDeniesReaders bool

	// DropsLogin means that the only new reader is User:ANONYMOUS, because the original needed a login. Fix is empty then.
	DropsLogin bool
}

// Widens returns nil if each client that may read the copy may also read the original. A client is a principal with an
// address. The super users of the copy do not count, because its cluster has given them all records.
func Widens(original, copied Access) *Widening {
	w := compareACLs(original, copied)
	if w == nil && dropsLogin(original, copied) {
		w = &Widening{Original: original, Copy: copied, Readers: []security.Principal{security.Anonymous}, DropsLogin: true}
	}
	return w
}

// compareACLs is Widens for two clusters that the same principals can connect to.
func compareACLs(original, copied Access) *Widening {
	if !original.Enforced {
		return nil
	}
	w := &Widening{Original: original, Copy: copied}
	before, after := readRulesOf(original), readRulesOf(copied)
	clients := clientsOf(before, after)
	for _, c := range clients {
		isListed := len(w.Readers) > 0 && w.Readers[len(w.Readers)-1] == c.Principal
		if !isListed && after.allows(c) && !before.allows(c) {
			w.Readers = append(w.Readers, c.Principal)
		}
	}
	if len(w.Readers) == 0 {
		return nil
	}
	if copied.Enforced {
		w.findFix(before, after, clients)
	}
	return w
}

// findFix sets Fix and FixDeniesReaders.
func (w *Widening) findFix(before, after *readRules, clients []security.Caller) {
	fixed := readRulesOf(w.Copy)
	add := func(principal security.Principal, host string, permission Permission) {
		b := Binding{Pattern{Topic, Literal, w.Copy.Topic}, principal, host, Read, permission}
		if !slices.Contains(w.Fix, b) {
			w.Fix = append(w.Fix, b)
			fixed.add(b)
		}
	}
	// Any ACL ends the effect of allow.everyone.if.no.acl.found, so the original's readers then need their own.
	if after.isOpen() {
		for _, b := range w.Original.ACLs {
			if b.Permission == Allow && b.ConcernsRead() {
				add(b.Principal, b.Host, Allow)
			}
		}
	}
	for _, c := range clients {
		if !fixed.allows(c) || before.allows(c) {
			continue
		}
		deny, allow := before.find(c, Deny), fixed.find(c, Allow)
		switch {
		case deny != nil: // it denies no reader of the original, except a super user
			add(deny.Principal, deny.Host, Deny)
		case allow != nil:
			add(c.Principal, allow.Host, Deny)
		default:
			add(c.Principal, Wildcard, Deny)
		}
	}
	w.FixDeniesReaders = slices.ContainsFunc(clients, func(c security.Caller) bool {
		return before.allows(c) && after.allows(c) && !fixed.allows(c)
	})
}

// readRules are the ACLs of an Access that concern Read, by principal.
type readRules struct {
	Settings
	hasACL      bool // for any operation
	byPrincipal map[security.Principal][]rule
}

func readRulesOf(a Access) *readRules {
	r := &readRules{Settings: a.Settings, byPrincipal: map[security.Principal][]rule{}}
	for _, b := range a.ACLs {
		r.add(b)
	}
	return r
}

func (r *readRules) add(b Binding) {
	r.hasACL = true
	if b.ConcernsRead() {
		r.byPrincipal[b.Principal] = append(r.byPrincipal[b.Principal], compile(b, 0))
	}
}

// isOpen reports whether every client may read, regardless of its principal.
func (r *readRules) isOpen() bool { return !r.Enforced || r.AllowEveryone && !r.hasACL }

// find returns an ACL with the permission that matches a client, or nil.
func (r *readRules) find(c security.Caller, permission Permission) *Binding {
	for _, principal := range []security.Principal{WildcardPrincipal, c.Principal} {
		for _, candidate := range r.byPrincipal[principal] {
			if candidate.denies == (permission == Deny) && candidate.applies(&c, Read) {
				return candidate.Binding
			}
		}
	}
	return nil
}

func (r *readRules) allows(c security.Caller) bool {
	if r.isOpen() || slices.Contains(r.SuperUsers, c.Principal) {
		return true
	}
	return r.find(c, Allow) != nil && r.find(c, Deny) == nil
}

// clientsOf returns one client of each set of clients that the rules cannot tell apart, ordered by principal. It omits
// the super users of the copy.
func clientsOf(original, copied *readRules) (clients []security.Caller) {
	named := slices.AppendSeq(slices.Collect(maps.Keys(original.byPrincipal)), maps.Keys(copied.byPrincipal))
	named = slices.DeleteFunc(named, func(p security.Principal) bool {
		return p == WildcardPrincipal || slices.Contains(copied.SuperUsers, p)
	})
	slices.Sort(named)
	// As a client, WildcardPrincipal matches only the ACLs for all principals, like a principal that no ACL names.
	for _, p := range slices.Insert(slices.Compact(named), 0, WildcardPrincipal) {
		matching := slices.Concat(
			original.byPrincipal[WildcardPrincipal], original.byPrincipal[p],
			copied.byPrincipal[WildcardPrincipal], copied.byPrincipal[p])
		for _, addr := range boundaries(matching) {
			clients = append(clients, security.Caller{Principal: p, Addr: addr})
		}
	}
	return clients
}

// boundaries returns the first address of each range in which the same rules match.
func boundaries(list []rule) []netip.Addr {
	starts := []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	for _, r := range list {
		if r.hosts == nil || !r.hosts.IsValid() {
			continue
		}
		starts = append(starts, r.hosts.Masked().Addr())
		if next := lastAddress(*r.hosts).Next(); next.IsValid() {
			starts = append(starts, next)
		}
	}
	slices.SortFunc(starts, netip.Addr.Compare)
	return slices.Compact(starts)
}

func lastAddress(block netip.Prefix) netip.Addr {
	bytes := block.Addr().AsSlice()
	for bit := block.Bits(); bit < len(bytes)*8; bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return last
}
