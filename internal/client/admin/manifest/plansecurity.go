package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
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
			listed[credentialID{u.name, m.String()}] = true
		}
		stored, err := p.storedPasswords(ctx, u, iterations)
		if err != nil {
			return err
		}
		if err := p.user(ctx, u, stored); err != nil {
			return err
		}
	}
	for _, c := range credentials {
		m, known := scram.ParseMechanism(c.Mechanism)
		if known && !listed[credentialID{c.User, c.Mechanism}] && p.prunes(Users) {
			p.pruneCredential(ctx, c.User, m)
		}
	}
	return nil
}

// user plans the credentials of a user. stored has those of the cluster.
func (p *planner) user(ctx context.Context, u userSpec, stored map[scram.Mechanism]admin.StoredPassword) error {
	removed := len(stored) == 0 && p.staysRemoved(applied.UserItem(u.name), fmt.Sprintf("user %q", u.name))
	kept := removed || p.keepsChangedPassword(u, stored)
	if len(stored) > 0 {
		p.given(applied.UserItem(u.name), nil)
	}
	var changed []scram.Mechanism
	for _, m := range u.mechanisms {
		item := applied.CredentialItem(u.name, m)
		exists := stored[m].Iterations > 0
		if exists || kept && p.applied[item] {
			p.given(item, nil)
		}
		if kept || !exists && p.staysRemoved(item, fmt.Sprintf("the %v credential of user %q", m, u.name)) {
			continue
		}
		switch change := p.credential(u, m, stored[m]); {
		case change == nil:
		case exists:
			changed = append(changed, m)
		default:
			p.given(item, change)
			p.given(applied.UserItem(u.name), change)
		}
	}
	if changed == nil {
		return nil
	}
	for _, m := range admin.AffectedMechanisms(stored, changed, false) {
		if !slices.Contains(u.mechanisms, m) && stored[m].Compared { // SetPassword changes it too, so the plan must show it
			p.credential(userSpec{name: u.name, password: u.password, hasPassword: true}, m, stored[m])
		}
	}
	if err := p.client.CheckSetPassword(ctx, u.name, u.password, changed, false); err != nil {
		if !errors.Is(err, admin.ErrNodeUser) {
			return err
		}
		p.add(u.line, err)
	}
	return nil
}

func (p *planner) pruneCredential(ctx context.Context, user string, m scram.Mechanism) {
	if err := p.client.CheckRemoveUser(ctx, user, []scram.Mechanism{m}); err != nil {
		p.addf(p.manifest.sections[Users], "--prune: %v, or list the user in the file", err)
		return
	}
	remove := func(ctx context.Context) error {
		_, err := p.client.RemoveUser(ctx, user, []scram.Mechanism{m})
		return err
	}
	if p.client.AuthenticatesAs(ctx, user, m) {
		p.ownRemoval = []step{simpleStep(remove, &Change{Action: Delete, Kind: Users, Name: user, Detail: m.String()})}
		return
	}
	p.prune(Users, user, m.String(), remove)
	p.warnOfUse(p.usage(ctx).OfUser(user))
}

// storedPasswords returns the credentials that a user has in the cluster, compared with the file's password if that matters.
func (p *planner) storedPasswords(ctx context.Context, u userSpec, iterations map[credentialID]int32) (map[scram.Mechanism]admin.StoredPassword, error) {
	stored := map[scram.Mechanism]admin.StoredPassword{}
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		if n := iterations[credentialID{u.name, m.String()}]; n > 0 {
			stored[m] = admin.StoredPassword{Iterations: n}
		}
	}
	if len(stored) == 0 || !u.hasPassword || p.options.KeepPasswords {
		return stored, nil
	}
	return p.client.ComparePassword(ctx, u.name, u.password)
}

// keepsChangedPassword reports whether the plan leaves all credentials of a user alone, and adds a warning if so. It must
// not even add a mechanism, because that would make the file's password valid again.
func (p *planner) keepsChangedPassword(u userSpec, stored map[scram.Mechanism]admin.StoredPassword) bool {
	if !p.options.KeepChangedPasswords || !u.hasPassword || len(stored) == 0 {
		return false
	}
	compared, matches := true, true
	for m, s := range stored {
		compared = compared && s.Compared
		// A user may have another password for a mechanism that the file does not list, if it has all those of the file.
		irrelevant := !slices.Contains(u.mechanisms, m) && hasAll(stored, u.mechanisms)
		matches = matches && (s.Matches || irrelevant)
	}
	switch {
	case matches:
		return false
	case compared:
		p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf(
			"user %q keeps its password, which differs from the file's; to set the file's, run gregor apply or gregor users add", u.name))
	default:
		p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf(
			"user %q keeps its password, which this cluster does not let gregor compare with the file's", u.name))
	}
	return true
}

func hasAll(stored map[scram.Mechanism]admin.StoredPassword, mechanisms []scram.Mechanism) bool {
	return !slices.ContainsFunc(mechanisms, func(m scram.Mechanism) bool { return stored[m].Iterations == 0 })
}

// credential plans one credential of a user. stored is zero if the cluster does not have it. It returns the change, or nil.
func (p *planner) credential(u userSpec, m scram.Mechanism, stored admin.StoredPassword) *Change {
	old := stored.Iterations
	iterations := cmp.Or(u.iterations, old, scram.IterationsMin)
	change := &Change{Action: Alter, Kind: Users, Name: u.name, Detail: m.String()}
	switch {
	case old == iterations && (!u.hasPassword || p.options.KeepPasswords || stored.Matches):
		return nil
	case !u.hasPassword:
		p.addf(u.line, "user %q needs passwordFile or passwordEnv, because the cluster has no %v credential with %d iterations for it", u.name, m, iterations)
		return nil
	case old == 0:
		change.Action = Create
	case old != iterations:
		change.Detail += fmt.Sprintf(", iterations %d -> %d", old, iterations)
	case stored.Compared:
		change.Detail += ", new password"
	default: // Kafka's protocol has no way to compare a password
		change.Detail += ", password set again"
	}
	if stored.Compared {
		change.Detail += "; " + admin.RolloutText(stored.RolloutMs)
	}
	p.do(func(ctx context.Context) error {
		_, err := p.client.SetPassword(ctx, u.name, u.password, []scram.Mechanism{m}, iterations)
		return err
	}, change)
	return change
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
		allows := a.Permission == acl.Allow // a Deny ACL that returns gives nobody access
		repeated := listed[a.Binding]
		listed[a.Binding] = true
		if repeated || allows && !exists[a.Binding] && p.staysRemoved(aclItem(a.Binding), "the ACL "+a.Binding.String()) {
			continue
		}
		var creation *Change
		if !exists[a.Binding] {
			if err := admin.CheckNewACL(a.Binding); err != nil {
				p.add(a.line, err)
			}
			creation = &Change{Action: Create, Kind: ACLs, Name: a.Binding.String()}
			added, changes = append(added, a.Binding), append(changes, creation)
			if !acl.CanMatch(a.Host) {
				p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf("the ACL for the host %q applies to no client, because that is not an IP address or CIDR block", a.Host))
			}
		}
		if allows {
			p.given(aclItem(a.Binding), creation)
		}
	}
	if added != nil {
		p.do(func(ctx context.Context) error { return p.client.AddACLs(ctx, added) }, changes...)
	}
	// The ACLs on the cluster go last, because the user may need them to remove the others.
	slices.SortStableFunc(existing, func(a, b admin.ACL) int { return cmp.Compare(rankOf(a), rankOf(b)) })
	for _, a := range existing {
		if _, expressible := exportACL(a.Binding); expressible && !listed[a.Binding] && p.prunes(ACLs) {
			p.prune(ACLs, a.Binding.String(), "", func(ctx context.Context) error { return p.client.RemoveACL(ctx, a.Binding) })
			p.warnOfUse(p.usage(ctx).OfACL(a.Binding))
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
