package acl

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/gregor-kafka/gregor/internal/security"
)

// An Index is all ACLs, by what they are about. It never changes. The zero value has none.
type Index struct {
	types [User + 1]patterns
	size  int
}

// patterns are those of one type of resource.
type patterns struct {
	literal, prefixed map[string]*rules
	wildcard          *rules // among the literal ones
	lengths           []int  // of the prefixes, ascending
}

// rules are the ACLs of one pattern, at least one.
type rules struct {
	of      map[security.Principal][]rule
	anybody []rule // among them
}

// A rule is a binding as decisions need it.
type rule struct {
	*Binding
	operations uint16 // a bit for each
	denies     bool
	anyHost    bool
	hosts      netip.Prefix
}

func compile(b Binding) rule {
	r := rule{Binding: &b, operations: 1 << uint8(b.Operation), denies: b.Permission != Allow, anyHost: b.Host == Wildcard, hosts: blockOf(b.Host)}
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
	return r.operations&(1<<uint8(op)) != 0 && (r.anyHost || r.hosts.Contains(c.Addr.WithZone("")))
}

// Size counts the ACLs.
func (x *Index) Size() int { return x.size }

// With returns the index that has some ACLs less and others more. It shares the patterns that are not among them.
func (x *Index) With(removed, added []Binding) *Index {
	next, own, copied := *x, map[Pattern]bool{}, map[*patterns]bool{}
	next.size += len(added) - len(removed)
	for i, b := range slices.Concat(removed, added) {
		if !known(b.Type) || b.Kind != Literal && b.Kind != Prefixed { // of a later release: nobody asks about it
			continue
		}
		p := &next.types[b.Type]
		if !copied[p] {
			p.literal, p.prefixed, copied[p] = clone(p.literal), clone(p.prefixed), true
		}
		p.change(b, i >= len(removed), own[b.Pattern])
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
func (p *patterns) change(b Binding, add, own bool) {
	byName := p.literal
	if b.Kind == Prefixed {
		byName = p.prefixed
	}
	r := byName[b.Name]
	if r == nil || !own {
		r = &rules{of: clone(cmp.Or(r, &rules{}).of)}
	}
	list := r.of[b.Principal]
	if add {
		list = append(slices.Clip(list), compile(b))
	} else if i := slices.IndexFunc(list, func(r rule) bool { return *r.Binding == b }); i >= 0 {
		list = slices.Concat(list[:i], list[i+1:])
	}
	if r.of[b.Principal] = list; len(list) == 0 {
		delete(r.of, b.Principal)
	}
	if r.anybody, byName[b.Name] = r.of[Anybody], r; len(r.of) == 0 {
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
func (x *Index) Find(c *security.Caller, a Action) (f Finding) {
	p := &x.types[a.Type]
	f.consult(p.literal[a.Name], c, a.Operation)
	f.consult(p.wildcard, c, a.Operation)
	for _, n := range p.lengths {
		if n <= len(a.Name) {
			f.consult(p.prefixed[a.Name[:n]], c, a.Operation)
		}
	}
	return f
}

func (f *Finding) consult(r *rules, c *security.Caller, op Operation) {
	if r == nil {
		return
	}
	f.Guarded = true
	for _, list := range [...][]rule{r.of[c.Principal], r.anybody} {
		for i := range list {
			if !f.Denied && list[i].applies(c, op) {
				f.By, f.Denied = list[i].Binding, list[i].denies
			}
		}
	}
}

// allowsSome reports whether an ACL allows an operation on resources of a type, and none denies it on all of them (KIP-679).
func (x *Index) allowsSome(c *security.Caller, op Operation, t ResourceType) bool {
	for suffix, byName := range map[string]map[string]*rules{"": x.types[t].literal, "\x00": x.types[t].prefixed} { // a name that nobody denies
		for name, r := range byName {
			var own Finding
			if own.consult(r, c, op); own.By != nil && !x.Find(c, Action{op, t, name + suffix}).Denied {
				return true
			}
		}
	}
	return false
}
