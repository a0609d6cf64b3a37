package memlimit

import (
	"testing"
	"testing/fstest"
)

func TestThreadLimit(t *testing.T) {
	f := func(want int, namesAndTexts ...string) {
		t.Helper()
		root := fstest.MapFS{}
		for i := 0; i < len(namesAndTexts); i += 2 {
			root[namesAndTexts[i]] = &fstest.MapFile{Data: []byte(namesAndTexts[i+1])}
		}
		got := threadLimit(root)
		if got != want {
			t.Errorf("%q: got %d, want %d", namesAndTexts, got, want)
		}
	}
	f(0, "proc/self/limits", "Max processes   unlimited   unlimited   processes\n", "sys/fs/cgroup/pids.max", "max\n")
	f(90, "proc/self/limits", "Max processes   90   200   processes\n", "sys/fs/cgroup/pids.max", "100\n")
	f(100, "proc/self/cgroup", "0::/a/b\n", "sys/fs/cgroup/a/pids.max", "100\n")
	f(100, "proc/self/cgroup", "4:memory:/m\n3:pids:/a\n", "sys/fs/cgroup/pids/a/pids.max", "100\n")
}
