package memlimit

import (
	"io/fs"
	"math"
	"runtime/debug"
	"syscall"
	"testing"
	"testing/fstest"
)

// resetProcess gives a test the state of a process that has not called Apply.
func resetProcess(t *testing.T) {
	before := debug.SetMemoryLimit(math.MaxInt64)
	reset := func() {
		process.applied, process.followsGroup, process.group, process.heap, process.mounts = false, false, 0, 0, nil
	}
	reset()
	t.Cleanup(func() {
		reset()
		debug.SetMemoryLimit(before)
	})
}

func groupWith(limit string) fs.FS {
	return fstest.MapFS{"sys/fs/cgroup/memory.max": {Data: []byte(limit)}}
}

type noDescriptors struct{}

func (noDescriptors) Open(string) (fs.File, error) { return nil, syscall.EMFILE }

func TestHeapFollowsTheControlGroup(t *testing.T) {
	resetProcess(t)
	f := func(root fs.FS, wantHeap, wantRuntime int64) {
		t.Helper()
		if heap, limit := heapIn(root), debug.SetMemoryLimit(-1); heap != wantHeap || limit != wantRuntime {
			t.Errorf("got the heap limit %d and the runtime's limit %d, want %d and %d", heap, limit, wantHeap, wantRuntime)
		}
	}
	f(groupWith("1000000000"), 800e6, math.MaxInt64) // a program that embeds a broker keeps its own limit

	process.applied, process.followsGroup = true, true
	f(groupWith("1000000000"), 800e6, 800e6)
	f(groupWith("2000000000"), 1600e6, 1600e6)
	AddOffHeap(100e6)
	f(groupWith("500000000"), 400e6, 300e6)
	f(noDescriptors{}, 400e6, 300e6)
	f(groupWith("max"), 0, math.MaxInt64)
	AddOffHeap(-100e6)

	process.followsGroup = false // GOMEMLIMIT
	debug.SetMemoryLimit(600e6)
	f(groupWith("2000000000"), 600e6, 600e6)
	f(groupWith("500000000"), 400e6, 600e6)
}

func TestMachineMemory(t *testing.T) {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:        2048 kB\nMemFree:  1 kB\n")}}
	if got := machineMemory(root); got != 2<<20 {
		t.Errorf("got %d bytes, want 2 MiB", got)
	}
	if got := machineMemory(fstest.MapFS{}); got != 0 {
		t.Errorf("got %d bytes without the file", got)
	}
}
