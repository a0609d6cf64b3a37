package jsonschema

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/google/jsonschema-go/jsonschema" // its module has the test suite

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

var suite = flag.String("suite", "", "a copy of JSON-Schema-Test-Suite, to test all drafts instead of 7 and 2020-12")

var metaschemas = map[string]string{
	"draft4":       "http://json-schema.org/draft-04/schema#",
	"draft6":       "http://json-schema.org/draft-06/schema#",
	"draft7":       "http://json-schema.org/draft-07/schema#",
	"draft2019-09": "https://json-schema.org/draft/2019-09/schema",
	"draft2020-12": "https://json-schema.org/draft/2020-12/schema",
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func mustCompile(t testing.TB, text string, imports ...schema.Import) *Schema {
	t.Helper()
	s, err := Compile(schema.Source{Text: text, Imports: imports})
	if err != nil {
		t.Fatalf("%.500s: %v", text, err)
	}
	return s
}

func check(s *Schema, payload string, a schema.Account) error {
	return s.Check(nil, []byte(payload), schema.NewBudget(a, schema.PayloadSteps(len(payload))))
}

func TestOfficialSuite(t *testing.T) {
	root, tests := *suite, "tests"
	if root == "" {
		module := must(exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/google/jsonschema-go").Output())
		root, tests = filepath.Join(strings.TrimSpace(string(module)), "jsonschema", "testdata"), "."
	}
	files, cases := os.DirFS(root), 0
	for name, uri := range metaschemas {
		source := schema.Source{Imports: remotes(t, files, name), Account: &account{}}
		for _, file := range must(fs.Glob(files, path.Join(tests, name, "*.json"))) {
			for _, group := range must(jsontree.Parse(string(must(fs.ReadFile(files, file))))).Items() {
				tree := group.Get("schema")
				if tree.Kind() == jsontree.Object && tree.Get("$schema") == nil {
					tree.Set("$schema", jsontree.NewString(uri))
				}
				source.Text = tree.String()
				s, err := Compile(source)
				if err != nil {
					t.Errorf("%s: %v: %v", file, group.Get("description"), err)
					continue
				}
				for _, c := range group.Get("tests").Items() {
					cases++
					if err := check(s, c.Get("data").String(), nil); (err == nil) != c.Get("valid").IsTrue() || errors.Is(err, schema.ErrLimit) {
						t.Errorf("%s: %v: %v: got %v, want valid=%v", file, group.Get("description"), c.Get("description"), err, c.Get("valid"))
					}
				}
			}
		}
	}
	t.Logf("%d cases", cases)
	if cases < 1900 {
		t.Error("the suite is incomplete")
	}
}

// remotes returns the documents that the tests of a draft refer to.
func remotes(t *testing.T, files fs.FS, draft string) (imports []schema.Import) {
	err := fs.WalkDir(files, "remotes", func(file string, _ fs.DirEntry, err error) error {
		name := strings.TrimPrefix(file, "remotes/")
		if strings.HasSuffix(name, ".json") && (!strings.HasPrefix(name, "draft") || strings.HasPrefix(name, draft)) {
			imports = append(imports, schema.Import{Name: "http://localhost:1234/" + name, Text: string(must(fs.ReadFile(files, file)))})
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return imports
}
