// Package planted checks that tests can fail: it runs them on a copy of the source with a deliberate bug. Only tests
// use it.
package planted

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

var (
	enabled = flag.Bool("planted", false, "build with each planted fault, and check that a test fails")
	oneIn   = flag.Uint("planted.onein", 1, "with -planted, build with only about one in this many faults, chosen by the names of their tests")
)

// A Fault is a deliberate bug. Each change consists of a file path relative to the test's package, text that occurs
// exactly once in that file, and its replacement.
type Fault struct {
	Name    string
	Changes [][3]string
}

// Find runs "go test" with args once per fault, and expects a failure whose output matches symptom. That takes minutes,
// so without the -planted flag it only checks that the faults still match the source.
func Find(t *testing.T, faults []Fault, symptom *regexp.Regexp, args ...string) {
	for _, f := range faults {
		t.Run(f.Name, func(t *testing.T) {
			overlay := f.overlay(t)
			if !*enabled {
				return
			}
			if uint(crc32.ChecksumIEEE([]byte(t.Name())))%max(*oneIn, 1) != 0 {
				t.Skip("not in the sample")
			}
			out, err := exec.CommandContext(t.Context(), "go", append([]string{"test", "-overlay", overlay, "-vet=off", "-timeout=0", "."}, args...)...).CombinedOutput()
			found := symptom.Find(out)
			if err == nil || found == nil {
				t.Fatalf("the tests did not detect the planted fault:\n%s", out)
			}
			t.Logf("%s", found)
		})
	}
}

// overlay writes the changed files, and returns the path of a file for "go test -overlay".
func (f Fault) overlay(t *testing.T) string {
	dir, replace := t.TempDir(), map[string]string{}
	for _, c := range f.Changes {
		path, err := filepath.Abs(c[0])
		source, readErr := os.ReadFile(cmp.Or(replace[path], path))
		if n := bytes.Count(source, []byte(c[1])); err != nil || n != 1 {
			t.Fatalf("%s contains %q %d times (%v), want once; update the planted fault to match the source", c[0], c[1], n, cmp.Or(err, readErr))
		}
		replace[path] = write(t, filepath.Join(dir, filepath.Base(path)), bytes.Replace(source, []byte(c[1]), []byte(c[2]), 1))
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	return write(t, filepath.Join(dir, "overlay.json"), list)
}

func write(t *testing.T, path string, b []byte) string {
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}
