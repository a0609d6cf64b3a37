//go:build !unix

package repair

import (
	"errors"

	"github.com/gregor-kafka/gregor/vfs"
)

// A dry run takes the lock here if the lock file exists.
const canTestLock = false

func testLock(string) error { return errors.ErrUnsupported }

// asOwnerOf returns fsys, because new files inherit the permissions of their directory.
func asOwnerOf(fsys vfs.FS, _ string) vfs.FS { return fsys }
