package manifest

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

type credentialID struct{ user, mechanism string }

func (p *planner) users(ctx context.Context) error {
	credentials, err := p.client.ListUsers(ctx)
	if err != nil {
		return err
	}
	iterations, listed := map[credentialID]int32{}, map[credentialID]bool{}
	for _, c := range credentials {
		iterations[credentialID{c.User, c.Mechanism}] = c.Iterations
	}
	for _, u := range p.manifest.users {
		for _, m := range u.mechanisms {
			id := credentialID{u.name, m.String()}
			listed[id] = true
			p.credential(u, m, iterations[id])
		}
	}
	for _, c := range credentials {
		m, known := scram.ParseMechanism(c.Mechanism)
		if known && !listed[credentialID{c.User, c.Mechanism}] && p.prunes(Users) {
			p.prune(Users, c.User, c.Mechanism, func(ctx context.Context) error {
				_, err := p.client.RemoveUser(ctx, c.User, []scram.Mechanism{m})
				return err
			})
		}
	}
	return nil
}

// credential plans one credential of a user. old is its iteration count in the cluster, or 0 if it does not exist.
func (p *planner) credential(u userSpec, m scram.Mechanism, old int32) {
	iterations := cmp.Or(u.iterations, old, scram.IterationsMin)
	change := &Change{Action: Alter, Kind: Users, Name: u.name, Detail: m.String()}
	switch {
	case old == iterations && (!u.hasPassword || p.options.KeepPasswords):
		return
	case !u.hasPassword:
		p.addf(u.line, "user %q needs passwordFile or passwordEnv, because the cluster has no %v credential with %d iterations for it", u.name, m, iterations)
		return
	case old == 0:
		change.Action = Create
	case old != iterations:
		change.Detail += fmt.Sprintf(", iterations %d -> %d", old, iterations)
	default: // the Kafka protocol has no way to compare a password
		change.Detail += ", password set again"
	}
	p.do(func(ctx context.Context) error {
		_, err := p.client.SetPassword(ctx, u.name, u.password, []scram.Mechanism{m}, iterations)
		return err
	}, change)
}

func (p *planner) acls(ctx context.Context) error {
	existing, err := p.client.ListACLs(ctx)
	switch {
	case admin.NoAuthorizer(err) && len(p.manifest.acls) > 0:
		p.addf(p.manifest.sections[ACLs], "the cluster has no authorizer, so it cannot store ACLs; set authorizer.class.name on all nodes")
		return nil
	case err != nil && !admin.NoAuthorizer(err):
		return err
	}
	exists, listed := map[acl.Binding]bool{}, map[acl.Binding]bool{}
	for _, a := range existing {
		exists[a.Binding] = true
	}
	var added []acl.Binding
	var changes []*Change
	for _, a := range p.manifest.acls {
		if !exists[a.Binding] && !listed[a.Binding] {
			added, changes = append(added, a.Binding), append(changes, &Change{Action: Create, Kind: ACLs, Name: a.Binding.String()})
			if !acl.CanMatch(a.Host) {
				p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf("the ACL for the host %q applies to no client, because that is not an IP address or CIDR block", a.Host))
			}
		}
		listed[a.Binding] = true
	}
	if added != nil {
		p.do(func(ctx context.Context) error { return p.client.AddACLs(ctx, added) }, changes...)
	}
	// The ACLs on the cluster go last, because the user may need them to remove the others.
	slices.SortStableFunc(existing, func(a, b admin.ACL) int { return cmp.Compare(rankOf(a), rankOf(b)) })
	for _, a := range existing {
		if _, expressible := exportACL(a.Binding); expressible && !listed[a.Binding] && p.prunes(ACLs) {
			p.prune(ACLs, a.Binding.String(), "", func(ctx context.Context) error { return p.client.RemoveACL(ctx, a.Binding) })
		}
	}
	return nil
}

func rankOf(a admin.ACL) int {
	if a.Type == acl.Cluster {
		return 1
	}
	return 0
}

func (p *planner) quotas(ctx context.Context) error {
	existing, err := p.client.ListQuotas(ctx, nil)
	if err != nil {
		return err
	}
	type limitID struct{ entity, key string }
	values, listed := map[limitID]admin.QuotaValue{}, map[limitID]bool{}
	for _, q := range existing {
		values[limitID{entityID(entityOf(q)), q.Key}] = q.QuotaValue
	}
	for _, q := range p.manifest.quotas {
		var set []admin.QuotaValue
		var changes []*Change
		for _, limit := range q.limits {
			id := limitID{entityID(q.entity), limit.Key}
			listed[id] = true
			change := &Change{Action: Create, Kind: Quotas, Name: q.entity.String(), Detail: limit.Key + "=" + limit.Text()}
			if old, exists := values[id]; old == limit {
				continue
			} else if exists {
				change.Action, change.Detail = Alter, fmt.Sprintf("%s %s -> %s", limit.Key, old.Text(), limit.Text())
			}
			set, changes = append(set, limit), append(changes, change)
		}
		if set == nil || p.full() {
			continue
		}
		if plan, err := p.client.PlanQuotas(ctx, q.entity, set, nil); err == nil {
			p.do(p.alterQuotas(plan), changes...)
		} else if err := p.rejected(q.line, err); err != nil {
			return err
		}
	}
	for _, q := range existing {
		entity := entityOf(q)
		if listed[limitID{entityID(entity), q.Key}] || !isExpressible(q) || !p.prunes(Quotas) {
			continue
		}
		plan, err := p.client.PlanQuotas(ctx, entity, nil, []string{q.Key})
		if err != nil {
			return err
		}
		p.prune(Quotas, entity.String(), q.Key+"="+q.Text(), p.alterQuotas(plan))
	}
	return nil
}

func (p *planner) alterQuotas(plan *admin.QuotaPlan) func(context.Context) error {
	return func(ctx context.Context) error { return p.client.AlterQuotas(ctx, plan) }
}

func entityOf(q admin.Quota) (entity admin.QuotaEntity) {
	for _, kind := range admin.QuotaEntityTypes() {
		if name, ok := q.Entity[kind]; ok {
			entity = append(entity, admin.QuotaEntityPart{Type: kind, Name: name})
		}
	}
	return entity
}
