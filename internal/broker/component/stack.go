package component

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A Stack holds the started components, in startup order. Only the goroutine that starts or stops the node uses it.
type Stack struct{ started []component }

// A component is a started part of the broker, with the function that stops it.
type component struct {
	name string
	stop func(context.Context) error
	logs bool // the log directories, which get most of the remaining time
}

// OnStop registers the stop function of a component that has just started.
func (s *Stack) OnStop(name string, stop func(context.Context) error) {
	s.started = append(s.started, component{name: name, stop: stop})
}

// OnStopLogs is OnStop for the log directories, which get most of the remaining time.
func (s *Stack) OnStopLogs(name string, stop func(context.Context) error) {
	s.started = append(s.started, component{name: name, stop: stop, logs: true})
}

// Running reports whether any component has been started and not stopped.
func (s *Stack) Running() bool { return len(s.started) > 0 }

// Stop stops all components in reverse startup order. If ctx has a deadline, each gets a share of the remaining time,
// after which the next one is stopped. A slow component is an error only if it is still running at the deadline, for
// example on an unresponsive disk. It is then abandoned.
func (s *Stack) Stop(ctx context.Context) error {
	var all []*stopping
	for len(s.started) > 0 {
		last := len(s.started) - 1
		all = append(all, s.started[last].stopWithin(ctx))
		s.started = s.started[:last]
	}
	var errs []error
	for _, p := range all {
		errs = append(errs, p.result(ctx))
	}
	return errors.Join(errs...)
}

// A stopping is a call of a component's stop function.
type stopping struct {
	name string
	done chan struct{}
	err  error // valid once done is closed
}

// stopWithin stops a component, and waits for it no longer than its share of the time until ctx's deadline.
func (p component) stopWithin(ctx context.Context) *stopping {
	s := &stopping{name: p.name, done: make(chan struct{})}
	stop := func(ctx context.Context) {
		s.err = p.stop(ctx)
		close(s.done)
	}
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		stop(ctx)
		return s
	}
	soft, hard := p.share(time.Until(deadline))
	within, cancel := context.WithTimeout(ctx, soft)
	defer cancel()
	go stop(within)
	select {
	case <-s.done:
	case <-time.After(hard):
	}
	return s
}

// result waits until the component has stopped or ctx has ended.
func (s *stopping) result(ctx context.Context) error {
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	select {
	case <-s.done:
		return s.err
	default:
		return fmt.Errorf("%w: %s did not stop before the shutdown timeout", context.DeadlineExceeded, s.name)
	}
}

// share divides the remaining time. After soft the component's context is canceled, and after hard the shutdown
// continues with the next component.
func (p component) share(left time.Duration) (soft, hard time.Duration) {
	left = max(left, 0)
	if p.logs {
		return left * 4 / 5, left * 19 / 20
	}
	return left / 5, left / 4
}

// Background starts a component that consists of one goroutine. Shutdown cancels its context and waits for it.
func (s *Stack) Background(name string, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() { run(ctx) })
	s.OnStop(name, func(context.Context) error {
		cancel()
		ended.Wait()
		return nil
	})
}

// Signal sends to a channel of capacity 1 without blocking.
func Signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
