package archtest

import (
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const destructionPage = "docs/internals/destruction.md"

// byCaller is the reason of a function that only carries out its caller's decision. Its callers must be listed too.
const byCaller = "caller"

// destructiveOS are the names in package os that can destroy the contents of a file.
var destructiveOS = []string{"Remove", "RemoveAll", "Rename", "Truncate", "O_TRUNC", "WriteFile", "Create"}

// notDeciding are the packages that implement file systems and object stores, or that hold no data of a node.
var notDeciding = []string{
	"vfs", "internal/support/winfs", "internal/storage/objectstore", "internal/testkit", "internal/metadata/gen",
	"internal/client/admin/profile", "internal/client/setup", "internal/security/certs", "conformance", "bench", "examples", "tools",
}

// Every function that deletes, truncates or replaces a file or an object is listed with its reason.
func TestDestructionIsListed(t *testing.T) {
	c, err := checkedModule()
	if err != nil {
		t.Fatal(err)
	}
	listed := listedDestruction(t, c)
	functions := map[string][]*types.Func{} // two packages are named segment
	for _, p := range c.packages {
		for _, o := range p.info.Defs {
			if f, ok := o.(*types.Func); ok {
				functions[functionName(f)] = append(functions[functionName(f)], f)
			}
		}
	}
	var mechanisms []*types.Func
	for name, reasons := range listed {
		if functions[name] == nil {
			t.Errorf("%s lists %s, which does not exist", destructionPage, name)
		} else if slices.Contains(reasons, byCaller) {
			mechanisms = append(mechanisms, functions[name]...)
		}
	}
	found := map[string]string{}
	for _, p := range c.packages {
		if !withinAny(p.dir, notDeciding) {
			maps.Copy(found, destroyers(p, mechanisms))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if listed[name] == nil {
			t.Errorf("%s uses %s; list it with its reason in %s", name, found[name], destructionPage)
		}
	}
	for name, reasons := range listed {
		if found[name] == "" && !slices.Contains(reasons, byCaller) {
			t.Errorf("%s lists %s, which destroys nothing", destructionPage, name)
		}
	}
}

// listedDestruction returns the reasons of each function, from the rows | `package` | `function`, ... | reason, ... | why |.
func listedDestruction(t *testing.T, c *checker) map[string][]string {
	page, err := os.ReadFile("../../../" + destructionPage)
	if err != nil {
		t.Fatal(err)
	}
	valid := []string{byCaller, "kept"}
	for _, name := range []string{"Requested", "Retention", "Uncommitted", "Redundant", "Derived"} {
		valid = append(valid, constant.StringVal(c.packages[module+"/internal/storage/discard"].pkg.Scope().Lookup(name).(*types.Const).Val()))
	}
	listed := map[string][]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| `(.+?)` \\| ([a-z, ]+) \\| .+ \\|$").FindAllStringSubmatch(string(page), -1) {
		for reason := range strings.SplitSeq(row[3], ", ") {
			if !slices.Contains(valid, reason) {
				t.Errorf("%s: %q is no reason to destroy data", row[2], reason)
			}
			for name := range strings.SplitSeq(row[2], "`, `") {
				listed[row[1]+"."+name] = append(listed[row[1]+"."+name], reason)
			}
		}
	}
	return listed
}

// functionName returns package.Function or package.Type.Method.
func functionName(f *types.Func) string {
	name := f.Name()
	if r := f.Signature().Recv(); r != nil {
		on := types.TypeString(r.Type(), func(*types.Package) string { return "" })
		on, _, _ = strings.Cut(on, "[")
		name = strings.TrimPrefix(on, "*") + "." + name
	}
	return f.Pkg().Name() + "." + name
}

// destroyers returns the declarations of p that refer to one of the mechanisms, directly or through an interface.
func destroyers(p *checked, mechanisms []*types.Func) map[string]string {
	found := map[string]string{}
	for _, file := range p.files {
		for _, decl := range file.Decls {
			ast.Inspect(decl, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.SelectorExpr:
					if types.ExprString(n.X) == "os" && slices.Contains(destructiveOS, n.Sel.Name) {
						found[p.pkg.Name()+"."+declName(decl, n)] = types.ExprString(n)
					}
				case *ast.Ident:
					if f, ok := p.info.Uses[n].(*types.Func); ok && slices.ContainsFunc(mechanisms, func(m *types.Func) bool { return mayCall(f, m) }) {
						found[p.pkg.Name()+"."+declName(decl, n)] = functionName(f)
					}
				}
				return true
			})
		}
	}
	return found
}

// mayCall reports whether f is the mechanism, or the method of an interface that the mechanism's type implements.
func mayCall(f, mechanism *types.Func) bool {
	on, of := f.Signature().Recv(), mechanism.Signature().Recv()
	if f == mechanism || f.Name() != mechanism.Name() || on == nil || of == nil {
		return f == mechanism
	}
	i, ok := on.Type().Underlying().(*types.Interface)
	return ok && types.Implements(of.Type(), i)
}

func TestDestroyers(t *testing.T) {
	p, err := newChecker("../../..").checkSource(`package example
		import "os"
		type Log struct{}
		func (*Log) Delete() {}
		func direct(l *Log) { l.Delete() }
		func later(l *Log) func() { return l.Delete }
		func indirect(l interface{ Delete() }) { l.Delete() }
		func host() { os.Remove("") }
		func unrelated(l interface{ Delete(int) }) { l.Delete(1) }`)
	if err != nil {
		t.Fatal(err)
	}
	got := slices.Sorted(maps.Keys(destroyers(p, []*types.Func{p.pkg.Scope().Lookup("Log").Type().(*types.Named).Method(0)})))
	if want := []string{"example.direct", "example.host", "example.indirect", "example.later"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyTheGateGrantsPermits(t *testing.T) {
	c := checkModule(t)
	for _, p := range c.packages {
		for _, d := range c.uses(p, func(importPath, name string) bool {
			return importPath == module+"/internal/hold" && name == "Unchecked"
		}) {
			if !strings.HasPrefix(d.by, "bench/") && !strings.HasPrefix(d.by, "internal/testkit/") {
				t.Errorf("%s: %s must get its permit from the broker's hold.Gate", d.at, d.by)
			}
		}
	}
}
