package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An ACL is an ACL binding in a result.
type ACL struct{ acl.Binding }

// MarshalJSON encodes the binding with Kafka's names for its parts.
func (a ACL) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{
		"permission": a.Permission.String(), "principal": a.Principal, "host": a.Host, "operation": a.Operation.String(),
		"type": a.Type.String(), "pattern": a.Kind.String(), "name": a.Name,
	})
}

// ParseBindings returns one binding per operation. It parses a user (alice, or Type:name), a list of operations
// (read,describe) and a resource (cluster, topic:orders, group:billing-*, topic:*). The caller sets Host and Permission.
func ParseBindings(user, operations, resource string) (list []acl.Binding, err error) {
	b := acl.Binding{Principal: principalOf(user)}
	if kind, name := b.Principal.Split(); kind == "" || name == "" {
		return nil, fmt.Errorf("invalid user %q: want a name such as alice, or a principal such as User:alice", user)
	}
	kind, name, _ := strings.Cut(resource, ":")
	if b.Type, err = acl.Parse[acl.ResourceType](kind); b.Type == acl.Cluster {
		name = acl.ClusterName
	}
	if err != nil || name == "" {
		return nil, cmp.Or(err, fmt.Errorf("resource %q has no name: want TYPE:NAME, as in topic:orders", resource))
	}
	b.Kind, b.Name = acl.Literal, name
	if prefix, ok := strings.CutSuffix(name, acl.Wildcard); ok && prefix != "" {
		b.Kind, b.Name = acl.Prefixed, prefix
	}
	for word := range strings.SplitSeq(operations, ",") {
		if b.Operation, err = acl.Parse[acl.Operation](word); err != nil {
			return nil, err
		}
		list = append(list, b)
	}
	return list, nil
}

// principalOf accepts alice, User:alice and Type:name. Principal types are case-sensitive, and no login has the type "user",
// so it takes that spelling for User.
func principalOf(user string) security.Principal {
	if kind, name, ok := strings.Cut(user, ":"); ok && strings.EqualFold(kind, "user") {
		return security.User(name)
	}
	if strings.Contains(user, ":") {
		return security.Principal(user)
	}
	return security.User(user)
}

// AsWritten returns the bindings with the principal exactly as the user wrote it, if the cluster has such ACLs. That makes
// it possible to remove an ACL for "user:bob", which other tools create without complaint.
func (c *Client) AsWritten(ctx context.Context, user string, bindings []acl.Binding) []acl.Binding {
	if !strings.Contains(user, ":") || string(principalOf(user)) == user {
		return bindings
	}
	all, _ := c.allBindings(ctx) // without the permission to list ACLs, the normal spelling applies
	bindings = slices.Clone(bindings)
	for i, b := range bindings {
		b.Principal = security.Principal(user)
		if slices.Contains(all, b) {
			bindings[i] = b
		}
	}
	return bindings
}

func (c *Client) allBindings(ctx context.Context) (list []acl.Binding, _ error) {
	req := kmsg.DescribeACLsRequest{ResourceType: acl.Any, ResourcePatternType: acl.Any, Operation: acl.Any, PermissionType: acl.Any}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			list = append(list, acl.Binding{
				Type: acl.ResourceType(r.ResourceType), Kind: acl.PatternType(r.ResourcePatternType), Name: r.ResourceName,
				Principal: security.Principal(a.Principal), Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
			})
		}
	}
	slices.SortFunc(list, acl.Binding.Compare)
	return list, responseError(resp.ErrorCode, resp.ErrorMessage)
}

// ListACLs returns the ACLs that apply to any of the users, including those for User:*. Without users it returns all.
func (c *Client) ListACLs(ctx context.Context, users ...string) (list []ACL, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	all, err := c.allBindings(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range all {
		isUser := func(u string) bool { return principalOf(u) == b.Principal || u == string(b.Principal) }
		if len(users) == 0 || b.Principal == acl.WildcardPrincipal || slices.ContainsFunc(users, isUser) {
			list = append(list, ACL{b})
		}
	}
	return list, nil
}

// AddACL creates an ACL. Creating one that exists is not an error.
func (c *Client) AddACL(ctx context.Context, b acl.Binding) error {
	return c.AddACLs(ctx, []acl.Binding{b})
}

// AddACLs creates ACLs in one request, so that none of them can take away the permission to create the others.
func (c *Client) AddACLs(ctx context.Context, bindings []acl.Binding) (failures error) {
	var req kmsg.CreateACLsRequest
	for _, b := range bindings {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
			Principal: string(b.Principal), Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err == nil && len(resp.Results) != len(bindings) {
		err = errNoResult
	}
	if err != nil {
		return aclError(bindings[0], err)
	}
	for i, r := range resp.Results {
		failures = errors.Join(failures, aclError(bindings[i], responseError(r.ErrorCode, r.ErrorMessage)))
	}
	if failures == nil && len(bindings) > 0 {
		c.awaitACL(ctx, bindings[len(bindings)-1], true)
	}
	return failures
}

// RemoveACL deletes the ACL that equals b. It fails if there is none.
func (c *Client) RemoveACL(ctx context.Context, b acl.Binding) error {
	req := kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: &b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
		Principal: (*string)(&b.Principal), Host: &b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	}}}
	resp, err := req.RequestWith(ctx, c.kafka)
	for i := 0; err == nil && i < len(resp.Results); i++ {
		if r := resp.Results[i]; len(r.MatchingACLs) == 0 {
			err = cmp.Or(responseError(r.ErrorCode, r.ErrorMessage), errNoACL)
		}
	}
	if err == nil {
		c.awaitACL(ctx, b, false)
	}
	return aclError(b, err)
}

var errNoACL error = AbsentError("no such ACL")

func aclError(b acl.Binding, err error) error {
	if err != nil {
		return fmt.Errorf("%v: %w", b, err)
	}
	return nil
}

// An ACLDecision says whether the ACLs allow an operation.
type ACLDecision struct {
	Allowed   bool   `json:"allowed"`
	Operation string `json:"operation"`
	Why       string `json:"why"` // starts with "allowed" or "denied"
}

// ExplainACL evaluates the cluster's ACLs for the principal, host, operation and resource of q. No Kafka API reveals
// which principals are super users, so a denial does not apply to them.
func (c *Client) ExplainACL(ctx context.Context, q acl.Binding) (*ACLDecision, error) {
	addr, err := netip.ParseAddr(q.Host)
	if err != nil && q.Host != acl.Wildcard || q.Kind != acl.Literal || q.Operation == acl.All {
		return nil, errors.New("can only explain access from one IP address to one resource: CIDR blocks, name prefixes and the operation All are not supported")
	}
	list, err := c.allBindings(ctx)
	if err != nil {
		return nil, err
	}
	caller := &security.Caller{Principal: q.Principal, Addr: addr.Unmap()}
	f := new(acl.Index).With(nil, list).Find(caller, acl.Action{Operation: q.Operation, Type: q.Type, Name: q.Name})
	why := "denied, unless the principal is a super user"
	switch {
	case f.Denied:
		why += ": " + f.By.String()
	case f.By != nil:
		why = "allowed: " + f.By.String()
	case f.HasACL:
		why += ": none of the ACLs on the resource allows it"
	default:
		why += " or allow.everyone.if.no.acl.found is set: the resource has no ACLs"
	}
	if !addr.IsValid() && slices.ContainsFunc(list, func(b acl.Binding) bool { return b.Host != acl.Wildcard }) {
		why += " (pass --host to include ACLs for specific hosts)"
	}
	return &ACLDecision{Allowed: f.By != nil && !f.Denied, Operation: q.Operation.String(), Why: why}, nil
}
