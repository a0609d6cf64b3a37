package memlimit

import (
	"io/fs"
	"math"
	"os"
	"strings"
)

// Threads returns how many threads the process may have: the lowest of RLIMIT_NPROC and the pids.max of its control groups.
// Other processes may share these limits. It returns 0 if there is none, and on systems other than Linux.
func Threads() int { return threadLimit(os.DirFS("/")) }

func threadLimit(root fs.FS) int {
	files := []string{"pids.max"}
	_, rest, _ := strings.Cut(read(root, "/proc/self/limits"), "Max processes")
	soft, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	return int(min(lower(parseLimit(soft), controllerLimit(root, mountsOf(root, "pids"), "pids", files, files)), math.MaxInt32))
}
