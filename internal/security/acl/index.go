package acl

import (
	"net/netip"
	"regexp"
	"slices"
	"sort"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An Index is an immutable set of ACLs, indexed by resource pattern. The zero value is empty.
type Index struct {
	types      [User + 1]patterns
	principals sharded[security.Principal, principalRef]
	last       principalID // most recently assigned ID
	size       int
	generation uint64 // incremented by With
}

// A principalID identifies a principal within an Index. It is small, so that the rules of a pattern occupy few cache
// lines.
type principalID uint32

// wildcardID is the ID of the principal User:*, and of every principal that appears in no ACL.
const wildcardID principalID = 0

// A principalRef is the ID of a principal and the number of ACLs that refer to it.
type principalRef struct {
	principalID
	count int32
}

// patterns holds the ACLs of one resource type.
type patterns struct {
	literal, prefixed sharded[string, rules]
	wildcard          rules // shortcut for the literal Wildcard
	lengths           []int // distinct lengths of the prefixes, ascending
	ofLength          []int // the number of prefixes for each of lengths
}

// countPrefix adds change to the number of prefixes of a length. The two lists must not be shared with another Index.
func (p *patterns) countPrefix(length, change int) {
	i, found := slices.BinarySearch(p.lengths, length)
	if !found {
		p.lengths, p.ofLength = slices.Insert(p.lengths, i, length), slices.Insert(p.ofLength, i, 0)
	}
	p.ofLength[i] += change
	if p.ofLength[i] == 0 {
		p.lengths, p.ofLength = slices.Delete(p.lengths, i, i+1), slices.Delete(p.ofLength, i, i+1)
	}
}

// rules holds the ACLs of one pattern, sorted by principal ID. The maps never contain an empty list.
type rules []rule

// from returns the index of the first rule of a principal, or the index at which it would be inserted.
func (r rules) from(id principalID) int {
	return sort.Search(len(r), func(i int) bool { return r[i].id >= id })
}

// A rule is a binding compiled for fast matching.
type rule struct {
	id         principalID
	operations uint16 // bit set, including implied operations
	denies     bool
	hosts      *netip.Prefix // nil matches every host
	*Binding
}

func compile(b Binding, id principalID) rule {
	r := rule{id: id, operations: 1 << uint8(b.Operation), denies: b.Permission != Allow, Binding: &b}
	if b.Host != Wildcard {
		r.hosts = new(blockOf(b.Host))
	}
	switch {
	case b.Operation == All:
		r.operations = 1<<16 - 1
	case r.denies:
	case b.Operation == Read, b.Operation == Write, b.Operation == Delete, b.Operation == Alter:
		r.operations |= 1 << Describe
	case b.Operation == AlterConfigs:
		r.operations |= 1 << DescribeConfigs
	}
	return r
}

// blockOf returns the addresses that the host of an ACL matches. For a host name it returns an invalid prefix, which
// matches nothing.
func blockOf(host string) netip.Prefix {
	block := parseHost(host)
	if !block.IsValid() {
		block = parseHost(leadingZeros.ReplaceAllString(host, "$1$2"))
	}
	if block.Addr().Is4In6() {
		return netip.PrefixFrom(block.Addr().Unmap(), block.Bits()-96)
	}
	return block
}

// leadingZeros matches the zeros before a number. Kafka reads 010.0.0.1 as 10.0.0.1, but netip rejects it, and a DENY
// that matched no address would let the client in.
var leadingZeros = regexp.MustCompile(`(^|[.:/])0+(\d)`)

// parseHost parses an address or a CIDR block. For any other text it returns an invalid prefix.
func parseHost(host string) netip.Prefix {
	if a, err := netip.ParseAddr(host); err == nil {
		return netip.PrefixFrom(a, a.BitLen())
	}
	block, _ := netip.ParsePrefix(host)
	return block
}

func (r *rule) applies(c *security.Caller, op Operation) bool {
	return r.operations&(1<<uint8(op)) != 0 && (r.hosts == nil || r.hosts.Contains(c.Addr.WithZone("")))
}

// Size returns the number of ACLs.
func (x *Index) Size() int { return x.size }

// With returns a new Index with the given ACLs removed and added. It shares the rules of unchanged patterns with x.
func (x *Index) With(removed, added []Binding) *Index {
	next, own, copied := *x, map[Pattern]bool{}, map[*patterns]bool{}
	next.generation++
	next.size += len(added) - len(removed)
	for i, b := range slices.Concat(removed, added) {
		if !known(b.Type) || b.Kind != Literal && b.Kind != Prefixed { // written by a newer release; no request refers to it
			continue
		}
		p := &next.types[b.Type]
		if !copied[p] {
			p.lengths, p.ofLength, copied[p] = slices.Clone(p.lengths), slices.Clone(p.ofLength), true
		}
		next.change(b, i >= len(removed), own[b.Pattern])
		own[b.Pattern] = true
	}
	for p := range copied {
		p.wildcard = p.literal.at(Wildcard)
		p.literal.seal()
		p.prefixed.seal()
	}
	next.principals.seal()
	return &next
}

// change adds or removes a binding. own reports that the rules of its pattern are not shared with another Index, so
// they can be modified in place.
func (x *Index) change(b Binding, add, own bool) {
	p := &x.types[b.Type]
	byName := &p.literal
	if b.Kind == Prefixed {
		byName = &p.prefixed
	}
	list, n := byName.at(b.Name), x.principals.at(b.Principal)
	if !own {
		list = slices.Clone(list)
	}
	if n.count == 0 && b.Principal != WildcardPrincipal {
		x.last++
		n.principalID = x.last
	}
	start, end := list.from(n.principalID), list.from(n.principalID+1)
	if add {
		list = slices.Insert(list, end, compile(b, n.principalID))
		n.count++
	} else if i := slices.IndexFunc(list[start:end], func(r rule) bool { return *r.Binding == b }); i >= 0 {
		list = slices.Delete(list, start+i, start+i+1)
		n.count--
	}
	if n.count == 0 {
		x.principals.remove(b.Principal)
	} else {
		x.principals.put(b.Principal, n)
	}
	prefixes := p.prefixed.size
	if len(list) == 0 {
		byName.remove(b.Name)
	} else {
		byName.put(b.Name, list)
	}
	if p.prefixed.size != prefixes {
		p.countPrefix(len(b.Name), p.prefixed.size-prefixes)
	}
}

// An Action is an operation on a resource.
type Action struct {
	Operation Operation
	Type      ResourceType
	Name      string
}

// A Finding is the result of matching an action against the ACLs.
type Finding struct {
	By     *Binding // the deciding ACL, or nil if none matches
	Denied bool     // By is a DENY ACL
	HasACL bool     // the resource has at least one ACL, for any principal
}

// Find looks up the ACL that decides an action.
func (x *Index) Find(c *security.Caller, a Action) Finding { return x.find(c, x.idOf(c), a) }

func (x *Index) idOf(c *security.Caller) principalID { return x.principals.at(c.Principal).principalID }

func (x *Index) find(c *security.Caller, id principalID, a Action) (f Finding) {
	p := &x.types[a.Type]
	f.consult(p.literal.at(a.Name), id, c, a.Operation)
	f.consult(p.wildcard, id, c, a.Operation)
	for _, n := range p.lengths {
		if n <= len(a.Name) {
			f.consult(p.prefixed.at(a.Name[:n]), id, c, a.Operation)
		}
	}
	return f
}

func (f *Finding) consult(r rules, id principalID, c *security.Caller, op Operation) {
	if len(r) == 0 {
		return
	}
	f.HasACL = true
	f.apply(r[r.from(id):], id, c, op)
	if r[0].id == wildcardID {
		f.apply(r, wildcardID, c, op)
	}
}

// apply matches the rules of one principal, which must be at the start of r. It stops at the first DENY.
func (f *Finding) apply(r rules, id principalID, c *security.Caller, op Operation) {
	for i := 0; i < len(r) && r[i].id == id && !f.Denied; i++ {
		if r[i].applies(c, op) {
			f.By, f.Denied = r[i].Binding, r[i].denies
		}
	}
}

// allowsSome reports whether an ACL allows an operation on some resources of a type, and no ACL denies it on all of
// those resources (KIP-679).
func (x *Index) allowsSome(c *security.Caller, op Operation, t ResourceType) bool {
	id := x.idOf(c)
	for suffix, byName := range map[string]*sharded[string, rules]{"": &x.types[t].literal, "\x00": &x.types[t].prefixed} { // the suffix makes a name that no narrower ACL denies
		for name, r := range byName.all {
			var own Finding
			own.consult(r, id, c, op)
			if own.By != nil && !x.Find(c, Action{op, t, name + suffix}).Denied {
				return true
			}
		}
	}
	return false
}

// MatchesHost reports whether the host of an ACL applies to a client's address.
func MatchesHost(host string, addr netip.Addr) bool {
	return host == Wildcard || blockOf(host).Contains(addr.WithZone(""))
}

// CanMatch reports whether the host of an ACL matches any address. As in Kafka, a host name matches none.
func CanMatch(host string) bool { return host == Wildcard || blockOf(host).IsValid() }
