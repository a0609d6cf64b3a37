package acl

import (
	"maps"
	"net/netip"
	"slices"
	"sort"

	"github.com/gregor-kafka/gregor/internal/security"
)

// An Index is all ACLs, by what they are about. It never changes. The zero value has none.
type Index struct {
	types      [User + 1]patterns
	principals map[security.Principal]named
	last       number // that was given
	size       int
	generation uint64 // With counts it up
}

// A number stands for a principal, so that the rules of a pattern lie in a few lines of the cache.
type number uint32

// anybody is the number of Anybody, and of all whom no ACL names.
const anybody number = 0

// A named is a principal that some ACLs name.
type named struct {
	number
	count int32
}

// patterns are those of one type of resource.
type patterns struct {
	literal, prefixed map[string]rules
	wildcard          rules // among the literal ones
	lengths           []int // of the prefixes, ascending
}

// rules are the ACLs of one pattern, by principal. No map has empty ones.
type rules []rule

// from returns the place of the first rule of a principal, or where it would be.
func (r rules) from(who number) int {
	return sort.Search(len(r), func(i int) bool { return r[i].who >= who })
}

// A rule is a binding as decisions need it.
type rule struct {
	who        number
	operations uint16 // a bit for each
	denies     bool
	hosts      *netip.Prefix // nil: all
	*Binding
}

func compile(b Binding, who number) rule {
	r := rule{who: who, operations: 1 << uint8(b.Operation), denies: b.Permission != Allow, Binding: &b}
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

// blockOf returns the addresses that a host stands for; of a name, none.
func blockOf(host string) netip.Prefix {
	block, _ := netip.ParsePrefix(host)
	if a, err := netip.ParseAddr(host); err == nil {
		block = netip.PrefixFrom(a, a.BitLen())
	}
	if block.Addr().Is4In6() {
		return netip.PrefixFrom(block.Addr().Unmap(), block.Bits()-96)
	}
	return block
}

func (r *rule) applies(c *security.Caller, op Operation) bool {
	return r.operations&(1<<uint8(op)) != 0 && (r.hosts == nil || r.hosts.Contains(c.Addr.WithZone("")))
}

// Size counts the ACLs.
func (x *Index) Size() int { return x.size }

// With returns the index that has some ACLs less and others more. It shares the patterns that are not among them.
func (x *Index) With(removed, added []Binding) *Index {
	next, own, copied := *x, map[Pattern]bool{}, map[*patterns]bool{}
	next.principals = clone(x.principals)
	next.generation++
	next.size += len(added) - len(removed)
	for i, b := range slices.Concat(removed, added) {
		if !known(b.Type) || b.Kind != Literal && b.Kind != Prefixed { // of a later release: nobody asks about it
			continue
		}
		p := &next.types[b.Type]
		if !copied[p] {
			p.literal, p.prefixed, copied[p] = clone(p.literal), clone(p.prefixed), true
		}
		next.change(b, i >= len(removed), own[b.Pattern])
		own[b.Pattern] = true
	}
	for p := range copied {
		lengths := map[int]bool{}
		for name := range p.prefixed {
			lengths[len(name)] = true
		}
		p.wildcard, p.lengths = p.literal[Wildcard], slices.Sorted(maps.Keys(lengths))
	}
	return &next
}

func clone[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return maps.Clone(m)
}

// change adds or removes a binding. own says that no other index has the rules of its pattern.
func (x *Index) change(b Binding, add, own bool) {
	byName := x.types[b.Type].literal
	if b.Kind == Prefixed {
		byName = x.types[b.Type].prefixed
	}
	list, n := byName[b.Name], x.principals[b.Principal]
	if !own {
		list = slices.Clone(list)
	}
	if n.count == 0 && b.Principal != Anybody {
		x.last++
		n.number = x.last
	}
	if start, end := list.from(n.number), list.from(n.number+1); add {
		list = slices.Insert(list, end, compile(b, n.number))
		n.count++
	} else if i := slices.IndexFunc(list[start:end], func(r rule) bool { return *r.Binding == b }); i >= 0 {
		list = slices.Delete(list, start+i, start+i+1)
		n.count--
	}
	if x.principals[b.Principal] = n; n.count == 0 {
		delete(x.principals, b.Principal)
	}
	if byName[b.Name] = list; len(list) == 0 {
		delete(byName, b.Name)
	}
}

// An Action is what a caller wants to do.
type Action struct {
	Operation Operation
	Type      ResourceType
	Name      string
}

// A Finding is what the ACLs say of an action.
type Finding struct {
	By      *Binding // that decides; nil: none
	Denied  bool     // by it
	Guarded bool     // some ACL is about the resource
}

// Find looks for the ACL that decides.
func (x *Index) Find(c *security.Caller, a Action) Finding { return x.find(c, x.numberOf(c), a) }

func (x *Index) numberOf(c *security.Caller) number { return x.principals[c.Principal].number }

func (x *Index) find(c *security.Caller, who number, a Action) (f Finding) {
	p := &x.types[a.Type]
	f.consult(p.literal[a.Name], who, c, a.Operation)
	f.consult(p.wildcard, who, c, a.Operation)
	for _, n := range p.lengths {
		if n <= len(a.Name) {
			f.consult(p.prefixed[a.Name[:n]], who, c, a.Operation)
		}
	}
	return f
}

func (f *Finding) consult(r rules, who number, c *security.Caller, op Operation) {
	if len(r) == 0 {
		return
	}
	f.Guarded = true
	f.apply(r[r.from(who):], who, c, op)
	if r[0].who == anybody {
		f.apply(r, anybody, c, op)
	}
}

// apply goes through the rules of one principal at the beginning of r.
func (f *Finding) apply(r rules, who number, c *security.Caller, op Operation) {
	for i := 0; i < len(r) && r[i].who == who && !f.Denied; i++ {
		if r[i].applies(c, op) {
			f.By, f.Denied = r[i].Binding, r[i].denies
		}
	}
}

// allowsSome reports whether an ACL allows an operation on resources of a type, and none denies it on all of them (KIP-679).
func (x *Index) allowsSome(c *security.Caller, op Operation, t ResourceType) bool {
	who := x.numberOf(c)
	for suffix, byName := range map[string]map[string]rules{"": x.types[t].literal, "\x00": x.types[t].prefixed} { // a name that nobody denies
		for name, r := range byName {
			var own Finding
			if own.consult(r, who, c, op); own.By != nil && !x.Find(c, Action{op, t, name + suffix}).Denied {
				return true
			}
		}
	}
	return false
}
