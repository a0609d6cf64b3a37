package sessions

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// groupsMax limits the versions of one credential that have sessions. A further one ends the rollout of the oldest.
const groupsMax = 1000

// A Key names a credential.
type Key struct {
	Kind     string // a SASL mechanism, or "delegation token"
	Name     string // the user, or the token's ID
	Listener string // "" if the credential is valid on all listeners
}

// A State is what a credential is at one time. The zero value means that it does not exist.
type State struct {
	Exists  bool
	Version string    // differs if the secret may differ
	Expires time.Time // zero means never
}

// A Reason says why sessions end.
type Reason string

// The reasons.
const (
	Removed  Reason = "the credential was removed"
	Expired  Reason = "the credential has expired"
	Replaced Reason = "the credential was replaced, and the rollout time has passed"
)

// A Table holds the groups of a node. It is safe for concurrent use. A nil *Table has no groups.
type Table struct {
	rollout time.Duration
	logger  *slog.Logger

	// mu also guards the fields of all groups.
	// Invariant: groups has no empty list and no group that has ended. Each list is in the order of creation.
	mu struct {
		sync.Mutex
		groups map[Key][]*Group
	}
}

// NewTable returns an empty Table, which keeps the sessions of a replaced credential for the rollout time.
func NewTable(rollout time.Duration, logger *slog.Logger) *Table {
	t := &Table{rollout: rollout, logger: logger}
	t.mu.groups = map[Key][]*Group{}
	return t
}

// Open returns the group of a credential's current version, or nil if the credential does not exist. It calls read once,
// with the table locked. So no change is missed, provided that read can see a change before Changed or Removed reports it.
func (t *Table) Open(key Key, read func() State) *Group {
	if t == nil {
		read()
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := read()
	if !now.Exists {
		return nil
	}
	groups := t.mu.groups[key]
	if i := slices.IndexFunc(groups, func(g *Group) bool { return g.isCurrent(now) }); i >= 0 {
		return groups[i]
	}
	if len(groups) >= groupsMax {
		groups[0].endLocked(Replaced)
	}
	g := &Group{table: t, key: key, version: now.Version}
	g.endAtLocked(now.Expires, Expired)
	t.mu.groups[key] = append(t.mu.groups[key], g)
	return g
}

// Changed reports that a credential was set or renewed, and has existed all the time.
func (t *Table) Changed(key Key, now State) {
	if !now.Exists {
		invariant.Assert(invariant.Violation("the changed credential %v does not exist", key))
	}
	t.each(key, func(g *Group) {
		switch {
		case g.isCurrent(now):
			g.endAtLocked(now.Expires, Expired)
		case !g.replaced:
			g.beginRolloutLocked()
		}
	})
}

// Removed reports that a credential was removed. now is its state afterwards, which exists if it was added again.
func (t *Table) Removed(key Key, before, now State) {
	t.each(key, func(g *Group) {
		// A login can read the new credential before this call. Its group is recognized only if the version differs.
		openedAfterwards := g.isCurrent(now) && now.Version != before.Version
		if !openedAfterwards {
			g.endLocked(Removed)
		}
	})
}

// each calls f for the groups of a credential, with the table locked. f may end its group.
func (t *Table) each(key Key, f func(*Group)) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range slices.Clone(t.mu.groups[key]) {
		f(g)
	}
}

// Close stops the timers. It ends no session.
func (t *Table) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, groups := range t.mu.groups {
		for _, g := range groups {
			g.stopTimerLocked()
		}
	}
}
