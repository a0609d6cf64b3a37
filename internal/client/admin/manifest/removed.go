package manifest

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// This file keeps a startup from adding the users and Allow ACLs that an operator has removed. See package applied.

// A grant is a user, a credential or an Allow ACL of the file.
type grant struct {
	item     string
	creation *Change // nil if the cluster has it, or has had it
}

func aclItem(b acl.Binding) string {
	return applied.Item("acl", fmt.Sprint(int(b.Type), int(b.Kind), int(b.Operation)), b.Name, string(b.Principal), b.Host)
}

// readApplied reads what startups have applied, if this is one.
func (p *planner) readApplied(ctx context.Context) error {
	if p.options.StartupOf == nil {
		return nil
	}
	items, err := p.client.StoreApplied(ctx, extension.AppliedRequest{})
	p.applied = map[string]bool{}
	for _, item := range items {
		p.applied[item] = true
	}
	return err
}

// given records that the cluster has an item, once creation is done. creation may be nil.
func (p *planner) given(item string, creation *Change) {
	p.grants = append(p.grants, grant{item, creation})
}

// staysRemoved reports whether an item that the cluster lacks is not to be added, and adds a warning if so.
func (p *planner) staysRemoved(item, what string) bool {
	if !p.applied[item] {
		return false
	}
	p.given(item, nil)
	p.plan.Warnings = append(p.plan.Warnings, what+" was removed from the cluster, so it is not added again; "+
		"delete it from the file, or run gregor apply to add it")
	return true
}

// storeApplied stores the grants that the cluster has had so far.
func (p *planner) storeApplied(ctx context.Context) error {
	change := extension.AppliedRequest{Node: p.options.StartupOf}
	for _, g := range p.grants {
		if g.creation == nil || g.creation.Done {
			change.Items = append(change.Items, g.item)
		}
	}
	if len(change.Items) == 0 && len(p.applied) == 0 {
		return nil
	}
	_, err := p.client.StoreApplied(ctx, change)
	return err
}

// planStoreApplied has the plan store its grants. gregor apply does so too, because the nodes may find them in their file
// at their next startup, after an operator has removed them.
func (p *planner) planStoreApplied() {
	switch {
	case p.options.StartupOf != nil:
		p.plan.finish = p.storeApplied
	case slices.ContainsFunc(p.grants, func(g grant) bool { return g.creation != nil }):
		p.plan.steps = append(p.plan.steps, step{run: func(ctx context.Context, _ admin.ReassignOptions) error {
			_ = p.storeApplied(ctx) // the earlier steps may have locked this client out, and the deletions must still be tried
			return nil
		}})
	}
}
