package checkpoint

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table of gregor's own files in ownfiles.md")

// notFiles are the names in the source that only look like those of gregor's own files.
var notFiles = []string{"gregor-backup", "gregor-bench", "gregor-data", "gregor-liveness", "gregor-node", "gregor-permission-probe", "gregor-reserved-id", "gregor-reset", "gregor-voter"}

func TestEveryOwnFileIsListed(t *testing.T) {
	literal, unused := regexp.MustCompile(`"(gregor(?:-[a-z]+)+(?:\.[a-z]+)?)"`), []string{"console", "kafkatools", "launch", "testkit"}
	seen := 0
	err := filepath.WalkDir("../..", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && slices.Contains(unused, e.Name()): // these write to no log directory
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		for _, m := range literal.FindAllStringSubmatch(string(source), -1) {
			seen++
			if _, listed := OwnFileNamed(m[1]); !listed && !slices.Contains(notFiles, m[1]) {
				t.Errorf("%s names %s; add it to OwnFiles, or to notFiles if no log directory has such a file", path, m[1])
			}
		}
		return err
	})
	if err != nil || seen < len(OwnFiles) {
		t.Fatalf("found %d names in the source: %v", seen, err)
	}
}

func TestReferenceIsCurrent(t *testing.T) {
	const path, header = "ownfiles.md", "| name | location | role | in a backup | contents |\n|---|---|---|---|---|"
	page, err := os.ReadFile(path)
	before, rest, found := strings.Cut(string(page), header)
	if !found {
		t.Fatalf("%s has no table of gregor's own files: %v", path, err)
	}
	got, after, _ := strings.Cut(rest, "\n\n")
	var want string
	for _, f := range OwnFiles {
		want += fmt.Sprintf("\n| `%s` | %s | %s | %s | %s |", f.Name, f.Place, f.Role, map[bool]string{true: "yes", false: "no"}[f.Role == State], f.Contents)
	}
	switch {
	case *update:
		if err := os.WriteFile(path, []byte(before+header+want+"\n\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("the table of gregor's own files in %s is stale; run make generate", path)
	}
}
