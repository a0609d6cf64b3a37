package archtest

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// A ciCheckout is a copy of the CI scripts, in which the programs that they call only record their command lines.
type ciCheckout struct {
	*testing.T
	dir             string
	suites, modules []string
}

func newCICheckout(t *testing.T) *ciCheckout {
	if runtime.GOOS != "linux" {
		t.Skip("the scripts need Linux")
	}
	c := &ciCheckout{T: t, dir: t.TempDir()}
	if err := os.CopyFS(filepath.Join(c.dir, ".ci"), os.DirFS("../../../.ci")); err != nil {
		t.Fatal(err)
	}
	for name := range repositoryFiles(t, ".sh") {
		if path.Dir(name) == "conformance" && path.Base(name) != "lib.sh" {
			c.suites = append(c.suites, strings.TrimSuffix(path.Base(name), ".sh"))
		}
	}
	slices.Sort(c.suites)
	for name := range repositoryFiles(t, ".mod") {
		if !strings.Contains(name, "testdata/") {
			c.modules = append(c.modules, path.Dir(name))
			c.write(name, "")
		}
	}
	const record = "#!/bin/bash\necho \"LONG=${LONG:-} %s $*\" >>\"$RECORDED\"\n"
	for _, name := range []string{"go", "gofmt", "make"} {
		c.write("bin/"+name, fmt.Sprintf(record, name))
	}
	c.write(".ci/lint", fmt.Sprintf(record, ".ci/lint"))
	c.write("conformance/run", fmt.Sprintf(record, "conformance/run")+`[ "$1" != --list ] || printf '%s\n' `+strings.Join(c.suites, " "))
	return c
}

func (c *ciCheckout) write(name, text string) {
	c.Helper()
	name = filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		c.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o755); err != nil {
		c.Fatal(err)
	}
}

// run runs a shell command in the checkout, and returns the command lines that it has recorded.
func (c *ciCheckout) run(command string) string {
	c.Helper()
	recorded := filepath.Join(c.TempDir(), "recorded")
	cmd := exec.CommandContext(c.Context(), "bash", "-ec", `: >"$RECORDED"; `+command)
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + filepath.Join(c.dir, "bin") + ":" + os.Getenv("PATH"), "RECORDED=" + recorded}
	if out, err := cmd.CombinedOutput(); err != nil {
		c.Fatalf("%s: %v\n%s", command, err, out)
	}
	lines, err := os.ReadFile(recorded)
	if err != nil {
		c.Fatal(err)
	}
	return string(lines)
}

// suiteRows returns the words of each row of .ci/suites.
func suiteRows(t *testing.T) (rows [][]string) {
	text, err := os.ReadFile("../../../.ci/suites")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 0 && line[0] != '#' {
			rows = append(rows, words)
		}
	}
	return rows
}

// otherTargets lists the targets of the Makefile that .ci/nightly need not call.
var otherTargets = map[string]string{
	"build":       "no check",
	"release":     "no check; the suite packages calls it",
	"generate":    "no check",
	"bench":       "it measures, and judges nothing",
	"test":        "both scripts run its command",
	"race":        "both scripts run its command",
	"lint":        ".ci/run runs its commands",
	"conformance": ".ci/nightly has a step for each suite",
}

// Each module, size of tests, conformance suite and check of the Makefile is run by .ci/run or by .ci/nightly.
func TestEveryCheckRunsInCI(t *testing.T) {
	c := newCICheckout(t)
	commands := map[string]string{".ci/run": c.run(".ci/run"), ".ci/nightly": c.run(".ci/nightly")}
	want := func(script, pattern string) {
		t.Helper()
		if !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(commands[script]) {
			t.Errorf("%s runs no command that matches %s", script, pattern)
		}
	}
	const allPackages = ` (-vet=off |-timeout \w+ )*\./\.\.\.` // no flag that selects tests
	for _, module := range c.modules {
		inModule := "LONG= go -C " + regexp.QuoteMeta(module)
		want(".ci/run", inModule+" mod tidy -diff")
		want(".ci/run", inModule+" vet"+allPackages)
		want(".ci/run", inModule+` run \S+/staticcheck@\S+`+allPackages)
		if module != "." {
			want(".ci/run", inModule+" test"+allPackages)
		}
	}
	want(".ci/run", "LONG= .ci/lint ")
	want(".ci/run", "LONG= go test"+allPackages)
	want(".ci/nightly", "LONG=1 go test"+allPackages)
	want(".ci/nightly", "LONG=1 go test -race"+allPackages)
	for _, suite := range c.suites {
		want(".ci/nightly", "LONG=1 conformance/run "+suite)
	}
	for _, row := range suiteRows(t) {
		if row[1] == "always" {
			want(".ci/run", "LONG= conformance/run "+row[0])
		}
	}
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range regexp.MustCompile(`(?m)^([a-z-]+):`).FindAllStringSubmatch(string(makefile), -1) {
		if otherTargets[target[1]] == "" {
			want(".ci/nightly", "LONG=1 make "+target[1]+"( .*)?")
		}
	}
}

// Only LONG selects a size. A test that depended on -short would have a variant that no script runs.
func TestTestsHaveTwoSizes(t *testing.T) {
	for name, source := range repositoryFiles(t, ".go") {
		if strings.Contains(source, "testing."+"Short(") {
			t.Errorf("%s depends on -short; use package testsize", name)
		}
	}
}

// .ci/suites has a row for each suite and for nothing else, and its paths exist.
func TestSuitesHaveTheirPaths(t *testing.T) {
	suites := newCICheckout(t).suites
	var listed []string
	for _, row := range suiteRows(t) {
		if len(row) < 3 {
			t.Fatalf("%q: want a suite, when it runs, and paths", row)
		}
		if row[0] != "*" {
			listed = append(listed, row[0])
			if row[1] != "always" && row[1] != "nightly" {
				t.Errorf("%s: got %q, want always or nightly", row[0], row[1])
			}
		}
		for _, pathspec := range row[2:] {
			inAnyFolder := strings.HasPrefix(pathspec, "*")
			if !inAnyFolder && !existsInRepository(strings.TrimPrefix(pathspec, ":!")) {
				t.Errorf("%s: %s does not exist", row[0], pathspec)
			}
		}
	}
	if listed = slices.Compact(slices.Sorted(slices.Values(listed))); !slices.Equal(listed, suites) {
		t.Errorf(".ci/suites lists %v, but the suites are %v", listed, suites)
	}
}

func TestAffectedSuites(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("it needs git")
	}
	c := newCICheckout(t)
	const commit = "git add -A; git -c user.name=test -c user.email=test@example.org commit -qm test; "
	c.run("git init -q; " + commit)
	f := func(file, want string) {
		t.Helper()
		c.write(file, "#!/bin/bash\n")
		var got []string
		for _, m := range regexp.MustCompile(`conformance/run (\w\S*)`).FindAllStringSubmatch(c.run(commit+".ci/affected HEAD~..HEAD"), -1) {
			got = append(got, m[1])
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			t.Errorf("a change of %s runs the suites %v, want %s", file, got, want)
		}
	}
	f("internal/quota/new.go", "quotas smoke")
	f("internal/quota/new_test.go", "")
	f("internal/support/new_windows.go", "smoke windows")
	f("docs/operations.md", "")
	f("deploy/helm/gregor/values.yaml", "chart")
	f("conformance/kerberos.sh", "kerberos")
	f("conformance/tiered/store.sh", "backup tiered")
	f("conformance/lib.sh", strings.Join(c.suites, " "))
}
