package discard

import "testing"

func TestReasons(t *testing.T) {
	for _, r := range []Reason{Requested, Retention, Uncommitted, Redundant, Derived} {
		if r.SetsAside() {
			t.Errorf("%s sets data aside, want it destroyed", r)
		}
	}
	f := func(wantUnserved bool, reasons ...Reason) {
		t.Helper()
		for _, r := range reasons {
			if !r.SetsAside() || r.Unserved() != wantUnserved {
				t.Errorf("%q: got SetsAside %t and Unserved %t, want true and %t", r, r.SetsAside(), r.Unserved(), wantUnserved)
			}
		}
	}
	f(true, Diverged, Unmatched, Skipped, Rebuilt, Reassigned, "", "of-a-later-release")
	f(false, Unsynced, TopicDeleted, TopicAbsent, Unrecorded)
}
