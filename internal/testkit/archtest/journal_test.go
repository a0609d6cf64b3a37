package archtest

import (
	"go/ast"
	"go/types"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const leaveJournal = "commitlog.Log.leaveJournal"

// A reference is the use of a function in the body of another one.
type reference struct {
	from       string
	to         *types.Func
	afterLeave bool   // the body has called Log.leaveJournal before it
	passedTo   string // the function that gets it as an argument, if any
}

// Every function that destroys records does so only after Log.leaveJournal, or is listed with the reason why the journal
// has no entry for them.
func TestChangesLeaveTheJournal(t *testing.T) {
	c := checkModule(t)
	page, err := os.ReadFile("../../../" + destructionPage)
	if err != nil {
		t.Fatal(err)
	}
	g := newLeaveGraph(c, listedDestruction(t, c))
	exempt := namesInSection(string(page), "Changes that need no void")
	for _, name := range slices.Sorted(maps.Keys(namesInSection(string(page), "Records"))) {
		way := ""
		if slices.ContainsFunc(g.reasons[name], func(r string) bool { return r != "derived" && r != byCaller }) && !g.callersLeave(name, nil) {
			way = g.wayToFile(name, nil)
		}
		switch {
		case way != "" && !exempt[name]:
			t.Errorf("%s does not call Log.leaveJournal first; call it, or say in %s why no void is needed", way, destructionPage)
		case way == "" && exempt[name]:
			t.Errorf("%s says that %s needs no void, but it has one", destructionPage, name)
		}
		delete(exempt, name)
	}
	for name := range exempt {
		t.Errorf("%s says that %s needs no void, but does not list it as destroying records", destructionPage, name)
	}
}

// namesInSection returns the functions of a table whose rows begin with | `package` | `function`, ... |.
func namesInSection(page, heading string) map[string]bool {
	_, section, _ := strings.Cut(page, "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	names := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| `(.+?)` \\| ").FindAllStringSubmatch(section, -1) {
		for name := range strings.SplitSeq(row[2], "`, `") {
			names[row[1]+"."+name] = true
		}
	}
	return names
}

type leaveGraph struct {
	reasons     map[string][]string
	uses, users map[string][]reference
}

func newLeaveGraph(c *checker, reasons map[string][]string) *leaveGraph {
	g := &leaveGraph{reasons, map[string][]reference{}, map[string][]reference{}}
	for _, p := range c.packages {
		if withinAny(p.dir, notDeciding) {
			continue
		}
		for _, file := range p.files {
			for _, decl := range file.Decls {
				g.addReferences(p, decl)
			}
		}
	}
	return g
}

func (g *leaveGraph) addReferences(p *checked, decl ast.Decl) {
	left := false
	passedTo := map[ast.Node]string{}
	ast.Inspect(decl, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			for _, arg := range call.Args {
				if f := selected(p, call.Fun); f != nil && selected(p, arg) != nil {
					passedTo[arg.(*ast.SelectorExpr).Sel] = functionName(f)
				}
			}
		}
		id, _ := n.(*ast.Ident)
		if f, ok := p.info.Uses[id].(*types.Func); ok && f.Pkg() != nil {
			r := reference{p.pkg.Name() + "." + declName(decl, n), f, left, passedTo[n]}
			g.uses[r.from] = append(g.uses[r.from], r)
			g.users[functionName(f)] = append(g.users[functionName(f)], r)
			left = left || functionName(f) == leaveJournal
		}
		return true
	})
}

// selected returns the function that e names as x.f, or nil.
func selected(p *checked, e ast.Expr) (f *types.Func) {
	if s, ok := e.(*ast.SelectorExpr); ok {
		f, _ = p.info.Uses[s.Sel].(*types.Func)
	}
	if f == nil || f.Pkg() == nil {
		return nil
	}
	return f
}

func (g *leaveGraph) hasLeft(r reference) bool {
	leaves := func(r reference) bool { return functionName(r.to) == leaveJournal }
	return r.afterLeave || slices.ContainsFunc(g.uses[r.passedTo], leaves)
}

// callersLeave reports whether every way to a function has left the journal.
func (g *leaveGraph) callersLeave(name string, visiting []string) bool {
	if slices.Contains(visiting, name) {
		return true
	}
	stays := func(r reference) bool { return !g.hasLeft(r) && !g.callersLeave(r.from, append(visiting, name)) }
	return len(g.users[name]) > 0 && !slices.ContainsFunc(g.users[name], stays)
}

// wayToFile returns a chain of mechanisms by which a function changes a file without leaving the journal, or "".
func (g *leaveGraph) wayToFile(name string, visiting []string) string {
	for _, r := range g.uses[name] {
		to := functionName(r.to)
		isMechanism := slices.Contains(g.reasons[to], byCaller)
		switch pkg := r.to.Pkg().Name(); {
		case g.hasLeft(r) || slices.Contains(visiting, to):
		case pkg == "vfs" && isMechanism, pkg == "os" && slices.Contains(destructiveOS, r.to.Name()):
			return name + " > " + to
		case isMechanism:
			if way := g.wayToFile(to, append(visiting, name)); way != "" {
				return name + " > " + way
			}
		}
	}
	return ""
}
