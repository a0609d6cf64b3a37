package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func (r *round) copyACLs(ctx context.Context) error {
	img := r.Image() // before the listing, so that this round cannot undo what another broker has copied from a newer one
	listed, err := r.listForCopy(ctx)
	if err != nil {
		return err
	}
	return r.applyACLs(ctx, img, listed)
}

// applyACLs copies a listing that is newer than img.
func (r *round) applyACLs(ctx context.Context, img *metadata.Image, listed []acl.Binding) error {
	wanted, err := r.copyable(listed)
	if err != nil {
		return err
	}
	kept, err := r.keptACLs(ctx, img, wanted)
	if err != nil {
		return err
	}
	changes := aclChanges(img, r.mirror, slices.Concat(wanted, kept))
	for chunk := range slices.Chunk(changes, changesMax) {
		if _, err := r.change(ctx, mirrorstate.Access{ACLs: chunk}); err != nil {
			return err
		}
	}
	if len(changes) > 0 {
		r.Logger.Info("copied ACLs from the source", "changes", len(changes))
	}
	return nil
}

// listACLs returns the source's ACLs, sorted and without repeats.
func (r *round) listACLs(ctx context.Context) ([]acl.Binding, error) {
	listed, err := r.Source.ACLs(ctx)
	if err == nil {
		err = r.checkListing(ctx, len(listed))
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(listed, acl.Binding.Compare)
	return slices.Compact(listed), nil
}

// listForCopy is like listACLs, but fails if this cluster would not enforce them.
func (r *round) listForCopy(ctx context.Context) ([]acl.Binding, error) {
	listed, err := r.listACLs(ctx)
	if r.Authorizer == nil && !errors.Is(err, source.ErrNoAuthorizer) {
		return nil, errNoLocalAuthorizer
	}
	return listed, err
}

// copyable returns the listed ACLs that may be copied, and adds notices about the others.
func (r *round) copyable(listed []acl.Binding) (wanted []acl.Binding, _ error) {
	brokers := limitedBrokers(r.Image(), r.Authorizer)
	var administrative, lockouts []acl.Binding
	for _, b := range listed {
		switch locks := locksOut(b, brokers); {
		case !mirrorstate.CopyableACL(b):
			administrative = append(administrative, b)
		case locks && b.Principal == acl.WildcardPrincipal: // without it, the other ACLs would allow clients too much
			return nil, fmt.Errorf("the source's ACL %.500s would deny the brokers access to their internal topics; add their principals to super.users", b)
		case locks:
			lockouts = append(lockouts, b)
		default:
			wanted = append(wanted, b)
		}
	}
	if n := len(administrative); n > 0 {
		r.notice("ACLs that are not copied, because they do not apply to topics, groups or transactional IDs: %d, such as %.500s; "+
			"create those that this cluster needs with gregor acls", n, administrative[0])
	}
	if n := len(lockouts); n > 0 {
		r.notice("ACLs that are not copied, because they would deny this cluster's brokers access to their internal topics: %d, such as %.500s", n, lockouts[0])
	}
	return wanted, nil
}

// limitedBrokers returns the principals that may be brokers of this cluster without being super users.
func limitedBrokers(img *metadata.Image, z *acl.Authorizer) (list []security.Principal) {
	for record := range img.ACLs() {
		b := controller.BindingOf(record)
		ofBroker := b.Type == acl.Cluster && b.Permission == acl.Allow && (b.Operation == acl.ClusterAction || b.Operation == acl.All)
		if ofBroker && !z.IsSuper(&security.Caller{Principal: b.Principal}) {
			list = append(list, b.Principal)
		}
	}
	return list
}

// locksOut reports whether an ACL could deny one of the brokers access to a topic that it uses as a client.
func locksOut(b acl.Binding, brokers []security.Principal) bool {
	if b.Permission != acl.Deny || b.Type != acl.Topic || !slices.Contains([]acl.Operation{acl.All, acl.Read, acl.Write, acl.Describe}, b.Operation) {
		return false
	}
	covers := func(name string) bool {
		f := acl.Filter{Type: acl.Topic, Kind: acl.Match, Name: &name, Operation: acl.Any, Permission: acl.Any}
		return f.Selects(&b)
	}
	concerns := func(p security.Principal) bool { return p == b.Principal || b.Principal == acl.WildcardPrincipal }
	return (covers(topic.RemoteLogMetadata) || covers(topic.Schemas)) && slices.ContainsFunc(brokers, concerns)
}

func localACLs(img *metadata.Image) map[acl.Binding]bool {
	local := map[acl.Binding]bool{}
	for record := range img.ACLs() {
		local[controller.BindingOf(record)] = true
	}
	return local
}

// aclChanges returns the changes after which the cluster has the wanted ACLs, and no others that the mirror has added.
func aclChanges(img *metadata.Image, m *mirrorstate.Mirror, wanted []acl.Binding) (changes []mirrorstate.ACLChange) {
	local, isWanted := map[acl.Binding]bool{}, make(map[acl.Binding]bool, len(wanted))
	for _, b := range wanted {
		isWanted[b] = true
	}
	for record := range img.ACLs() {
		b := controller.BindingOf(record)
		copied := record.ID == m.ACLID(b)
		local[b] = local[b] || copied || !m.Failback
		if !isWanted[b] && copied {
			changes = append(changes, mirrorstate.ACLChange{Binding: b, Remove: true})
		}
	}
	for _, b := range wanted {
		if !local[b] {
			changes = append(changes, mirrorstate.ACLChange{Binding: b})
		}
	}
	slices.SortFunc(changes, func(a, b mirrorstate.ACLChange) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.Binding.Compare(b.Binding))
	})
	return changes
}

// rank orders changes so that those that restrict access come first.
func rank(c mirrorstate.ACLChange) int {
	switch deny := c.Permission == acl.Deny; {
	case deny && !c.Remove:
		return 0
	case !deny && c.Remove:
		return 1
	case !deny:
		return 2
	}
	return 3
}
