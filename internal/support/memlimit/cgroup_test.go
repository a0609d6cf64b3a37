package memlimit

import (
	"runtime/debug"
	"testing"
	"testing/fstest"
)

func TestCgroupLimit(t *testing.T) {
	const (
		groups, mounts = "proc/self/cgroup", "proc/self/mountinfo"
		noLimitV1      = "9223372036854771712\n"
	)
	for _, c := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"no control groups", nil, 0},
		{"v2 in a container", map[string]string{groups: "0::/\n", "sys/fs/cgroup/memory.max": "500\n"}, 500},
		{"v2 without /proc", map[string]string{"sys/fs/cgroup/memory.max": "500\n"}, 500},
		{"v2 without a limit", map[string]string{groups: "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, 0},
		{"v2 MemoryMax of a service", map[string]string{
			groups: "0::/system.slice/gregor.service\n",
			"sys/fs/cgroup/system.slice/gregor.service/memory.max": "500\n",
			"sys/fs/cgroup/system.slice/other.service/memory.max":  "100\n",
		}, 500},
		{"v2 MemoryHigh below MemoryMax", map[string]string{
			groups: "0::/a\n", "sys/fs/cgroup/a/memory.max": "500\n", "sys/fs/cgroup/a/memory.high": "400\n",
		}, 400},
		{"v2 lower limit on an ancestor", map[string]string{
			groups: "0::/a.slice/b.slice/c.service\n", "sys/fs/cgroup/a.slice/memory.max": "300\n",
			"sys/fs/cgroup/a.slice/b.slice/memory.max": "max\n", "sys/fs/cgroup/a.slice/b.slice/c.service/memory.max": "500\n",
		}, 300},
		{"v2 mounted elsewhere", map[string]string{
			groups: "0::/a:b\n", mounts: `30 20 0:26 / /my\040groups rw shared:4 - cgroup2 none rw` + "\n", "my groups/a:b/memory.max": "500\n",
		}, 500},
		{"v2 group outside the namespace", map[string]string{groups: "0::/../../x\n", "sys/x/memory.max": "100\n"}, 0},
		{"v1 on a host", map[string]string{
			groups: "5:cpu:/other\n4:memory:/a/b\n0::/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": noLimitV1,
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "500\n", "sys/fs/cgroup/memory/a/b/memory.limit_in_bytes": noLimitV1,
			"sys/fs/cgroup/memory/other/memory.limit_in_bytes": "100\n",
		}, 500},
		{"v1 without a limit", map[string]string{groups: "4:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": noLimitV1}, 0},
		{"v1 in a container that sees only its own subtree", map[string]string{
			groups: "4:cpu,memory:/docker/1/job\n", mounts: "40 36 0:36 /docker/1 /cg rw - cgroup cgroup rw,cpu,memory\n",
			"cg/memory.limit_in_bytes": "500\n", "cg/job/memory.limit_in_bytes": "400\n",
		}, 400},
	} {
		root := fstest.MapFS{}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupLimit(root, mountsOf(root, "memory")); got != c.want {
			t.Errorf("%s: got a limit of %d, want %d", c.name, got, c.want)
		}
	}
}

func TestHeapFollowsTheRuntimeLimit(t *testing.T) {
	const limit = 20 << 20 // less than any control group in which the tests can run
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	if got := Heap(); got != limit {
		t.Errorf("got %d, want %d", got, limit)
	}
}
