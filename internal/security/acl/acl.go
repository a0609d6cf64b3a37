// Package acl authorizes operations with ACLs, as Kafka's StandardAuthorizer (KIP-801) does. The first rule that
// applies decides:
//
//  1. A super user is allowed everything.
//  2. A matching DENY ACL denies, even if it is less specific than an ALLOW ACL.
//  3. A matching ALLOW ACL allows. Read, Write, Delete and Alter imply Describe.
//  4. If the resource has no ACL for any principal, allow.everyone.if.no.acl.found decides.
//  5. Everything else is denied.
package acl

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// The enumerations that an ACL consists of. Their values are Kafka's.
type (
	ResourceType int8
	PatternType  int8
	Operation    int8
	Permission   int8
)

// Any matches every value of an enumeration in a Filter.
const Any = 1

// Resource types.
const (
	Topic ResourceType = 2 + iota
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// Pattern types.
const (
	Match PatternType = 2 + iota // only in a Filter: every pattern that covers the name
	Literal
	Prefixed
)

// Operations.
const (
	All Operation = 2 + iota
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// Permissions.
const (
	Deny Permission = 2 + iota
	Allow
)

// Reserved names.
const (
	ClusterName                          = "kafka-cluster"
	Wildcard                             = "*" // matches everything, as a literal resource name or as a host
	WildcardPrincipal security.Principal = "User:*"
)

func nameOf(n int8, names ...string) string {
	if names = append([]string{"Unknown", "Any"}, names...); n < 0 || int(n) >= len(names) {
		n = 0
	}
	return names[n]
}

func (p PatternType) String() string { return nameOf(int8(p), "Match", "Literal", "Prefixed") }
func (p Permission) String() string  { return nameOf(int8(p), "Deny", "Allow") }
func (t ResourceType) String() string {
	return nameOf(int8(t), "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User")
}

func (o Operation) String() string {
	return nameOf(int8(o), "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction", "DescribeConfigs", "AlterConfigs",
		"IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit")
}

// A Word is one of the four ACL enumerations.
type Word interface {
	~int8
	fmt.Stringer
}

func known[W Word](w W) bool { return w.String() != W(0).String() }

// Parse parses the name of an enumeration value. It ignores case, dashes and underscores.
func Parse[W Word](text string) (W, error) {
	var names []string
	for w := W(Any + 1); known(w); w++ {
		if strings.EqualFold(w.String(), strings.NewReplacer("-", "", "_", "").Replace(text)) {
			return w, nil
		}
		names = append(names, w.String())
	}
	return 0, fmt.Errorf("%q: want one of %s", text, strings.Join(names, ", "))
}

// Operations returns the bit set of the operations that authorized_operations reports for the resource type.
func (t ResourceType) Operations() int32 {
	const configs = 1<<DescribeConfigs | 1<<AlterConfigs
	return [User + 1]int32{
		Topic:   1<<Read | 1<<Write | 1<<Create | 1<<Delete | 1<<Alter | 1<<Describe | configs,
		Group:   1<<Read | 1<<Delete | 1<<Describe | configs,
		Cluster: 1<<Create | 1<<Alter | 1<<Describe | 1<<ClusterAction | 1<<IdempotentWrite | configs,
	}[t]
}

// A Pattern selects the resources that an ACL applies to.
type Pattern struct {
	Type ResourceType
	Kind PatternType
	Name string
}

// Covers reports whether the pattern selects a resource of its type.
func (p Pattern) Covers(name string) bool {
	if p.Kind == Prefixed {
		return strings.HasPrefix(name, p.Name)
	}
	return p.Name == name || p.Name == Wildcard
}

// A Binding is one ACL. (Kafka class AclBinding.)
type Binding struct {
	Pattern
	Principal  security.Principal
	Host       string // an IP address, a CIDR block (KIP-1276) or Wildcard; a host name never matches
	Operation  Operation
	Permission Permission
}

func (b Binding) String() string {
	return fmt.Sprintf("%v %q from %q to %v %v %v %q", b.Permission, b.Principal, b.Host, b.Operation, b.Kind, b.Type, b.Name)
}

// Check returns an error if the binding cannot be created. The messages follow Kafka's.
func (b *Binding) Check() error {
	var why string
	switch {
	case b.Type == Cluster && b.Name != ClusterName:
		why = "The only valid name for the CLUSTER resource is " + ClusterName
	case b.Name == "":
		why = "Invalid empty resource name"
	case b.Type == Any || !known(b.Type):
		why = fmt.Sprintf("Invalid resourceType %d", b.Type)
	case b.Kind != Literal && b.Kind != Prefixed:
		why = fmt.Sprintf("Invalid patternType %d", b.Kind)
	case b.Operation == Any || !known(b.Operation):
		why = fmt.Sprintf("Invalid operation %d", b.Operation)
	case b.Permission != Allow && b.Permission != Deny:
		why = fmt.Sprintf("Invalid permissionType %d", b.Permission)
	case max(len(b.Name), len(b.Principal), len(b.Host)) > math.MaxInt16:
		why = "Resource name, principal or host is longer than 32767 bytes"
	case !strings.Contains(string(b.Principal), ":"):
		why = fmt.Sprintf("Could not parse principal from `%.200s`: want Type:name", b.Principal)
	case b.Host == "":
		why = "Host pattern cannot be null or empty"
	case b.HasBlock() && !CanMatch(b.Host):
		why = fmt.Sprintf("Invalid CIDR notation '%.200s': want an address and a prefix length, such as 10.0.0.0/8", b.Host)
	default:
		return nil
	}
	return errors.New(why)
}

// HasBlock reports whether the host is written in CIDR notation.
func (b *Binding) HasBlock() bool { return strings.Contains(b.Host, "/") }

// Compare orders bindings by resource, then by principal, host, permission and operation.
func (b Binding) Compare(o Binding) int {
	return cmp.Or(cmp.Compare(b.Type, o.Type), cmp.Compare(b.Name, o.Name), cmp.Compare(b.Kind, o.Kind), cmp.Compare(b.Principal, o.Principal),
		cmp.Compare(b.Host, o.Host), cmp.Compare(b.Permission, o.Permission), cmp.Compare(b.Operation, o.Operation))
}

// A Filter selects bindings. A nil field or Any matches everything. Strings are compared exactly, without wildcards.
type Filter struct {
	Type                  ResourceType
	Kind                  PatternType
	Name, Principal, Host *string
	Operation             Operation
	Permission            Permission
}

// Known reports whether every enumeration in the filter has a known value.
func (f *Filter) Known() bool {
	return known(f.Type) && known(f.Kind) && known(f.Operation) && known(f.Permission)
}

// Exact returns the only binding that the filter can match, if it names every part of one.
func (f *Filter) Exact() (b Binding, ok bool) {
	hasNames := f.Name != nil && f.Principal != nil && f.Host != nil
	isPattern := f.Kind == Literal || f.Kind == Prefixed
	if !hasNames || !isPattern || f.Type == Any || f.Operation == Any || f.Permission == Any {
		return b, false
	}
	return Binding{Pattern{f.Type, f.Kind, *f.Name}, security.Principal(*f.Principal), *f.Host, f.Operation, f.Permission}, true
}

// Selects reports whether the filter matches a binding.
func (f *Filter) Selects(b *Binding) bool {
	is := func(want *string, text string) bool { return want == nil || *want == text }
	hasName := is(f.Name, b.Name)
	named := hasName && among(f.Kind, b.Kind)
	if f.Kind == Match {
		named = hasName || b.Covers(*f.Name)
	}
	return named && among(f.Type, b.Type) && is(f.Principal, string(b.Principal)) && is(f.Host, b.Host) &&
		among(f.Operation, b.Operation) && among(f.Permission, b.Permission)
}

func among[W Word](want, w W) bool { return want == Any || want == w }
