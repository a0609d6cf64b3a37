//go:build linux

package diskcluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// StartLogged starts a process, and appends its standard error to a file, and its output too unless that is taken.
func StartLogged(cmd *exec.Cmd, path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer file.Close()
	cmd.Stderr = file
	if cmd.Stdout == nil {
		cmd.Stdout = file
	}
	return cmd.Start()
}

// Command runs a program to its end. The error includes its output.
func Command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", filepath.Base(name), args[0], err, out)
	}
	return nil
}

// Await calls f until it succeeds or the time is over, and returns its last error.
func Await(limit time.Duration, f func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(500 * time.Millisecond) {
		if err := f(); err == nil || time.Now().After(end) {
			return err
		}
	}
}
