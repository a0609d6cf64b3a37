package acl

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Options configure an Authorizer.
type Options struct {
	SuperUsers    []security.Principal // super.users
	AllowEveryone bool                 // allow.everyone.if.no.acl.found
	Logger        *slog.Logger         // logs denials at INFO and allowed operations at DEBUG
	// Loaded reports whether the cluster's ACLs have been loaded. Until it first returns true, only super users are
	// allowed.
	Loaded func() bool
}

// An Authorizer checks operations against the current ACLs. It is safe for concurrent use. A nil Authorizer allows
// everything.
type Authorizer struct {
	o      Options
	index  atomic.Pointer[Index]
	loaded atomic.Bool
	denied atomic.Int64

	// audit rate-limits the log lines about denials.
	audit struct {
		sync.Mutex
		since   time.Time
		lines   map[security.Principal]int
		skipped int
	}
}

// Per second, at most auditLinesMax denials are logged for each principal, for at most auditPrincipalsMax principals.
const auditLinesMax, auditPrincipalsMax = 10, 100

// New returns an Authorizer without ACLs.
func New(o Options) *Authorizer {
	z := &Authorizer{o: o}
	z.index.Store(&Index{generation: 1}) // differs from the generation of a zero Memo
	return z
}

// Update removes and adds ACLs. It must not be called concurrently with itself.
func (z *Authorizer) Update(removed, added []Binding) {
	z.index.Store(z.index.Load().With(removed, added))
}

// Counts returns the number of ACLs and the number of operations that Authorize has denied.
func (z *Authorizer) Counts() (acls int, denied int64) { return z.index.Load().Size(), z.denied.Load() }

// IsSuper reports whether the caller is allowed everything, regardless of ACLs.
func (z *Authorizer) IsSuper(c *security.Caller) bool {
	return z == nil || slices.Contains(z.o.SuperUsers, c.Principal)
}

func (z *Authorizer) isLoaded() bool {
	if !z.loaded.Load() && z.o.Loaded() {
		z.loaded.Store(true)
	}
	return z.loaded.Load()
}

// A decision is the result of an authorization, with Kafka's name for the rule that produced it.
type decision struct {
	allowed bool
	rule    string
	by      *Binding
}

const defaultAllow, defaultDeny = "DefaultAllow", "DefaultDeny"

// decide authorizes an action against the index x. id must be the caller's principal ID in x.
func (z *Authorizer) decide(x *Index, c *security.Caller, id principalID, a Action) decision {
	if z.IsSuper(c) {
		return decision{true, "SuperUser", nil}
	}
	if !z.isLoaded() {
		return decision{false, "NotReady", nil}
	}
	switch f := x.find(c, id, a); {
	case f.By != nil:
		return decision{!f.Denied, "MatchingAcl", f.By}
	case !f.HasACL && z.o.AllowEveryone:
		return decision{true, defaultAllow, nil}
	}
	return decision{false, defaultDeny, nil}
}

// Allows authorizes an action without logging or counting it. Use it to filter a response, or when another permission
// would also be sufficient.
func (z *Authorizer) Allows(c *security.Caller, a Action) bool {
	if z == nil {
		return true
	}
	x := z.index.Load()
	return z.decide(x, c, x.idOf(c), a).allowed
}

// A Standing is the result of an authorization, and whether a rule or the default has produced it.
type Standing int8

// The standings.
const (
	Denied  Standing = iota // by an ACL, or because the ACLs are not loaded
	Closed                  // no ACL allows the action
	Open                    // the resource has no ACLs, and allow.everyone.if.no.acl.found is set
	Granted                 // by an ACL, or because the caller is a super user
)

// Standing is like Allows, for an object to which the ACLs of several resources apply.
func (z *Authorizer) Standing(c *security.Caller, a Action) Standing {
	if z == nil {
		return Granted
	}
	x := z.index.Load()
	switch d := z.decide(x, c, x.idOf(c), a); {
	case d.rule == defaultAllow:
		return Open
	case d.rule == defaultDeny:
		return Closed
	case d.allowed:
		return Granted
	}
	return Denied
}

// AllowsSome reports whether an operation is allowed on at least one resource of a type.
func (z *Authorizer) AllowsSome(c *security.Caller, op Operation, t ResourceType) bool {
	return z.Allows(c, Action{op, t, "hardcode"}) || z.isLoaded() && z.index.Load().allowsSome(c, op, t) // Kafka probes with the same name
}

// Operations returns the subset of ResourceType.Operations that the caller is allowed on a resource.
func (z *Authorizer) Operations(c *security.Caller, t ResourceType, name string) int32 {
	bits := t.Operations()
	for op := Read; z != nil && op <= TwoPhaseCommit; op++ {
		if bits&(1<<op) != 0 && !z.Allows(c, Action{op, t, name}) {
			bits &^= 1 << op
		}
	}
	return bits
}

// A Basis is all that the permissions of a caller depend on. What was allowed stays allowed while the Basis is equal.
//
// While allowed operations are logged, the Basis also changes once per auditRound. A session that skips its idle partitions
// then authorizes them again, so the log shows a consumer of a topic without traffic.
type Basis struct {
	caller     security.Caller
	generation uint64 // of the Index
	round      int64  // 0 unless allowed operations are logged
}

const auditRound = 5 * time.Second

// Basis returns the caller's current Basis. It is zero for a nil Authorizer.
func (z *Authorizer) Basis(c *security.Caller) Basis {
	if z == nil {
		return Basis{}
	}
	b := Basis{caller: *c, generation: z.index.Load().generation}
	if z.logsAllowed() {
		b.round = time.Now().UnixNano() / int64(auditRound)
	}
	return b
}

func (z *Authorizer) logsAllowed() bool {
	return z.o.Logger.Enabled(context.Background(), slog.LevelDebug)
}

// A Memo caches the actions that were most recently allowed for one caller. It is not safe for concurrent use.
type Memo struct {
	generation uint64 // of the Index; a pointer would let every idle connection keep an old Index alive
	id         principalID
	next       uint8
	allowed    [4]Action
}

// memoNameMax is the length of the longest resource name that a Memo caches, which limits the memory that it retains.
const memoNameMax = 255

// Authorize reports whether an action of a request is allowed, and logs the decision. The Memo has no denials, and is
// bypassed while allowed operations are logged. z must not be nil.
func (z *Authorizer) Authorize(c *security.Caller, a Action, request string, m *Memo) bool {
	x := z.index.Load()
	return m.generation == x.generation && m.has(a) && !z.logsAllowed() || z.authorizeUncached(x, c, a, request, m)
}

// AuthorizeOptional is Authorize for a permission that would replace the request's usual ones. It logs the action only if
// that is allowed, because otherwise the usual checks follow.
func (z *Authorizer) AuthorizeOptional(c *security.Caller, a Action, request string) bool {
	if z == nil {
		return true
	}
	x := z.index.Load()
	v := z.decide(x, c, x.idOf(c), a)
	if v.allowed && z.logsAllowed() {
		z.log(c, a, request, v)
	}
	return v.allowed
}

func (m *Memo) has(a Action) bool {
	for i := range m.allowed {
		if b := &m.allowed[i]; b.Operation == a.Operation && b.Type == a.Type && b.Name == a.Name { // faster than ==, which copies the structs to memory
			return true
		}
	}
	return false
}

func (z *Authorizer) authorizeUncached(x *Index, c *security.Caller, a Action, request string, m *Memo) bool {
	if m.generation != x.generation {
		*m = Memo{generation: x.generation, id: x.idOf(c)}
	}
	v := z.decide(x, c, m.id, a)
	if v.allowed && len(a.Name) <= memoNameMax {
		m.allowed[m.next%4] = a
		m.next++
	}
	if !v.allowed || z.logsAllowed() {
		z.log(c, a, request, v)
	}
	return v.allowed
}

func (z *Authorizer) log(c *security.Caller, a Action, request string, v decision) {
	level, what, skipped := slog.LevelDebug, "allowed", 0
	if !v.allowed {
		z.denied.Add(1)
		if level, what, skipped = slog.LevelInfo, "denied", z.takeLine(c.Principal); skipped < 0 {
			return
		}
	}
	args := []any{"logger", "kafka.authorizer.logger", "principal", c.Principal, "host", c.Addr, "operation", a.Operation.String(),
		"resource", fmt.Sprintf("%v:%.255s", a.Type, a.Name), "request", request, "rule", v.rule}
	if v.by != nil {
		args = append(args, "acl", v.by.String())
	}
	if skipped > 0 {
		args = append(args, "not_logged_before", skipped)
	}
	z.o.Logger.Log(context.Background(), level, what, args...)
}

// takeLine applies the rate limit to a denial. It returns -1 if the denial must not be logged, and otherwise the number
// of denials that were suppressed since the last logged one.
func (z *Authorizer) takeLine(p security.Principal) (skipped int) {
	a := &z.audit
	a.Lock()
	defer a.Unlock()
	if time.Since(a.since) >= time.Second {
		a.since, a.lines = time.Now(), map[security.Principal]int{}
	}
	if a.lines[p] >= auditLinesMax || len(a.lines) >= auditPrincipalsMax {
		a.skipped++
		return -1
	}
	a.lines[p]++
	skipped, a.skipped = a.skipped, 0
	return skipped
}
