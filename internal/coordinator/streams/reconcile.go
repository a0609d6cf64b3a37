package streams

import "slices"

// reconcile returns the next step of a member toward its target. owned is the set of tasks that the client reports, or
// nil if it reports none.
func (g *Group) reconcile(m *Member, owned Tasks) Current {
	epoch := m.Epoch
	switch {
	case m.State == Stable && m.Epoch == g.TargetEpoch, m.State == Unrevoked && stillOwns(owned, m.Revoking, m.Assigned):
		return m.Current
	case m.State == Unrevoked:
		epoch++
	}

	var kept, granted, promoted, revoking Tasks
	waits := false
	for _, t := range m.Target {
		switch i, assigned := m.Assigned.find(t.Role, t.Task); {
		case assigned:
			kept = append(kept, m.Assigned[i])
		case g.isHeldElsewhere(m, t):
			waits = true
		case t.Role == Active:
			t.Epoch = g.TargetEpoch
			granted = append(granted, t)
		case m.Assigned.copies(t.Task) > 0: // the member changes the task's role without closing its state
			kept = append(kept, t)
		default:
			granted = append(granted, t)
		}
	}
	for _, t := range m.Assigned {
		switch {
		case m.Target.contains(t):
		case t.Role != Active && m.Target.has(Active, t.Task):
			promoted = append(promoted, t)
		case t.Role == Active || kept.copies(t.Task) == 0:
			revoking = append(revoking, t)
		}
	}

	// A standby that is promoted keeps following the changelog until the member gets the active task.
	if len(revoking) > 0 && stillOwns(owned, revoking, kept) {
		return Current{epoch, m.Epoch, Unrevoked, slices.Concat(kept, promoted).Sorted(), revoking}
	}
	promoted = slices.DeleteFunc(promoted, func(t AssignedTask) bool { return granted.has(Active, t.Task) })
	next := Current{g.TargetEpoch, m.Epoch, Stable, slices.Concat(kept, promoted, granted).Sorted(), nil}
	if waits {
		next.State = Unreleased
	}
	return next
}

// stillOwns reports whether a client that reports owned may have one of the tasks in revoking. A task that it does not keep
// counts in any role, because the client may not have acted on an earlier change of the role.
func stillOwns(owned, revoking, kept Tasks) bool {
	return owned == nil || slices.ContainsFunc(revoking, func(t AssignedTask) bool {
		mustClose := kept.copies(t.Task) == 0
		return owned.contains(t) || mustClose && owned.copies(t.Task) > 0
	})
}

// isHeldElsewhere reports whether m must wait for a task of its target, because the active task has not been released,
// or because the member's process has a copy of the task that is not assigned to m.
func (g *Group) isHeldElsewhere(m *Member, t AssignedTask) bool {
	return t.Role == Active && g.active[t.Task] > 0 || g.local[localTask{m.ProcessID, t.Task}] > m.Assigned.copies(t.Task)
}

// CanProgress reports whether the member's next heartbeat, with its tasks revoked, would bring it closer to its target.
func (g *Group) CanProgress(m *Member) bool {
	next := g.reconcile(m, Tasks{})
	next.PreviousEpoch = m.PreviousEpoch
	return !next.equal(&m.Current)
}
