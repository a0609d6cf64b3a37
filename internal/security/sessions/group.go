package sessions

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A Group is the sessions that one version of a credential has opened. It is safe for concurrent use. A nil *Group
// never ends; it stands for credentials that the cluster does not store, such as a Kerberos ticket.
type Group struct {
	table   *Table
	key     Key
	version string

	// Guarded by Table.mu.
	members  map[*member]struct{}
	replaced bool        // the rollout has begun
	timer    *time.Timer // nil while no end is known
	ended    Reason      // "" until the group has ended
}

type member struct{ end func(Reason) }

// Join adds a session, which must call leave when it is over. end is called at most once, and before Join returns if the
// group has already ended. It runs with the table locked, so it must not block or call this package.
func (g *Group) Join(end func(Reason)) (leave func()) {
	if g == nil {
		return func() {}
	}
	g.table.mu.Lock()
	defer g.table.mu.Unlock()
	if g.ended != "" {
		end(g.ended)
		return func() {}
	}
	if g.members == nil {
		g.members = map[*member]struct{}{}
	}
	m := &member{end}
	g.members[m] = struct{}{}
	return func() {
		g.table.mu.Lock()
		defer g.table.mu.Unlock()
		delete(g.members, m)
	}
}

// Ended returns why the group has ended, or "".
func (g *Group) Ended() Reason {
	if g == nil {
		return ""
	}
	g.table.mu.Lock()
	defer g.table.mu.Unlock()
	return g.ended
}

func (g *Group) isCurrent(now State) bool {
	return now.Exists && !g.replaced && g.version == now.Version
}

func (g *Group) beginRolloutLocked() {
	g.replaced = true
	end := time.Now().Add(g.table.rollout)
	g.endAtLocked(end, Replaced)
	g.logLocked("a credential was replaced; its sessions end after the rollout time", "until", end)
}

// endAtLocked replaces the time at which the group ends. The zero time means never.
func (g *Group) endAtLocked(at time.Time, reason Reason) {
	g.stopTimerLocked()
	if at.IsZero() {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(time.Until(at), func() {
		g.table.mu.Lock()
		defer g.table.mu.Unlock()
		if g.timer == timer { // otherwise it was stopped while this function waited for the lock
			g.endLocked(reason)
		}
	})
	g.timer = timer
}

func (g *Group) stopTimerLocked() {
	if g.timer != nil {
		g.timer.Stop()
		g.timer = nil
	}
}

func (g *Group) endLocked(reason Reason) {
	if g.ended != "" {
		invariant.Assert(invariant.Violation("a group of %v ends twice", g.key))
	}
	g.ended = reason
	g.stopTimerLocked()
	for m := range g.members {
		m.end(reason)
	}
	g.logLocked("sessions ended", "reason", string(reason))
	g.members = nil

	all := g.table.mu.groups
	all[g.key] = slices.DeleteFunc(all[g.key], func(other *Group) bool { return other == g })
	if len(all[g.key]) == 0 {
		delete(all, g.key)
	}
}

// logLocked logs one line for all members, and none for a group without members.
func (g *Group) logLocked(message string, args ...any) {
	if len(g.members) == 0 {
		return
	}
	fields := []any{"credential", g.key.Kind, "name", g.key.Name, "sessions", len(g.members)}
	if g.key.Listener != "" {
		fields = append(fields, "listener", g.key.Listener)
	}
	g.table.logger.Info(message, append(fields, args...)...)
}
