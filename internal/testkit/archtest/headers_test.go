package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"testing"
)

// No if or switch statement hides another statement in its header, where readers expect only the condition.
func TestNoHiddenStatements(t *testing.T) {
	for name, source := range repositoryFiles(t, ".go") {
		for _, at := range hiddenStatements(t, name, source) {
			t.Errorf("%s: move this statement out of the header, onto a line of its own", at)
		}
	}
}

func TestHiddenStatements(t *testing.T) {
	for statement, want := range map[string]int{
		"if err := f(); err != nil {}":       0,
		"if n, s.err = f(); s.err != nil {}": 0,
		"switch x := f(); {}":                0,
		"if f(); ok {}":                      1,
		"if a {} else if n++; n > 1 {}":      1,
		"if s.a = 1; s.b {}":                 1,
		"if x := f(); ok {}":                 1,
		"switch cancel(); {}":                1,
		"switch s.a = 1; {}":                 1,
	} {
		if got := hiddenStatements(t, "p.go", "package p; func _() {"+statement+"}"); len(got) != want {
			t.Errorf("%s: found %d hidden statements, want %d", statement, len(got), want)
		}
	}
}

// hiddenStatements finds the statements in headers, except assignments that an if statement tests, and declarations in a
// switch statement.
func hiddenStatements(t *testing.T, name, source string) []token.Position {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var found []token.Position
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.IfStmt:
			if n.Init != nil && !assignsPartOf(n.Init, n.Cond) {
				found = append(found, files.Position(n.Init.Pos()))
			}
		case *ast.SwitchStmt:
			assignment, ok := n.Init.(*ast.AssignStmt)
			if n.Init != nil && (!ok || assignment.Tok != token.DEFINE) {
				found = append(found, files.Position(n.Init.Pos()))
			}
		}
	}
	return found
}

func assignsPartOf(statement ast.Stmt, condition ast.Expr) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	if !ok {
		return false
	}
	for _, target := range assignment.Lhs {
		for n := range ast.Preorder(condition) {
			if e, ok := n.(ast.Expr); ok && types.ExprString(e) == types.ExprString(target) {
				return true
			}
		}
	}
	return false
}
