package launch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/registry"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
)

// interruptTimeout limits the wait for a startup that has been interrupted.
const interruptTimeout = 10 * time.Second

// releaseDelay keeps the release of what startup has touched from slowing the first requests.
const releaseDelay = 250 * time.Millisecond

// Prepare sets up the process for the nodes that it will run until ctx ends. o must have a logger.
func Prepare(ctx context.Context, o gregor.Options) {
	memlimit.Apply()
	memlimit.PaceCollector(ctx)
	go memlimit.ReleaseUnused(ctx)
	if os.Getenv("INVOCATION_ID") != "" && (o.Process == nil || o.Process.ReadOnly == nil) { // set by systemd
		warnOfSandbox(o, writable)
	}
	reapOrphans()
	if names := unreadVariables(o, os.Environ()); names != nil {
		o.Logger.Warn("these environment variables have no effect, because only gregor serve --env reads KAFKA_* variables",
			"variables", names, "remedy", "run gregor serve --env, or put the settings into server.properties")
	}
}

// Start starts a node. If ctx ends and startup does not return within interruptTimeout, Start abandons the node and leaves it
// to the exit of the process, because a hung disk could block it forever.
//
// The node's Close ends within the shutdown timeout. Logs that are not flushed by then are recovered at the next startup.
func Start(ctx context.Context, o gregor.Options) (*gregor.Broker, error) {
	type result struct {
		b   *gregor.Broker
		err error
	}
	var process broker.Process
	if o.Process != nil {
		process = *o.Process
	}
	process.LimitShutdown, process.Profile, process.Registry, o.Process = true, writeProfile, registry.New, &process
	started := make(chan result, 1)
	go func() {
		b, err := gregor.Start(ctx, o)
		started <- result{b, err}
	}()
	var r result
	select {
	case r = <-started:
	case <-ctx.Done():
		select {
		case r = <-started:
		case <-time.After(interruptTimeout):
			return nil, fmt.Errorf("startup did not stop within %v of the interrupt", interruptTimeout)
		}
	}
	if r.err == nil {
		time.AfterFunc(releaseDelay, memlimit.ReleaseBinary)
	}
	if errors.Is(r.err, context.Canceled) && o.Logger != nil {
		o.Logger.Info("node stopped before its startup was complete")
	}
	return r.b, withAccessRemedy(r.err, os.Getuid())
}

// Wait shuts a node down when ctx ends or the node fails. It starts the node again, with the options o, if a recovery
// of the quorum requires that. The error that Wait returns has been logged.
func Wait(ctx context.Context, b *gregor.Broker, o gregor.Options) error {
	for {
		err := waitOnce(ctx, b)
		if !WantsRestart(ctx, err) {
			return err
		}
		b, err = Start(ctx, o)
		if errors.Is(err, context.Canceled) {
			return nil
		}
		if err != nil {
			o.Logger.Error("startup failed", "err", err)
			return err
		}
	}
}

// WantsRestart reports whether the result of a shutdown calls for another startup in this process. After a timeout, parts
// of the node may still be running.
func WantsRestart(ctx context.Context, err error) bool {
	return errors.Is(err, broker.ErrRestart) && !errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
}

func waitOnce(ctx context.Context, b *gregor.Broker) error {
	select {
	case <-ctx.Done():
	case <-b.Done():
	}
	return b.Close(context.WithoutCancel(ctx))
}
