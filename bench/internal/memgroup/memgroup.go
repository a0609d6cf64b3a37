//go:build linux

// Package memgroup runs processes under a memory limit, in a cgroup of version 1 or 2.
package memgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A Group is a new cgroup with a memory limit and no swap.
type Group struct {
	dir    string
	events string // the file that counts OOM kills
}

// New creates a child of the cgroup in the directory parent, or of this process's if parent is empty. It
// changes no existing cgroup.
func New(parent string, limit int64) (Group, error) {
	if parent == "" {
		text, err := os.ReadFile("/proc/self/cgroup")
		if err != nil {
			return Group{}, err
		}
		parent = groupDir(string(text))
	}
	const remedy = "the parent must be a writable cgroup whose children have the memory controller"
	dir, err := os.MkdirTemp(parent, "gregor-bench")
	if err != nil {
		return Group{}, fmt.Errorf("%w; %s", err, remedy)
	}
	g, limitFile, swapFile := Group{dir, "memory.events"}, "memory.max", "memory.swap.max"
	if g.has("memory.limit_in_bytes") { // cgroup v1
		g.events, limitFile, swapFile = "memory.oom_control", "memory.limit_in_bytes", "memory.swappiness"
	}
	err = g.set(limitFile, limit)
	if err == nil && g.has(swapFile) {
		err = g.set(swapFile, 0)
	}
	if err != nil {
		return Group{}, errors.Join(fmt.Errorf("%w; %s", err, remedy), g.Remove())
	}
	return g, nil
}

// groupDir returns the directory of the memory cgroup that the text of /proc/PID/cgroup names.
func groupDir(text string) string {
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

func (g Group) has(file string) bool {
	_, err := os.Stat(filepath.Join(g.dir, file))
	return err == nil
}

// set does not create the file, so that an ordinary directory cannot pass for a cgroup.
func (g Group) set(file string, value int64) error {
	f, err := os.OpenFile(filepath.Join(g.dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	return errors.Join(err, f.Close())
}

// Wrap returns a command that joins the cgroup first, because a broker reads its limit at startup.
func (g Group) Wrap(command []string) []string {
	return slices.Concat([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, g.dir}, command)
}

// Killed reports whether the kernel is known to have killed a process for lack of memory.
func (g Group) Killed() bool {
	text, _ := os.ReadFile(filepath.Join(g.dir, g.events))
	for line := range strings.Lines(string(text)) {
		if kills, ok := strings.CutPrefix(line, "oom_kill "); ok {
			return strings.TrimSpace(kills) != "0"
		}
	}
	return false
}

// Remove removes the cgroup, whose processes must have ended.
func (g Group) Remove() error { return os.Remove(g.dir) }
