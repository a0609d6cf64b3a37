package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/mirror/state"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// Check is the dry run for a definition. It changes nothing, and uses only Source, Image and Authorizer of the options. The
// notices also name the source's SCRAM users that this cluster lacks.
func Check(ctx context.Context, o Options, d *mirroring.Definition) Status {
	r := round{Options: o}
	if d.ACLs {
		wanted, err := r.wantedACLs(ctx)
		r.report("ACLs", err)
		if err == nil && d.Failback {
			r.checkRemoved(wanted)
		}
	}
	if d.Quotas {
		_, err := r.wantedQuotas(ctx)
		r.report("quotas", err)
	}
	r.checkUsers(ctx)
	return r.Status
}

// checkRemoved names the local ACLs that the source of a failback lacks. wanted is sorted.
func (r *round) checkRemoved(wanted []acl.Binding) {
	var extra []acl.Binding
	for record := range r.Image().ACLs() {
		b := controller.BindingOf(record)
		_, found := slices.BinarySearchFunc(wanted, b, acl.Binding.Compare)
		if !found && state.CopyableACL(b) {
			extra = append(extra, b)
		}
	}
	if len(extra) > 0 {
		r.notice("ACLs that this cluster has and the source lacks: %d, such as %.500s; those that were created here stay until you remove them",
			len(extra), slices.MinFunc(extra, acl.Binding.Compare))
	}
}

// namedUsersMax limits the names in a notice.
const namedUsersMax = 20

func (r *round) checkUsers(ctx context.Context) {
	users, err := r.Source.ScramUsers(ctx)
	if err != nil {
		if !errors.Is(err, source.ErrCannotList) {
			r.notice("cannot tell whether this cluster has the source's SCRAM users: %v", err)
		}
		return
	}
	local := map[string]bool{}
	for c := range r.Image().ScramCredentials() {
		local[c.Name] = true
	}
	users = slices.DeleteFunc(users, func(name string) bool { return local[name] })
	if len(users) == 0 {
		return
	}
	var names []string
	for _, name := range users[:min(len(users), namedUsersMax)] {
		names = append(names, fmt.Sprintf("%.100q", name))
	}
	if more := len(users) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	r.notice("passwords cannot be copied, and this cluster lacks these SCRAM users of the source: %s; create them with gregor users", strings.Join(names, ", "))
}
