package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A component is a started part of the broker, with the function that stops it.
type component struct {
	name string
	stop func(context.Context) error
	logs bool // the log directories, which get most of the remaining time
}

// stopTimeout limits the shutdown after a failed startup, and that of a broker with few replicas.
const stopTimeout = 10 * time.Second

// onStop registers the stop function of a component that has just started.
func (b *Broker) onStop(name string, stop func(context.Context) error) {
	b.started = append(b.started, component{name: name, stop: stop})
}

// stop stops all components in reverse startup order. If ctx has a deadline, each gets a share of the remaining time. A
// component that hangs, for example on an unresponsive disk, is abandoned. The next startup recovers any logs that were
// not closed.
func (b *Broker) stop(ctx context.Context) error {
	ctx, cancel := b.limitStop(ctx)
	defer cancel()
	if b.logs != nil {
		b.logs.Halt() // so that the components that stop first do not wait for thousands of new logs
	}
	var errs []error
	for len(b.started) > 0 {
		last := len(b.started) - 1
		errs = append(errs, b.started[last].stopWithin(ctx))
		b.started = b.started[:last]
	}
	return errors.Join(errs...)
}

// stopWithin stops a component, and waits for it no longer than its share of the time until ctx's deadline.
func (p *component) stopWithin(ctx context.Context) error {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return p.stop(ctx)
	}
	soft, hard := p.share(time.Until(deadline))
	within, cancel := context.WithTimeout(ctx, soft)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- p.stop(within) }()
	select {
	case err := <-done:
		return err
	case <-time.After(hard):
		return fmt.Errorf("%w: %s did not stop before the shutdown timeout", context.DeadlineExceeded, p.name)
	}
}

// share divides the remaining time. After soft the component's context is canceled, and after hard the component is
// abandoned.
func (p *component) share(left time.Duration) (soft, hard time.Duration) {
	left = max(left, 0)
	if p.logs {
		return left * 4 / 5, left * 19 / 20
	}
	return left / 5, left / 4
}

// background starts a component that consists of one goroutine. Shutdown cancels its context and waits for it.
func (b *Broker) background(name string, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() { run(ctx) })
	b.onStop(name, func(context.Context) error {
		cancel()
		ended.Wait()
		return nil
	})
}
