package consumer

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// mayOwn reports whether a client may still read one of some partitions; it may if it does not say.
func mayOwn(owned, some Assignment) bool { return owned == nil || slices.ContainsFunc(some, owned.has) }

// reconcile returns where a member stands after a heartbeat.
func (g *Group) reconcile(m *Member, owned Assignment, resubscribed bool, img *metadata.Image) Current {
	stays := m.State == Stable && m.Epoch == g.TargetEpoch || m.State == Unrevoked && mayOwn(owned, m.Revoking)
	switch {
	case !stays:
		return g.approach(m, owned, img)
	case !resubscribed:
		return m.Current
	}
	keep, revoke := m.Assigned.split(g.subscribed(m, img))
	if len(revoke) == 0 {
		return m.Current
	}
	next := Current{Epoch: m.Epoch, PreviousEpoch: m.Epoch, Assigned: keep}
	if revoke = revoke.union(m.Revoking); mayOwn(owned, revoke) {
		next.State, next.Revoking = Unrevoked, revoke
	}
	return next
}

// approach has a member give up what is not in its target, or else enter the target's epoch with all that is free.
func (g *Group) approach(m *Member, owned Assignment, img *metadata.Image) Current {
	target, _ := m.Target.split(g.subscribed(m, img))
	keep, revoke := m.Assigned.split(target.has)
	if len(revoke) > 0 && mayOwn(owned, revoke) {
		return Current{Epoch: m.Epoch, PreviousEpoch: m.Epoch, State: Unrevoked, Assigned: keep, Revoking: revoke}
	}
	_, wanted := target.split(keep.has)
	free, withheld := wanted.split(func(s Share) bool { return g.holders.of(s.Partition) == 0 || m.Revoking.has(s) })
	next := Current{Epoch: g.TargetEpoch, PreviousEpoch: m.Epoch, Assigned: keep.union(free.Since(g.TargetEpoch))}
	if len(withheld) > 0 {
		next.State = Unreleased
	}
	return next
}

// MustAct reports whether a member has something to learn or to give up; else it has all, or waits for others.
func (g *Group) MustAct(m *Member) bool {
	heldByOther := func(s Share) bool { return !m.Assigned.has(s) && g.holders.of(s.Partition) > 0 }
	return m.Epoch < g.TargetEpoch || m.State == Unrevoked || m.State == Unreleased && !slices.ContainsFunc(m.Target, heldByOther)
}
