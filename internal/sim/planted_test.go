package sim

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

var planted = flag.Bool("planted", false, "build the brokers with each planted fault, and want it found")

// A plant is a mistake that brokers are known to have made, as changes of our source: the file, what it says, what it says instead.
type plant struct {
	name    string
	changes [][3]string
}

var plants = []plant{
	{"ISR kept too long", [][3]string{{"replica/followers.go", "r.CaughtUpMs <= v.LagTimeMaxMs", "r.CaughtUpMs <= 3*v.LagTimeMaxMs"}}},
	{"truncation by high watermark", [][3]string{{"replica/followed.go", "if latestEpoch < 0 && v.End > v.HW {", "if v.End > v.HW {"}}},
	{"epoch not bumped", [][3]string{{"metadata/apply.go", "next.LeaderEpoch++", ""}}},
	{"high watermark from a fenced follower", [][3]string{
		{"replica/fetch.go", "case errors.Is(r.Err, segment.ErrCorrupt):", "case errors.Is(r.Err, ErrFencedLeaderEpoch) || r.Diverging:"},
		{"replica/fetch.go", "fetched(fetch, f.LeaderEpoch, end)", "fetched(fetch, NoEpoch, end)"},
	}},
	{"vote forgotten", [][3]string{{"quorum/quorumstate.go", "if s.voteLocked() != nobody {", "if false {"}}},
	{"acknowledgement before the ISR", [][3]string{{"replica/state.go", "case v.HW < offset:", "case v.HW < offset-1:"}}},
	{"offsets of aborted transactions", [][3]string{{"coordinator/group/offsets.go", "if commit {", "if true {"}}},
	{"decided transactions not taken over", [][3]string{{"coordinator/txn/shard.go", "range s.ids {\n\t\ts.follow(t, e)", "range s.ids {\n\t\te.marked = e.isPrepared()\n\t\ts.follow(t, e)"}}},
	{"log start not propagated", [][3]string{{"replica/follower.go", "err = log.IncrementLogStart(start)", ""}}},
	{"stale AlterPartition accepted", [][3]string{{"controller/alterpartition.go", "case c.PartitionEpoch < p.PartitionEpoch:", "case false:"}}},
}

// overlay writes the changed files, and returns the file that tells the compiler of them.
func (p plant) overlay(t *testing.T) string {
	dir, replace := t.TempDir(), map[string]string{}
	for _, c := range p.changes {
		path, err := filepath.Abs(filepath.Join("..", c[0]))
		source, readErr := os.ReadFile(cmp.Or(replace[path], path))
		if n := bytes.Count(source, []byte(c[1])); err != nil || n != 1 {
			t.Fatalf("%s has %q %d times (%v), want once", c[0], c[1], n, cmp.Or(err, readErr))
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

// Without -planted, which takes minutes, it only sees to it that the plants fit the source.
func TestPlanted(t *testing.T) {
	for _, p := range plants {
		t.Run(p.name, func(t *testing.T) {
			overlay := p.overlay(t)
			if !*planted {
				return
			}
			out, _ := exec.CommandContext(t.Context(), "go", "test", "-overlay", overlay, "-vet=off", "-timeout=0", "-run=TestSeeds", ".", "-seeds=1000").CombinedOutput()
			objection := regexp.MustCompile(`seed \d+: [^;\n]*`).Find(out)
			if objection == nil {
				t.Fatalf("not found:\n%s", out)
			}
			t.Logf("%s", objection)
		})
	}
}
