package admin

import (
	"bytes"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

// PreviewAddACLs returns what AddACL would create for each of the bindings. The old and the new value of an ACL that
// exists are equal.
func (c *Client) PreviewAddACLs(ctx context.Context, bindings []acl.Binding) (list []Change, _ error) {
	all, err := c.allBindings(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range bindings {
		if err := CheckNewACL(b); err != nil {
			return nil, err
		}
		change := Change{Resource: "ACL", New: new(b.String())}
		if slices.Contains(all, b) {
			change.Old = change.New
		}
		list = append(list, change)
	}
	return list, nil
}

// awaitACL waits briefly until all brokers have applied the creation or the removal of an ACL.
func (c *Client) awaitACL(ctx context.Context, b acl.Binding, exists bool) {
	c.awaitPropagation(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		req := kmsg.DescribeACLsRequest{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: &b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
			Principal: (*string)(&b.Principal), Host: &b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return false, err
		}
		return len(resp.Resources) > 0 == exists, responseError(resp.ErrorCode, resp.ErrorMessage)
	})
}

// awaitCredentials waits briefly until all brokers have a user's credentials with the given salts. A nil salt stands for a
// removed credential. Apache Kafka does not show salts, so there it cannot wait for a changed password.
func (c *Client) awaitCredentials(ctx context.Context, user string, salts map[scram.Mechanism][]byte) {
	c.awaitPropagation(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		stored, err := describePassword(ctx, broker, user, nil)
		for m, salt := range salts {
			s, exists := stored[m]
			if exists != (salt != nil) || s.Compared && !bytes.Equal(s.Salt, salt) {
				return false, err
			}
		}
		return true, err
	})
}

// EntityQuotas returns the quotas of exactly one entity, sorted by key.
func (c *Client) EntityQuotas(ctx context.Context, entity QuotaEntity) ([]Quota, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	return c.describeQuotas(ctx, entity, true)
}

// awaitQuotas waits briefly until all brokers describe the result of a plan that was applied.
func (c *Client) awaitQuotas(ctx context.Context, plan *QuotaPlan) {
	c.awaitPropagation(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		req := kmsg.DescribeClientQuotasRequest{Strict: true}
		for _, part := range plan.entity {
			component := kmsg.DescribeClientQuotasRequestComponent{EntityType: part.Type, Match: part.Name}
			if part.Name == nil {
				component.MatchType = kmsg.QuotasMatchTypeDefault
			}
			req.Components = append(req.Components, component)
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return false, err
		}
		values := map[string]float64{}
		for _, entry := range resp.Entries {
			for _, v := range entry.Values {
				values[v.Key] = v.Value
			}
		}
		pending := slices.ContainsFunc(plan.ops, func(op kmsg.AlterClientQuotasRequestEntryOp) bool {
			value, set := values[op.Key]
			return set == op.Remove || set && value != op.Value
		})
		return !pending, responseError(resp.ErrorCode, resp.ErrorMessage)
	})
}
