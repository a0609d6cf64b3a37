package launch

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

const (
	tempPrefix = "gregor-ephemeral-"
	tempLock   = "owner.lock"

	// abandonedAge protects a directory whose process has created the lock file, but has not locked it yet.
	abandonedAge = time.Minute
)

// A TempDir is a directory that does not outlive this process. Remove deletes it at a normal exit. If the process is
// killed, a child process deletes it. If there is no such child, the next NewTempDir in the same place does.
type TempDir struct {
	Path        string
	lock        io.Closer
	inUse       *os.File // the child deletes the directory when no process has this pipe open; nil without a child
	stopRemover func()
}

// NewTempDir creates a TempDir in parent.
func NewTempDir(parent string) (*TempDir, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return nil, err
	}
	if strings.Contains(parent, ",") {
		return nil, fmt.Errorf("log.dirs cannot contain the comma in %s; set TMPDIR to another directory", parent)
	}
	removeAbandoned(parent)
	path, err := os.MkdirTemp(parent, tempPrefix)
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary directory; set TMPDIR to a writable one: %w", err)
	}
	lock, err := vfs.OS.Lock(filepath.Join(path, tempLock))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	inUse, stop := removeAfterExit(path)
	return &TempDir{Path: path, lock: lock, inUse: inUse, stopRemover: stop}, nil
}

// ShareWith prepares a command that will write to the directory. If this process is killed, the directory is deleted
// after that command has ended too. The command must have ended before Remove is called.
func (d *TempDir) ShareWith(cmd *exec.Cmd) {
	if d.inUse != nil {
		cmd.ExtraFiles = append(cmd.ExtraFiles, d.inUse)
	}
}

// Remove deletes the directory and its contents.
func (d *TempDir) Remove() error {
	defer d.stopRemover()
	return errors.Join(d.lock.Close(), os.RemoveAll(d.Path))
}

// removeAbandoned deletes the directories of processes that no longer hold their lock. It ignores errors, because the
// directories of other users cannot be inspected.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), tempPrefix) {
			continue
		}
		name := filepath.Join(parent, e.Name(), tempLock)
		if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() || time.Since(info.ModTime()) < abandonedAge {
			continue
		}
		if lock, err := vfs.OS.Lock(name); err == nil {
			lock.Close()
			_ = os.RemoveAll(filepath.Dir(name))
		}
	}
}
