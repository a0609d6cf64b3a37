package faultdir

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// "gregor check" finds no corruption in the files that a broker leaves in any fixture: after a kill that follows an
// append, after a clean shutdown, and after recovery from the kill.
func TestCheckRaisesNoAlarm(t *testing.T) {
	for _, s := range allFixtures(t) {
		t.Run(s.Name, func(t *testing.T) {
			// Each directory has a killed variant, which the steps below also shut down cleanly.
			testsize.SkipInShortUnless(t, strings.HasSuffix(s.Name, "killed") || strings.HasPrefix(s.Name, "gregor"))
			t.Parallel()
			if err := s.Prepare(); err != nil {
				t.Fatal(err)
			}
			killed, stopped := leave(t, s, s.Tree)
			wantNoAlarm(t, s, "killed", killed)
			wantNoAlarm(t, s, "stopped", stopped)
			killed, stopped = leave(t, s, killed)
			wantNoAlarm(t, s, "killed again", killed)
			wantNoAlarm(t, s, "recovered and stopped", stopped)
		})
	}
}

// leave starts a broker and appends to it. It returns the files as a kill would leave them, and after a clean shutdown.
func leave(t *testing.T, s *Fixture, tree *Tree) (killed, stopped *Tree) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Helper()
			t.Fatal(err)
		}
	}
	fs, err := tree.Mem()
	must(err)
	b, err := start(fs, s.Dirs, s.Set, stepTimeout)
	must(err)
	reading, err := b.read(s.baseline)
	must(err)
	_, err = b.append(reading)
	must(err)
	killed, err = b.tree()
	must(err)
	must(b.stop(stepTimeout))
	stopped, err = b.tree()
	must(err)
	return killed, stopped
}

func wantNoAlarm(t *testing.T, s *Fixture, what string, tree *Tree) {
	t.Helper()
	findings, err := checkTree(tree, s.Dirs)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		if f.Severity == check.Damage && !s.findings[f.String()] {
			t.Errorf("%s: %v", what, f)
		}
	}
}
