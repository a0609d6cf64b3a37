package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Every addition to Kafka's protocol is a constant of internal/extension, and has an entry in its table.
func TestExtensionsAreListed(t *testing.T) {
	files := token.NewFileSet()
	err := walkGoFiles("../../..", func(path string) error {
		// Package oversized fills test requests with meaningless tags.
		if strings.HasSuffix(path, "_test.go") || filepath.Base(filepath.Dir(path)) == "oversized" {
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, e := range unlistedExtensions(file) {
			t.Errorf("%s: %s must be a constant of internal/extension that has an entry", files.Position(e.Pos()), types.ExprString(e))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestUnlistedExtensions(t *testing.T) {
	f := func(source string, want int) {
		t.Helper()
		file, err := parser.ParseFile(token.NewFileSet(), "", "package "+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(unlistedExtensions(file)); got != want {
			t.Errorf("%s: got %d findings, want %d", source, got, want)
		}
	}
	f(`p; func f() { r.UnknownTags.Set(extension.HealthTag, nil) }`, 0)
	f(`p; func f() { r.UnknownTags.Set(7, nil); tags.Set(mine, nil); extension.Find(tags, 7) }`, 3)
	f(`p; func (r taggedRequest) f() { tags.Set(r.tag, nil) }; var _ = taggedRequest{tag: extension.MirrorTag}`, 0)
	f(`p; func (r other) f() { tags.Set(r.tag, nil) }; var _ = taggedRequest{tag: 7}`, 2)
	f(`p; func f() { tags.Set(call.tag, nil) }; var _, _ = jsonCall{tag: 7}, []clusterCall{{tag: 8}, {tag: extension.MirrorTag}}`, 2)
	f(`p; const myTag, tagMine, MyKey, myFeature = 10_000, 10001, 26490, "gregor.x"`, 4)
	f(`p; const replicaStateTag, EnableKey, HelloKey = 1, "gregor.x", extension.HelloKey`, 0)
	f(`p; var f = metadata.BrokerFeature{Name: "gregor.x"}`, 1)
	f(`extension; const ATag, BTag = 10_000, 10_001; var _ = declare(Entry{Number: ATag})`, 1)
}

var (
	numberName  = regexp.MustCompile(`^tag[A-Z]|Tag$|Key$`)
	callType    = regexp.MustCompile(`^taggedRequest$|Call$`)
	tagsSetCall = regexp.MustCompile(`[tT]ags\.Set$`)
)

// unlistedExtensions returns the expressions of a file that declare or use an extension without an entry.
func unlistedExtensions(file *ast.File) (found []ast.Expr) {
	listed := make(map[string]bool)
	var declared []*ast.Ident
	checkedField := "" // the tag of a taggedRequest or a call is checked where one is made
	wantConstant := func(e ast.Expr) {
		if text := types.ExprString(e); !strings.HasPrefix(text, "extension.") && text != checkedField && text != "call.tag" {
			found = append(found, e)
		}
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.FuncDecl:
			checkedField = ""
			if n.Recv != nil && types.ExprString(n.Recv.List[0].Type) == "taggedRequest" {
				checkedField = "r.tag"
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				if declaresExtension(n.Names[i].Name, types.ExprString(value)) {
					declared = append(declared, n.Names[i])
				}
			}
		case *ast.CompositeLit:
			for _, field := range n.Elts {
				pair, ok := field.(*ast.KeyValueExpr)
				if ok && n.Type != nil && declaresExtension(types.ExprString(n.Type), types.ExprString(pair.Value)) {
					found = append(found, pair.Value)
				}
				if ok && (n.Type == nil || callType.MatchString(types.ExprString(n.Type))) && types.ExprString(pair.Key) == "tag" {
					wantConstant(pair.Value)
				}
			}
		case *ast.CallExpr:
			callee := types.ExprString(n.Fun)
			switch {
			case tagsSetCall.MatchString(callee):
				wantConstant(n.Args[0])
			case callee == "extension.Find":
				wantConstant(n.Args[1])
			case callee == "declare" && file.Name.Name == "extension":
				for inner := range ast.Preorder(n) {
					if name, ok := inner.(*ast.Ident); ok {
						listed[name.Name] = true
					}
				}
			}
		}
	}
	for _, name := range declared {
		if !listed[name.Name] {
			found = append(found, name)
		}
	}
	return found
}

// declaresExtension reports whether a name and a literal are those of a private tag, API key or feature.
func declaresExtension(name, literal string) bool {
	if number, err := strconv.ParseInt(literal, 0, 64); err == nil {
		return number >= 1000 && numberName.MatchString(name)
	}
	return strings.Contains(name, "Feature") && strings.HasPrefix(literal, `"gregor.`)
}
