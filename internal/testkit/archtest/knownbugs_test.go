package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	bugPackage = regexp.MustCompile("`([a-z0-9/]+|\\.)`")
	bugTest    = regexp.MustCompile(`\bTest\w+(/[\w-]+)?`)
)

// Every test in the tables of regression-tests.md exists in the package that is named before it.
func TestKnownBugsHaveTheirTests(t *testing.T) {
	checkNamedTests(t, "regression-tests.md", "## ", 75, func(columns []string) bool {
		return len(columns) == 5 && columns[3] != " tests " && columns[1] != "---"
	})
}

// The same holds for docs/internals/guarantees.md.
func TestGuaranteesHaveTheirTests(t *testing.T) {
	checkNamedTests(t, "../../../docs/internals/guarantees.md", "## ", 25, func(columns []string) bool {
		return len(columns) == 4 && columns[1] != " guarantee " && columns[1] != "---"
	})
}

// feature-pairs.md has a row for each pair of these features, in this order.
var pairedFeatures = []string{
	"compaction", "transactions", "share groups", "tiering", "mirroring", "backup", "undelete", "registry", "self-repair", "security", "mixed clusters",
}

// Each pair names Go tests that exist, links to a conformance suite, or says that it has no test.
func TestFeaturePairsHaveTheirTests(t *testing.T) {
	tests := map[string]string{}
	checkNamedTests(t, "feature-pairs.md", "## ", 50, func(columns []string) bool {
		if len(columns) != 5 {
			return false
		}
		tests[strings.TrimSpace(columns[1])] = columns[3]
		return bugTest.MatchString(columns[3])
	})
	for i, first := range pairedFeatures {
		for _, second := range pairedFeatures[i+1:] {
			text := tests[first+" and "+second]
			if !bugTest.MatchString(text) && !strings.Contains(text, "/conformance/") && !strings.Contains(text, "No test") {
				t.Errorf("%s and %s: no row, or no test in it", first, second)
			}
		}
	}
}

// checkNamedTests checks the last column of those table rows of a page that follow firstHeading and that
// isRow picks.
func checkNamedTests(t *testing.T, page, firstHeading string, minRows int, isRow func(columns []string) bool) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(text), firstHeading)
	sources := map[string]string{}
	rows := 0
	for line := range strings.Lines(tables) {
		columns := strings.Split(line, "|")
		if !isRow(columns) {
			continue
		}
		rows++
		tests := columns[len(columns)-2]
		if !bugTest.MatchString(tests) {
			t.Errorf("%s: no test", columns[1])
		}
		pkg := ""
		for _, word := range strings.FieldsFunc(tests, func(r rune) bool { return r == ',' || r == ' ' }) {
			if m := bugPackage.FindStringSubmatch(word); m != nil {
				pkg = m[1]
			} else if bugTest.MatchString(word) && !hasTest(t, sources, pkg, word) {
				t.Errorf("%s: there is no %s in %s", columns[1], word, pkg)
			}
		}
	}
	if rows < minRows {
		t.Errorf("got %d rows, want %d at least", rows, minRows)
	}
}

// hasTest looks for a test function of a package, and for the script that a subtest is.
func hasTest(t *testing.T, sources map[string]string, pkg, name string) bool {
	t.Helper()
	name, script, _ := strings.Cut(name, "/")
	if script != "" {
		found, _ := filepath.Glob(filepath.Join("../../..", pkg, "testdata/*", script+"*"))
		named := func(path string) bool { return strings.TrimSuffix(filepath.Base(path), ".txtar") == script }
		if !slices.ContainsFunc(found, named) {
			return false
		}
	}
	if _, read := sources[pkg]; !read {
		files := "*_test.go"
		if pkg == "internal/testkit/clustertest" {
			files = "*/*_test.go"
		}
		paths, err := filepath.Glob(filepath.Join("../../..", pkg, files))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			source, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			sources[pkg] += string(source)
		}
	}
	return strings.Contains(sources[pkg], "\nfunc "+name+"(t *testing.T)")
}
