//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A memoryGroup is a new cgroup with a memory limit and no swap.
type memoryGroup struct {
	dir    string
	events string // the file that counts OOM kills
}

// newMemoryGroup creates a child of the cgroup in the directory parent, or of this process's if parent is empty. It
// changes no existing cgroup.
func newMemoryGroup(parent string, limit int64) (memoryGroup, error) {
	if parent == "" {
		text, err := os.ReadFile("/proc/self/cgroup")
		if err != nil {
			return memoryGroup{}, err
		}
		parent = memoryGroupDir(string(text))
	}
	const remedy = "set -aged.limit.cgroup to a writable cgroup whose children have the memory controller"
	dir, err := os.MkdirTemp(parent, "gregor-bench")
	if err != nil {
		return memoryGroup{}, fmt.Errorf("%w; %s", err, remedy)
	}
	g, limitFile, swapFile := memoryGroup{dir, "memory.events"}, "memory.max", "memory.swap.max"
	if g.has("memory.limit_in_bytes") { // cgroup v1
		g.events, limitFile, swapFile = "memory.oom_control", "memory.limit_in_bytes", "memory.swappiness"
	}
	err = g.set(limitFile, limit)
	if err == nil && g.has(swapFile) {
		err = g.set(swapFile, 0)
	}
	if err != nil {
		return memoryGroup{}, errors.Join(fmt.Errorf("%w; %s", err, remedy), g.remove())
	}
	return g, nil
}

// memoryGroupDir returns the directory of the memory cgroup that the text of /proc/PID/cgroup names.
func memoryGroupDir(text string) string {
	const root = "/sys/fs/cgroup"
	dir := root
	for line := range strings.SplitSeq(text, "\n") {
		if _, path, ok := strings.Cut(line, ":memory:"); ok {
			return filepath.Join(root, "memory", path)
		}
		if path, ok := strings.CutPrefix(line, "0::"); ok {
			dir = filepath.Join(root, path)
		}
	}
	return dir
}

func (g memoryGroup) has(file string) bool {
	_, err := os.Stat(filepath.Join(g.dir, file))
	return err == nil
}

// set does not create the file, so that an ordinary directory cannot pass for a cgroup.
func (g memoryGroup) set(file string, value int64) error {
	f, err := os.OpenFile(filepath.Join(g.dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	return errors.Join(err, f.Close())
}

// wrap returns a command that joins the cgroup first, because a broker reads its limit at startup.
func (g memoryGroup) wrap(command []string) []string {
	return slices.Concat([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, g.dir}, command)
}

// killed reports whether the kernel is known to have killed a process for lack of memory.
func (g memoryGroup) killed() bool {
	text, _ := os.ReadFile(filepath.Join(g.dir, g.events))
	kills, err := numberAfter(text, "oom_kill")
	return err == nil && kills > 0
}

func (g memoryGroup) remove() error { return os.Remove(g.dir) }
