package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// createsNoUserFiles lists the folders whose code runs only in tests and builds of this project.
var createsNoUserFiles = []string{"bench", "conformance", "tools", "internal/testkit", "internal/metadata/gen", "vfs/vfstest"}

// openByDefault lists the names of the standard library that give other users access.
var openByDefault = []string{"os.Create", "os.CopyFS", "os.ModePerm", "fs.ModePerm"}

// createsFiles lists the functions and methods whose last argument is a mode.
var createsFiles = []string{"OpenFile", "WriteFile", "Mkdir", "MkdirAll", "Chmod", "SetMode", "FileMode"}

// What gregor creates is closed to other local users. Package filemode has that rule and its exceptions.
func TestOnlyOnePackageOpensFilesToOthers(t *testing.T) {
	for name, text := range repositoryFiles(t, ".go") {
		isTest := strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/")
		if isTest || withinAny(name, createsNoUserFiles) || within(name, "internal/support/filemode") {
			continue
		}
		for _, mode := range openModes(t, text) {
			t.Errorf("%s: %s gives other users access; use filemode.File or filemode.Dir", name, mode)
		}
	}
}

// openModes returns the expressions of a source file that give other users access. A mask that only tests bits is none.
func openModes(t *testing.T, text string) (found []string) {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	isMask, isMode := map[ast.Expr]bool{}, map[ast.Expr]bool{}
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			isMask[n.Y] = n.Op == token.AND || n.Op == token.AND_NOT
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.SelectorExpr); ok && len(n.Args) > 0 {
				isMode[n.Args[len(n.Args)-1]] = slices.Contains(createsFiles, f.Sel.Name)
			}
		case *ast.SelectorExpr:
			if name := types.ExprString(n); slices.Contains(openByDefault, name) && !isMask[n] {
				found = append(found, name)
			}
		case *ast.BasicLit:
			value, err := strconv.ParseUint(n.Value, 0, 32)
			isOctal := strings.HasPrefix(n.Value, "0") && !strings.ContainsAny(n.Value, "xXbB")
			ownerReads, othersHaveAccess := value&0o400 != 0, value&0o007 != 0
			if err == nil && (isOctal || isMode[n]) && ownerReads && othersHaveAccess && !isMask[n] {
				found = append(found, n.Value)
			}
		}
	}
	return found
}

func TestOpenModes(t *testing.T) {
	f := func(statement string, want ...string) {
		t.Helper()
		if got := openModes(t, "package example; func f() { "+statement+" }"); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
	f(`os.WriteFile(name, nil, 0o644)`, "0o644")
	f(`const mode = 0751`, "0751")
	f(`fsys.Mkdir(name, 493)`, "493")
	f(`mkdir(name, 0o755&^denied)`, "0o755")
	f(`os.Create(name); os.MkdirAll(name, os.ModePerm)`, "os.Create", "os.ModePerm")
	f(`os.WriteFile(name, nil, 0o640); os.CreateTemp("", "")`)
	f(`_, _, _ = mode&0o777, mode&fs.ModePerm, 493`)
}
