package archtest

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"testing"
)

// shared lists the package-level variables that change after initialization, each with the reason why the brokers of a
// process may share it.
var shared = map[string]string{
	"internal/api.fetchPool":                 bufferPool,
	"internal/api.sharePool":                 bufferPool,
	"internal/api.oldBuffers":                bufferPool,
	"internal/api.producePool":               bufferPool,
	"internal/api.commitOffsets":             bufferPool,
	"internal/api.duplicateKeys":             bufferPool,
	"internal/coordinator.batchBuffers":      bufferPool,
	"internal/coordinator/group.pools":       bufferPool,
	"internal/offline/files.buffers":         bufferPool,
	"internal/net/wire.bufferPools":          bufferPool,
	"internal/storage/record.decompression":  "limits the memory of the process; it only delays work, and keeps no data",
	"internal/storage/segment.noOffsets":     "an empty view without capacity, which an append replaces",
	"internal/storage/segment.noTimes":       "like noOffsets",
	"internal/support/memlimit.process":      "the runtime's memory limit belongs to the process",
	"internal/storage/record.streams":        bufferPool,
	"internal/storage/record.largeBuffers":   bufferPool,
	"internal/storage/record.gunzippers":     bufferPool,
	"internal/storage/record.gzipWriters":    bufferPool,
	"internal/storage/record.lz4Compressors": bufferPool,
	"internal/storage/record.scratches":      bufferPool,
	"internal/storage/record.zstdCoders":     "stateless codecs whose concurrency is limited to the number of processors",
	"internal/storage/segment.blocks":        bufferPool,
	"internal/storage/segment.chunks":        bufferPool,
	"internal/storage/segment.scanBytes":     "counts the chunks in use for a metric of the process; no decision depends on it",
	"internal/tier/backup.compressors":       bufferPool,
	"vfs.direntBuffers":                      bufferPool,
	"internal/support/invariant.enabled":     "for tests; it only switches assertions on",
	"internal/testkit/collector.ballast":     "for tests; the garbage collector is process-wide",
	"internal/testkit/golden.archives":       "for tests; the unpacked archives never change",
	"internal/web.families":                  "filled during package initialization, for the test that writes docs/metrics.md",
	"internal/support/problem.definitions":   "filled during package initialization",
	"internal/extension.entries":             "filled during package initialization",
	"internal/storage/segment.defaultCaches": "for programs that read segments without a broker; brokers have their own",
	"vfs.locked":                             "the kernel tracks fcntl locks per process",
	"bench/cluster.failing":                  "a benchmark whose brokers are other processes; only the first fatal error stops them",
	"bench/cluster.pins":                     "a benchmark whose brokers are other processes; the file must stay open until it exits",
	"bench/cluster.started":                  "a benchmark whose brokers are other processes; a fatal error must stop all of them",
}

const (
	bufferPool = "a sync.Pool of scratch memory, which carries no state between users"
)

// Every mutable package-level variable is listed in shared. A variable is mutable if it or a part of it is assigned
// outside of init, or if its type contains a lock or an atomic.
func TestNothingIsShared(t *testing.T) {
	c := checkModule(t)
	changing := map[string]token.Position{}
	for _, p := range c.packages {
		maps.Copy(changing, c.changing(p))
	}
	for _, name := range slices.Sorted(maps.Keys(changing)) {
		if _, ok := shared[name]; !ok {
			t.Errorf("%s: %s is mutable and shared by all brokers of a process; move it into a broker's state, or add an exception with a reason to %s", changing[name], name, "shared")
		}
	}
	for name := range shared {
		if _, ok := changing[name]; !ok {
			t.Errorf("%s is no longer a mutable variable; remove its exception", name)
		}
	}
}

// changing returns the package-level variables that p modifies or that have stateful types, each with a source
// position.
func (c *checker) changing(p *checked) map[string]token.Position {
	found := map[string]token.Position{}
	note := func(v *types.Var, at token.Pos) { found[nameOf(v)] = c.fset.Position(at) }
	for ident, object := range p.info.Defs {
		if v, ok := object.(*types.Var); ok && isOfPackage(v) && isState(v.Type(), map[types.Type]bool{}) {
			note(v, ident.Pos())
		}
	}
	for _, file := range p.files {
		for _, decl := range file.Decls {
			p.stateBySyntax(decl, note)
			f, ok := decl.(*ast.FuncDecl)
			if !ok || f.Name.Name == "init" && f.Recv == nil {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				for _, target := range targets(n) {
					if v := p.root(target); v != nil {
						note(v, target.Pos())
					}
				}
				return true
			})
		}
	}
	return found
}

// stateBySyntax reports variables whose declared type mentions a lock or an atomic. It covers types that the checker
// cannot resolve, such as an array whose length comes from another module.
func (p *checked) stateBySyntax(decl ast.Decl, note func(*types.Var, token.Pos)) {
	d, ok := decl.(*ast.GenDecl)
	if !ok || d.Tok != token.VAR {
		return
	}
	for _, spec := range d.Specs {
		spec := spec.(*ast.ValueSpec)
		if spec.Type == nil {
			continue
		}
		ast.Inspect(spec.Type, func(n ast.Node) bool {
			if x, ok := n.(*ast.Ident); ok {
				if t, ok := p.info.Uses[x].(*types.TypeName); ok && t.Pkg() != nil && stubs[t.Pkg().Path()] != "" {
					for _, name := range spec.Names {
						note(p.info.Defs[name].(*types.Var), name.Pos())
					}
				}
			}
			return true
		})
	}
}

// targets are the expressions that a node assigns to.
func targets(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.AssignStmt:
		if n.Tok != token.DEFINE {
			return n.Lhs
		}
	case *ast.IncDecStmt:
		return []ast.Expr{n.X}
	case *ast.RangeStmt:
		if n.Tok == token.ASSIGN {
			return []ast.Expr{n.Key, n.Value}
		}
	case *ast.CallExpr:
		if f, ok := n.Fun.(*ast.Ident); ok && (f.Name == "delete" || f.Name == "clear") {
			return n.Args[:1]
		}
	}
	return nil
}

// root returns the package-level variable that an expression is part of, or nil.
func (p *checked) root(e ast.Expr) *types.Var {
	for {
		switch x := e.(type) {
		case *ast.Ident:
			v, _ := p.info.Uses[x].(*types.Var)
			if v != nil && isOfPackage(v) {
				return v
			}
			return nil
		case *ast.SelectorExpr:
			if v, ok := p.info.Uses[x.Sel].(*types.Var); ok && isOfPackage(v) {
				return v
			}
			e = x.X
		case *ast.IndexExpr:
			e = x.X
		case *ast.StarExpr:
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		default:
			return nil
		}
	}
}

// isOfPackage reports whether a variable is declared at package level.
func isOfPackage(v *types.Var) bool {
	return v.Pkg() != nil && v.Parent() == v.Pkg().Scope() && v.Name() != "_"
}

func nameOf(v *types.Var) string {
	dir := v.Pkg().Path()
	if within(dir, module) && dir != module {
		dir = dir[len(module)+1:]
	}
	return fmt.Sprintf("%s.%s", dir, v.Name())
}

// isState reports whether a type contains a lock or an atomic, directly or through pointers, slices and maps.
func isState(t types.Type, seen map[types.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t := t.(type) {
	case *types.Named:
		if p := t.Obj().Pkg(); p != nil && stubs[p.Path()] != "" {
			return true
		}
		return isState(t.Underlying(), seen)
	case *types.Alias:
		return isState(types.Unalias(t), seen)
	case *types.Pointer:
		return isState(t.Elem(), seen)
	case *types.Slice:
		return isState(t.Elem(), seen)
	case *types.Array:
		return isState(t.Elem(), seen)
	case *types.Map:
		return isState(t.Elem(), seen)
	case *types.Struct:
		for field := range t.Fields() {
			if isState(field.Type(), seen) {
				return true
			}
		}
	}
	return false
}

// TestChanging tests the detection of mutable variables.
func TestChanging(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		c := newChecker("../../..")
		p, err := c.checkSource("package example\n" + text)
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.Sorted(maps.Keys(c.changing(p))); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	f("var x = 1; func f() int { return x }")
	f("var x int; func f() { x = 1 }", "example.x")
	f("var x int; func f() { x++ }", "example.x")
	f("var x int; func f() { x := 1; x++ }")
	f("var x int; func init() { x = 1 }")
	f("var x map[int]int; func f() { x[1] = 1 }", "example.x")
	f("var x map[int]int; func f() { delete(x, 1) }", "example.x")
	f("var x struct{ y *struct{ z int } }; func f() { x.y.z = 1 }", "example.x")
	f("var x *int; func f() { *x = 1 }", "example.x")
	f("type T struct{ x int }; var y T; func (t *T) f() { t.x = 1 }")
	f("var x, y int; func f() { for x = range 3 {} }", "example.x")
	f(`import "sync"; var x struct { y []*struct{ sync.Mutex } }`, "example.x")
	f(`import "sync/atomic"; var x atomic.Pointer[int]`, "example.x")
	f(`import ("sync"; "unknown"); var x [unknown.Length]struct{ sync.Once }`, "example.x")
	f(`import "unknown"; var x = unknown.New(); func f() { unknown.Y = 1 }`)
}
