//go:build unix

package hostenv

import (
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"
)

// hostDescriptors raises the soft limit of open files to the hard limit if it can, and returns the limit. Go's runtime
// also raises it. On macOS the runtime's value is kept: it is kern.maxfilesperproc, which the kernel enforces even if
// the soft limit is higher.
func hostDescriptors() (int, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("cannot read the limit of open files: %w", err)
	}
	if limit.Cur < limit.Max && runtime.GOOS != "darwin" {
		raised := limit
		raised.Cur = raised.Max
		if unix.Setrlimit(unix.RLIMIT_NOFILE, &raised) == nil {
			limit = raised
		}
	}
	return int(min(uint64(limit.Cur), 1<<30)), nil
}
