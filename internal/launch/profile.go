package launch

import (
	"context"
	"fmt"
	"io"
	"runtime/pprof"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// writeProfile implements web.Profiler.
func writeProfile(ctx context.Context, w io.Writer, item extension.DiagnosticsItem, duration time.Duration) error {
	switch item {
	case extension.GoroutineProfile:
		return pprof.Lookup("goroutine").WriteTo(w, 1) // level 2 would print the arguments of functions, which can be secrets
	case extension.HeapProfile:
		return pprof.Lookup("heap").WriteTo(w, 0)
	case extension.CPUProfile:
		if err := pprof.StartCPUProfile(w); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		return backoff.Sleep(ctx, duration)
	}
	return fmt.Errorf("%q is not a profile", item)
}
