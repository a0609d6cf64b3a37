//go:build unix

package broker

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// A node closes what it creates, both in a new directory and in one that is open to all. The latter keeps its mode.
func TestNewFilesAreClosedToOtherUsers(t *testing.T) {
	open := t.TempDir()
	if err := os.Chmod(open, 0o755); err != nil {
		t.Fatal(err)
	}
	parent := filepath.Join(t.TempDir(), "parent")
	b := start(t, open+","+filepath.Join(parent, "data"))
	a := admin(t, b)
	createTopic(t, a, "first")
	createTopic(t, a, "second")
	endOffset(t, a, "first")
	endOffset(t, a, "second")
	stop(t, b)

	segments := 0
	for _, root := range []string{open, parent} {
		err := filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			if isOpen := info.Mode()&0o007 != 0; isOpen != (path == open) {
				t.Errorf("%s has the mode %v", path, info.Mode())
			}
			if filepath.Ext(path) == ".log" {
				segments++
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if segments == 0 {
		t.Error("found no segment")
	}
}
