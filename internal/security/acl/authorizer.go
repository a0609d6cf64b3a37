package acl

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/security"
)

// Options are all that an Authorizer needs.
type Options struct {
	SuperUsers    []security.Principal // super.users
	AllowEveryone bool                 // allow.everyone.if.no.acl.found
	Logger        *slog.Logger         // of denials at INFO, and of what is allowed at DEBUG
	// Loaded reports whether the ACLs are the cluster's yet. Until it has said so once, only super users may do anything.
	Loaded func() bool
}

// An Authorizer is safe for concurrent use. Nil allows everything.
type Authorizer struct {
	o      Options
	index  atomic.Pointer[Index]
	loaded atomic.Bool
	denied atomic.Int64

	// audit bounds the lines about denials.
	audit struct {
		sync.Mutex
		since   time.Time
		lines   map[security.Principal]int
		skipped int
	}
}

// Bounds of the lines of one second.
const auditLinesMax, auditPrincipalsMax = 10, 100

// New returns one without ACLs.
func New(o Options) *Authorizer {
	z := &Authorizer{o: o}
	z.index.Store(&Index{generation: 1}) // a new Memo is of none
	return z
}

// Update is called by one goroutine at a time.
func (z *Authorizer) Update(removed, added []Binding) {
	z.index.Store(z.index.Load().With(removed, added))
}

// Counts returns how many ACLs there are, and how often Authorize has denied.
func (z *Authorizer) Counts() (acls int, denied int64) { return z.index.Load().Size(), z.denied.Load() }

// IsSuper reports whether a caller may do all, whatever the ACLs are.
func (z *Authorizer) IsSuper(c *security.Caller) bool {
	return z == nil || slices.Contains(z.o.SuperUsers, c.Principal)
}

func (z *Authorizer) isLoaded() bool {
	if !z.loaded.Load() && z.o.Loaded() {
		z.loaded.Store(true)
	}
	return z.loaded.Load()
}

// A verdict is by a rule, which has Kafka's name.
type verdict struct {
	allowed bool
	rule    string
	by      *Binding
}

// decide is given the number that the caller has in x.
func (z *Authorizer) decide(x *Index, c *security.Caller, who number, a Action) verdict {
	if z.IsSuper(c) {
		return verdict{true, "SuperUser", nil}
	}
	if !z.isLoaded() {
		return verdict{false, "NotReady", nil}
	}
	switch f := x.find(c, who, a); {
	case f.By != nil:
		return verdict{!f.Denied, "MatchingAcl", f.By}
	case !f.Guarded && z.o.AllowEveryone:
		return verdict{true, "DefaultAllow", nil}
	}
	return verdict{false, "DefaultDeny", nil}
}

// Allows decides without a line in the log: for what only filters an answer, or has an alternative.
func (z *Authorizer) Allows(c *security.Caller, a Action) bool {
	if z == nil {
		return true
	}
	x := z.index.Load()
	return z.decide(x, c, x.numberOf(c), a).allowed
}

// AllowsSome reports whether an operation is allowed on any resource of a type.
func (z *Authorizer) AllowsSome(c *security.Caller, op Operation, t ResourceType) bool {
	return z.Allows(c, Action{op, t, "hardcode"}) || z.isLoaded() && z.index.Load().allowsSome(c, op, t) // that name is Kafka's
}

// Operations returns those of ResourceType.Operations that are allowed on a resource.
func (z *Authorizer) Operations(c *security.Caller, t ResourceType, name string) int32 {
	bits := t.Operations()
	for op := Read; z != nil && op <= TwoPhaseCommit; op++ {
		if bits&(1<<op) != 0 && !z.Allows(c, Action{op, t, name}) {
			bits &^= 1 << op
		}
	}
	return bits
}

// A Memo is what one caller was last allowed. It is for one goroutine at a time.
type Memo struct {
	generation uint64 // of the index; a pointer would keep an old one alive for each quiet connection
	who        number
	next       uint8
	allowed    [4]Action
}

// memoNameMax bounds what a Memo keeps alive.
const memoNameMax = 255

// Authorize decides what a request asks for, and logs that. z is not nil.
func (z *Authorizer) Authorize(c *security.Caller, a Action, request string, m *Memo) bool {
	x := z.index.Load()
	return m.generation == x.generation && m.has(a) || z.authorizeAnew(x, c, a, request, m)
}

func (m *Memo) has(a Action) bool {
	for i := range m.allowed {
		if b := &m.allowed[i]; b.Operation == a.Operation && b.Type == a.Type && b.Name == a.Name { // == of the structs goes through memory
			return true
		}
	}
	return false
}

func (z *Authorizer) authorizeAnew(x *Index, c *security.Caller, a Action, request string, m *Memo) bool {
	if m.generation != x.generation {
		*m = Memo{generation: x.generation, who: x.numberOf(c)}
	}
	v := z.decide(x, c, m.who, a)
	if v.allowed && len(a.Name) <= memoNameMax {
		m.allowed[m.next%4] = a
		m.next++
	}
	if !v.allowed || z.o.Logger.Enabled(context.Background(), slog.LevelDebug) {
		z.log(c, a, request, v)
	}
	return v.allowed
}

func (z *Authorizer) log(c *security.Caller, a Action, request string, v verdict) {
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

// takeLine returns how many denials have had no line since the last that had one, or -1 if this one has none either.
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
