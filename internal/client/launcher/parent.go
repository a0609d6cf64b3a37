package launcher

import (
	"context"
	"os"
	"runtime"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const parentPollInterval = 200 * time.Millisecond

// cancelWithParent calls cancel when the parent process has exited. The end of the input does not always show that,
// because a fork of the parent keeps the pipe open. Linux's PR_SET_PDEATHSIG is no alternative: it fires when the
// parent's thread ends.
func cancelWithParent(ctx context.Context, cancel func()) {
	if runtime.GOOS == "windows" { // it has no fork, and a process keeps the ID of a parent that has exited
		return
	}
	parent := os.Getppid()
	go func() {
		_ = backoff.Retry(ctx, backoff.Fixed(parentPollInterval), func() bool { return os.Getppid() != parent })
		cancel()
	}()
}
