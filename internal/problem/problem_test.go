package problem

import (
	"fmt"
	"testing"
)

func TestAffectedPartitionsSurviveTheLine(t *testing.T) {
	var names []string
	for i := range affectedMax + 1 {
		names = append(names, fmt.Sprint("t-", i))
	}
	f := func(names []string, partition string, wantNamed, wantComplete bool) {
		t.Helper()
		line := New("uploads fail", "check the store").Affecting(names).String()
		if named, complete := Affects(line, partition); named != wantNamed || complete != wantComplete {
			t.Errorf("%s in %q: got %v and %v, want %v and %v", partition, line, named, complete, wantNamed, wantComplete)
		}
	}
	f(nil, "t-0", false, false)
	f(names[:2], "t-1", true, true)
	f(names[10:12], "t-1", false, true)
	f(names, "t-19", true, false)
	f(names, "t-20", false, false)
}
