package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
)

// Check is the dry run for a definition. It changes nothing, and uses only Source, Image and Authorizer of the options. The
// notices also name the source's SCRAM users that this cluster lacks.
func Check(ctx context.Context, o Options, d *mirroring.Definition) Status {
	r := round{Options: o}
	if d.ACLs {
		_, err := r.wantedACLs(ctx)
		r.report("ACLs", err)
	}
	if d.Quotas {
		_, err := r.wantedQuotas(ctx)
		r.report("quotas", err)
	}
	r.checkUsers(ctx)
	return r.Status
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
