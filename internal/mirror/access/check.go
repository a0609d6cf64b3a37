package access

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// Check is the dry run for a definition. It changes nothing, and uses only Source, Image and Authorizer of the options. The
// notices also name the source's SCRAM users and uncopied ACLs that this cluster lacks.
func Check(ctx context.Context, o Options, d *mirroring.Definition) Status {
	r := round{Options: o}
	if d.ACLs {
		wanted, err := r.listForCopy(ctx)
		if err == nil {
			wanted, err = r.copyable(wanted)
		}
		r.report("ACLs", err)
		if err == nil && d.Failback {
			r.checkRemoved(wanted)
		}
	}
	if d.Quotas {
		_, err := r.wantedQuotas(ctx)
		r.report("quotas", err)
	}
	u, err := readUncopied(ctx, o.Source)
	if err != nil {
		r.notice("cannot tell whether this cluster has the source's SCRAM users: %v", err)
	}
	missing := u.missingIn(o, d)
	r.Notices = slices.Concat(r.Notices, missing.Problems, missing.Notices)
	return r.Status
}

// checkRemoved names the local ACLs that the source of a failback lacks. wanted is sorted.
func (r *round) checkRemoved(wanted []acl.Binding) {
	var extra []acl.Binding
	for record := range r.Image().ACLs() {
		b := controller.BindingOf(record)
		_, found := slices.BinarySearchFunc(wanted, b, acl.Binding.Compare)
		if !found && mirrorstate.CopyableACL(b) {
			extra = append(extra, b)
		}
	}
	if len(extra) > 0 {
		r.notice("ACLs that this cluster has and the source lacks: %d, such as %.500s; those that were created here stay until you remove them",
			len(extra), slices.MinFunc(extra, acl.Binding.Compare))
	}
}
