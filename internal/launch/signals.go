package launch

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// HandleSignals makes a process that runs nodes respond to signals as Kafka does. SIGHUP ends the returned context, unless it is
// ignored, as under nohup. SIGQUIT writes the stacks of all goroutines to dump, and the process continues.
func HandleSignals(ctx context.Context, dump io.Writer) (_ context.Context, stop context.CancelFunc) {
	quit := make(chan os.Signal, 1)
	signal.Notify(quit, syscall.SIGQUIT)
	go func() { // also during the shutdown, when a dump shows what delays it
		for range quit {
			fmt.Fprintln(dump, "SIGQUIT: these are the goroutines of this process, which keeps running")
			_ = writeProfile(ctx, dump, extension.GoroutineProfile, 0) // there is nowhere to report that the output is broken
		}
	}()
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
