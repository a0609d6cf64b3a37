package access

import (
	"context"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// This file keeps the ACLs that protect a detached copy: one that was promoted, or whose original is gone. When the source
// removes such an ACL, it cleans up, and does not give anyone the copy's records.

// keptACLs returns the ACLs that detached copies need in addition to the wanted ones. Each names only its copy, so that the
// other topics of a pattern follow the source. It must be called after the listing: an original that still exists then has
// lost the ACL itself.
func (r *round) keptACLs(ctx context.Context, img *metadata.Image, wanted []acl.Binding) (kept []acl.Binding, _ error) {
	protecting := r.protectingACLs(img, wanted)
	if len(protecting) == 0 {
		return nil, nil
	}
	names := slices.Sorted(maps.Keys(protecting))
	md, err := r.Source.Metadata(ctx, names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		copied, original := img.Topic(name), md.Topics[name]
		state := mirrorstate.TopicOf(img, copied)
		isMirrored := state.ReadOnly() || state.InDrill()
		hasOriginal := state.Gone == 0 && original.Err == nil && (state.OwnID || original.ID == copied.ID)
		if isMirrored && hasOriginal {
			continue
		}
		for _, b := range protecting[name] {
			b.Pattern = acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: name}
			kept = append(kept, b)
		}
	}
	slices.SortFunc(kept, acl.Binding.Compare)
	kept = slices.DeleteFunc(slices.Compact(kept), func(b acl.Binding) bool { return slices.Contains(wanted, b) })
	if len(kept) > 0 {
		r.notice("ACLs that the source has removed, and that stay with a copy that is promoted or whose original is gone: %d, such as %.500s",
			len(kept), kept[0])
	}
	return kept, nil
}

// protectingACLs returns, for each copy of the source's topics, the copied ACLs that are not wanted and whose removal could
// widen access to it.
func (r *round) protectingACLs(img *metadata.Image, wanted []acl.Binding) map[string][]acl.Binding {
	isWanted := make(map[acl.Binding]bool, len(wanted))
	for _, b := range wanted {
		isWanted[b] = true
	}
	var removed, own []acl.Binding
	for record := range img.ACLs() {
		switch b := controller.BindingOf(record); {
		case b.Type != acl.Topic || isWanted[b]:
		case record.ID == r.mirror.ACLID(b):
			removed = append(removed, b)
		default:
			own = append(own, b)
		}
	}
	if len(removed) == 0 {
		return nil
	}
	going, staying := acl.IndexOf(removed), acl.IndexOf(slices.Concat(own, wanted))
	allowsEveryone := r.Authorizer.Policy().AllowEveryone
	protecting := map[string][]acl.Binding{}
	for t, state := range mirrorstate.Topics(img) {
		all := going.OfTopic(t.Name)
		if len(all) == 0 {
			continue
		}
		// All mirrors of a source share its ACLs.
		if m := mirrorstate.MirrorOf(img, state.Mirror); m == nil || m.SourceClusterID != r.mirror.SourceClusterID {
			continue
		}
		denies := slices.DeleteFunc(slices.Clone(all), func(b acl.Binding) bool { return b.Permission != acl.Deny })
		switch {
		case len(denies) > 0:
			protecting[t.Name] = denies
		case allowsEveryone && len(staying.OfTopic(t.Name)) == 0: // the last ACL closes the topic for all others
			protecting[t.Name] = all
		}
	}
	return protecting
}
