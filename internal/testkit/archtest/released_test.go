package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// changedSince lists the names that a later release gave another signature, so that they cannot be restored.
var changedSince = map[string][]string{
	"e4819d6": {
		"record.Batch.DeleteHorizon", "record.BuilderOptions.LeaderEpoch", "record.EndTxn.LeaderEpoch",
		"segment.Create", "segment.Name", "segment.Open",
	},
}

// apiLine matches a line of api.txt: the package, the receiver of a method, and the name.
var apiLine = regexp.MustCompile(`^(\w+): \w+ (?:\(\w+ \*?(\w+)\) )?([\w.]+)`)

// apiByName reads a file in the format of api.txt. Only a type's members are compared, because it may have become an alias.
func apiByName(t *testing.T, path string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := map[string]string{}
	for line := range strings.Lines(string(text)) {
		m := apiLine.FindStringSubmatch(line)
		if m == nil {
			t.Fatalf("%s: cannot parse %q", path, line)
		}
		if strings.HasPrefix(line, m[1]+": type ") {
			line = m[0]
		}
		lines[strings.Replace(m[1]+"."+m[2]+"."+m[3], "..", ".", 1)] = strings.TrimSpace(line)
	}
	return lines
}

// TestReleasedAPI checks that api.txt, which TestAPI compares with the code, has everything that a release exported.
// The files in testdata are the api.txt of each release. They never change.
func TestReleasedAPI(t *testing.T) {
	now := apiByName(t, "../../../api.txt")
	upgrading, err := os.ReadFile("../../../docs/upgrading.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range []string{"e4819d6", "83f9575", "0bcc617a", "2044bd9f", "fae5f485"} {
		then := apiByName(t, "testdata/api-"+release+".txt")
		for _, name := range changedSince[release] {
			if then[name] == now[name] || !strings.Contains(string(upgrading), "`"+name) {
				t.Errorf("%s has not changed since %s, or docs/upgrading.md does not mention it", name, release)
			}
			delete(then, name)
		}
		for name, line := range then {
			if now[name] != line {
				t.Errorf("%s had %q, and now there is %q: deprecate it instead of changing it", release, line, now[name])
			}
		}
	}
}

func TestDeprecatedNamesAreMarked(t *testing.T) {
	for _, dir := range []string{".", "record", "segment", "internal/storage/record"} {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("../../..", dir, "deprecated.go"), nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		ast.FileExports(file)
		for _, decl := range file.Decls {
			var comment *ast.CommentGroup
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				comment = decl.Doc
			case *ast.GenDecl:
				comment = decl.Doc
			}
			if !strings.Contains(comment.Text(), "\n\nDeprecated: ") {
				t.Errorf("%s/deprecated.go: the declaration with the comment %q is not marked as deprecated", dir, comment.Text())
			}
		}
	}
}
