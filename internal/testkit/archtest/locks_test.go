package archtest

import (
	"cmp"
	"go/ast"
	"go/types"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

// slow lists the methods and functions that wait for the network or for a metadata commit. Neither they nor any
// function of the module that calls them may be called under a mutex. Calls through an interface or a variable are
// matched only by their own name.
var slow = []string{
	// Metadata commits.
	"Propose", "CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "ElectLeaders", "AlterReassignments", "AllocateProducerIDs", "RegisterBroker",
	"AssignDirectories", "DirectoriesOffline", "CordonDirectories",
	// DNS lookups and connections.
	"LookupNetIP", "LookupIPAddr", "LookupIP", "LookupHost", "LookupAddr", "lookupNetIP", "Dial", "DialContext", "DialTimeout",
}

// syncs lists the methods that wait for a disk.
var syncs = []string{"Sync", "SyncDir"}

// acrossSyncs lists the only mutexes that may be held across a sync, each with the reason why that is acceptable.
var acrossSyncs = map[string]string{
	"internal/storage/cleaner.Manager.choosing":     "only delays the choice of the next log to clean while a checkpoint is corrected",
	"internal/storage/commitlog.Log.files":          "only serializes changes to files",
	"internal/storage/commitlog.Log.mu":             "only in the rare cases that the field's comment lists",
	"internal/storage/epoch.Cache.file":             writesOneFile,
	"internal/storage/commitlog.flusher.mu":         "a log's first sync also writes its metadata files",
	"internal/storage/logdir.dir.changing":          "only while the directory is shut down, after which nothing uses it",
	"internal/storage/logdir.dir.writing":           writesOneFile,
	"internal/quorum/metalog.Log.mu":                "repairs at startup, before anything else uses the log",
	"internal/quorum/metalog.QuorumState.mu":        writesOneFile,
	"internal/replica.Partition.follows":            "a log must be truncated or restarted completely before its partition gets another leader",
	"internal/replica.Partition.mu":                 "only for the first append in a leader epoch",
	"internal/storage/segment.Segment.flushing":     "only serializes syncs",
	"internal/storage/segment.Segment.index":        "a .txnindex file is replaced after corruption",
	"internal/storage/segment.Segment.rebuilding":   "only rebuilds of the segment's indexes and truncations wait for it",
	"internal/coordinator/share.partition.fetching": rebuildsIndex,
	"internal/tier.partition.tracking":              rebuildsIndex,
	"internal/testkit/sim.checker.mu":               rebuildsIndex,
}

const (
	writesOneFile = "only serializes the writing of one small file"
	rebuildsIndex = "only if a lookup can neither skip the bad part of an index nor leave its rebuild to a worker"
)

// No slow function is called between Lock and Unlock.
func TestNothingSlowUnderMutex(t *testing.T) {
	c := checkModule(t)
	s := c.slowness(slow)
	if len(s.funcs) == 0 {
		t.Error("no function is slow")
	}
	for _, p := range c.packages {
		for _, l := range s.underLock(p) {
			t.Errorf("%s: %s while %s is locked", l.at, l.via, l.held)
		}
	}
}

// Only the mutexes in acrossSyncs are held across a sync.
func TestSyncsUnderMutex(t *testing.T) {
	c := checkModule(t)
	s := c.slowness(syncs)
	found := map[string]bool{}
	for _, p := range c.packages {
		for _, l := range s.underLock(p) {
			if l.held == callers {
				continue // reported at the caller that holds the lock
			}
			if acrossSyncs[l.held] == "" {
				t.Errorf("%s: %s while %s is locked, so its waiters wait for the disk; release it first, or add an exception with a reason to %s", l.at, l.via, l.held, "acrossSyncs")
			}
			found[l.held] = true
		}
	}
	for name := range acrossSyncs {
		if !found[name] {
			t.Errorf("%s is no longer held across a sync; remove its exception", name)
		}
	}
}

// checkModule returns the type information of all packages. The tests share it, and must not modify it.
func checkModule(t *testing.T) *checker {
	t.Helper()
	c, err := checkedModule()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

var checkedModule = sync.OnceValues(func() (*checker, error) {
	c := newChecker("../../..")
	imports, err := moduleImports("../../..")
	if err != nil {
		return nil, err
	}
	for _, i := range imports {
		if _, err := c.Import(path.Join(module, i.pkg)); err != nil {
			return nil, err
		}
	}
	return c, nil
})

// A slowness records the slow functions of the module, each with the call that makes it slow.
type slowness struct {
	c     *checker
	names []string
	funcs map[*types.Func]string
}

// A lockedCall is a slow call under a mutex.
type lockedCall struct{ at, via, held string }

// callers stands for the unknown mutex that the caller of a ...Locked function holds.
const callers = "the caller's mutex"

// slowness finds the functions that call one of names, directly or indirectly.
func (c *checker) slowness(names []string, others ...*checked) *slowness {
	s := &slowness{c, names, map[*types.Func]string{}}
	packages := others
	for _, p := range c.packages {
		packages = append(packages, p)
	}
	for found := true; found; {
		found = false
		for _, p := range packages {
			for _, d := range funcs(p) {
				f, ok := p.info.Defs[d.Name].(*types.Func)
				if !ok || s.funcs[f] != "" {
					continue
				}
				if via := s.callIn(p, d.Body); via != "" {
					s.funcs[f] = via
					found = true
				}
			}
		}
	}
	return s
}

func funcs(p *checked) (list []*ast.FuncDecl) {
	for _, file := range p.files {
		for _, decl := range file.Decls {
			if d, ok := decl.(*ast.FuncDecl); ok && d.Body != nil {
				list = append(list, d)
			}
		}
	}
	return list
}

// callIn returns the first slow call that a body waits for, or "".
func (s *slowness) callIn(p *checked, body ast.Node) (via string) {
	walkCalls(body, func(call *ast.CallExpr) {
		if via == "" {
			via = s.of(p, call)
		}
	})
	return via
}

// of returns the call chain that makes a call slow, or "".
func (s *slowness) of(p *checked, call *ast.CallExpr) string {
	var name *ast.Ident
	switch f := call.Fun.(type) {
	case *ast.SelectorExpr:
		if slices.Contains(s.names, f.Sel.Name) {
			return f.Sel.Name
		}
		name = f.Sel
	case *ast.Ident:
		name = f
	default:
		return ""
	}
	f, ok := p.info.Uses[name].(*types.Func)
	if !ok {
		return ""
	}
	if via := s.funcs[f.Origin()]; via != "" {
		return name.Name + ", which calls " + via
	}
	return ""
}

// walkCalls visits the calls in a body in source order. It enters a function literal only if the literal is called
// immediately, and skips calls that a go statement starts, because the body does not wait for those.
func walkCalls(body ast.Node, visit func(*ast.CallExpr)) {
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false
		case *ast.GoStmt:
			for _, arg := range n.Call.Args {
				walkCalls(arg, visit)
			}
			return false
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.FuncLit); ok {
				walkCalls(f.Body, visit)
			}
			visit(n)
		}
		return true
	})
}

// underLock returns the slow calls between a Lock and its Unlock within one function, and those in functions whose name
// ends in Locked.
func (s *slowness) underLock(p *checked) (found []lockedCall) {
	for _, d := range funcs(p) {
		var held []string
		if strings.HasSuffix(d.Name.Name, "Locked") {
			held = []string{callers}
		}
		found = append(found, s.underLockIn(p, d.Body, held)...)
	}
	slices.SortFunc(found, func(a, b lockedCall) int { return cmp.Or(strings.Compare(a.at, b.at), strings.Compare(a.held, b.held)) })
	return slices.Compact(found) // an immediately called function literal is visited twice
}

func (s *slowness) underLockIn(p *checked, body ast.Node, held []string) (found []lockedCall) {
	deferred := map[*ast.CallExpr]bool{}
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.DeferStmt:
			deferred[n.Call] = true
		case *ast.FuncLit: // it may run after the lock is released, so only its own locks count
			found = append(found, s.underLockIn(p, n.Body, nil)...)
			return false
		}
		return true
	})
	walkCalls(body, func(call *ast.CallExpr) {
		if via := s.of(p, call); via != "" {
			for _, h := range held {
				found = append(found, lockedCall{s.c.fset.Position(call.Pos()).String(), via, h})
			}
			return
		}
		f, ok := call.Fun.(*ast.SelectorExpr)
		if !ok || len(call.Args) > 0 { // vfs.FS.Lock takes a file name, and is no mutex
			return
		}
		switch f.Sel.Name {
		case "Lock", "RLock":
			held = append(held, p.mutex(f.X))
		case "Unlock", "RUnlock":
			if !deferred[call] {
				held = slices.DeleteFunc(held, func(h string) bool { return h == p.mutex(f.X) })
			}
		}
	})
	return found
}

// mutex names a mutex after the type that declares it. For l.epochs.file, that is the type of l.epochs.
func (p *checked) mutex(e ast.Expr) string {
	fields := ""
	for {
		if named := p.namedTypeOf(e); named != "" {
			return named + fields
		}
		x, ok := e.(*ast.SelectorExpr)
		if !ok {
			return types.ExprString(e) + fields
		}
		fields = "." + x.Sel.Name + fields
		e = x.X
	}
}

// namedTypeOf returns the type name of a variable or field, if the type is declared in the module.
func (p *checked) namedTypeOf(e ast.Expr) string {
	if s, ok := e.(*ast.SelectorExpr); ok {
		e = s.Sel
	}
	x, ok := e.(*ast.Ident)
	if !ok {
		return ""
	}
	v, ok := cmp.Or(p.info.Uses[x], p.info.Defs[x]).(*types.Var)
	if !ok {
		return ""
	}
	t := types.Unalias(v.Type())
	if pointer, ok := t.(*types.Pointer); ok {
		t = types.Unalias(pointer.Elem())
	}
	named, ok := t.(*types.Named)
	if !ok || named.Obj().Pkg() == nil || stubs[named.Obj().Pkg().Path()] != "" {
		return ""
	}
	return strings.TrimPrefix(named.Obj().Pkg().Path(), module+"/") + "." + named.Obj().Name()
}

// TestUnderLock tests the detection of slow calls under a mutex.
func TestUnderLock(t *testing.T) {
	f := func(body string, want int) {
		t.Helper()
		c := newChecker("../../..")
		p, err := c.checkSource(`package x
			import "sync"
			type T struct { mu sync.Mutex; q Q }
			type Q interface { Propose() }
			var m, n sync.RWMutex
			var q Q
			` + body)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.slowness(slow, p).underLock(p); len(got) != want {
			t.Errorf("%s: found %q, want %d", body, got, want)
		}
	}
	f("func a() { m.Lock(); defer m.Unlock(); q.Propose() }", 1)
	f("func a() { m.RLock(); q.Propose(); m.RUnlock() }", 1)
	f("func a() { m.Lock(); m.Unlock(); q.Propose() }", 0)
	f("func a() { n.Lock(); m.Lock(); m.Unlock(); q.Propose() }", 1)
	f("func a() { q.Propose(); m.Lock() }", 0)
	f("func a() { m.Lock(); go func() { q.Propose() }() }", 0)
	f("func a() { m.Lock(); go q.Propose() }", 0)
	f("func a() { go func() { m.Lock(); q.Propose() }() }", 1)
	f("func a() { m.Lock(); func() { q.Propose() }() }", 1)
	f("func a() { func() { m.Lock(); q.Propose() }() }", 1)
	f("func a() { m.Lock(); n.Lock(); q.Propose() }", 2)
	f("func a() { go func() { go func() { m.Lock(); q.Propose() }() }() }", 1)
	f("func aLocked() { q.Propose() }", 1)
	f("func a() { m.Lock(); b() }; func b() { c() }; func c() { q.Propose() }", 1)
	f("func a() { m.Lock(); b() }; func b() { go c() }; func c() { q.Propose() }", 0)
	f("func (t *T) a() { t.mu.Lock(); defer t.mu.Unlock(); t.b() }; func (t *T) b() { t.q.Propose() }", 1)
	f("func a() { m.Lock(); m.Unlock(); b() }; func b() { q.Propose() }", 0)
	f("type G[K any] struct{}; func (g G[K]) b() { q.Propose() }; func a(g G[int]) { m.Lock(); g.b() }", 1)
}

// Mutexes are named by their types, whatever the variables are called.
func TestMutexNames(t *testing.T) {
	c := newChecker("../../..")
	p, err := c.checkSource(`package example
		import "sync"
		type T struct { mu struct { sync.Mutex }; u *U; sync.Mutex }
		type U struct { mu sync.RWMutex }
		func (t *T) a(us []*U) {
			t.mu.Lock()
			t.u.mu.RLock()
			t.Lock()
			m := &t.mu
			m.Lock()
			us[0].mu.Lock()
		}`)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	walkCalls(funcs(p)[0].Body, func(call *ast.CallExpr) { got = append(got, p.mutex(call.Fun.(*ast.SelectorExpr).X)) })
	if want := []string{"example.T.mu", "example.U.mu", "example.T", "m", "us[0].mu"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
