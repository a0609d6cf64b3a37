package undelete

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// checkReaders rejects an undelete that gives the records more readers than they had, unless the request accepts that.
// Accepting it needs the permission to change ACLs, and the names in the error need the permission to list them.
func (k *Keeper) checkReaders(img *metadata.Image, t *undeletestate.Topic, by security.Caller, r *undeletion.Request) error {
	z := k.o.Authorizer
	if z == nil {
		return nil
	}
	details, err := undeletestate.DetailsOf(img, t)
	if err != nil {
		return err
	}
	policy := z.Policy()
	w := acl.Widens(details.Access.Under(policy, t.Name), policy.Of(r.As))
	may := func(op acl.Operation) bool {
		return z.Allows(&by, acl.Action{Operation: op, Type: acl.Cluster, Name: acl.ClusterName})
	}
	switch {
	case w == nil:
		return nil
	case !may(acl.Describe), r.AllowWiderAccess && !may(acl.Alter):
		return fmt.Errorf("topic %s would get more readers than the deleted topic had; "+
			"the undelete needs other ACLs, or --%s from a user with Alter on the cluster", r.As, acl.WiderAccessFlag)
	case !r.AllowWiderAccess:
		return w
	}
	if !r.ValidateOnly {
		k.o.Logger.Info("an undelete may widen access, as requested", "topic", r.As, "readers", w.Readers, "by", by.Principal)
	}
	return nil
}
