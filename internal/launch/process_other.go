//go:build !unix

package launch

import (
	"errors"
	"os"
)

// removeAfterExit does nothing on this platform. The next NewTempDir deletes the directory of a killed process.
func removeAfterExit(string) (input *os.File, stop func()) { return nil, func() {} }

func inheritedFile(int, string) (*os.File, error) {
	return nil, errors.New("this platform has no numbered file descriptors; use a file, or - for standard output")
}

// writable returns nil, because this platform has no systemd whose sandbox it could explain.
func writable(string) error { return nil }

// deviceOf finds no device, so every directory seems to be on the root file system.
func deviceOf(string) (id uint64, exists bool) { return 0, false }
