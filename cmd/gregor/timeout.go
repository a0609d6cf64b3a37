package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

const (
	// defaultTimeout limits a command that needs only a few requests. It equals Kafka's default.api.timeout.ms.
	defaultTimeout = time.Minute

	// noticeDelay is how long a command waits before it says what it is waiting for.
	noticeDelay = 2 * time.Second

	// hintTimeout limits a request whose result only adds a hint.
	hintTimeout = 2 * time.Second

	// scheduledKey annotates a command that usually runs from a scheduler, and says what it waits for only on a terminal.
	scheduledKey = "scheduled"
)

// A timeout is the value of --timeout.
type timeout struct {
	limit time.Duration // 0 for none
	given bool          // by the flag or the environment
}

// addTimeoutFlag gives a command --timeout. A default of 0 means no limit.
func addTimeoutFlag(cmd *cobra.Command, byDefault time.Duration) *timeout {
	t := &timeout{limit: byDefault}
	cmd.Flags().Var(t, "timeout", "give up after this time; 0 means no limit")
	if byDefault > 0 { // the variable is meant for requests, and must not cut off a stream or a scan
		bindEnvironment(cmd, "timeout", "GREGOR_TIMEOUT")
	}
	return t
}

func (t *timeout) Type() string { return "duration" }

func (t *timeout) String() string {
	if t.limit == 0 {
		return "0"
	}
	return t.limit.String()
}

func (t *timeout) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return errors.New("want a duration with a unit, such as 500ms, 10s or 2m")
	}
	*t = timeout{limit: d, given: true}
	return nil
}

// A timeoutError is the cause of a context that a deadline has canceled.
type timeoutError struct {
	limit time.Duration
	what  string
}

func (e timeoutError) Error() string {
	return fmt.Sprintf("timed out after %v while waiting for %s; --timeout sets the limit", e.limit, e.what)
}

func (timeoutError) Unwrap() error { return context.DeadlineExceeded }

// A deadline cancels a context when the timeout has passed. It can be suspended, for example while the user types.
type deadline struct {
	timeout
	cancel context.CancelCauseFunc
	ctx    context.Context
	stderr io.Writer

	mu     sync.Mutex
	what   string // what the command is waiting for
	expiry *time.Timer
	notice *time.Timer
}

// start returns a context that ends with the timeout. If the wait is noticeable, a line on standard error says that the
// command is waiting for what. The caller must pass its error through finish.
func (t *timeout) start(cmd *cobra.Command, what string) (context.Context, *deadline) {
	d := &deadline{timeout: *t, stderr: cmd.ErrOrStderr()}
	if cmd.Annotations[scheduledKey] != "" && !isTerminal(d.stderr) {
		d.stderr = io.Discard
	}
	d.ctx, d.cancel = context.WithCancelCause(cmd.Context())
	d.waitFor(what) // before the clock starts, because a timeout names it
	d.resume()
	return d.ctx, d
}

// waitFor names what the command waits for from now on.
func (d *deadline) waitFor(what string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopNotice()
	d.what = what
	var notice *time.Timer
	notice = time.AfterFunc(noticeDelay, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.notice == notice {
			fmt.Fprintf(d.stderr, "waiting for %s\n", human.Printable(what))
		}
	})
	d.notice = notice
}

// quiet cancels the line about waiting, for work that reports its own progress.
func (d *deadline) quiet() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopNotice()
}

func (d *deadline) stopNotice() {
	if d.notice != nil {
		d.notice.Stop()
		d.notice = nil
	}
}

// suspend stops the clock.
func (d *deadline) suspend() {
	d.quiet()
	if d.expiry != nil {
		d.expiry.Stop()
	}
}

// resume starts the clock from zero.
func (d *deadline) resume() {
	if d.limit > 0 {
		d.expiry = time.AfterFunc(d.limit, func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.cancel(timeoutError{d.limit, d.what})
		})
	}
}

// unlimited lifts the default limit for work that takes as long as it takes. A limit that the user gave still applies.
func (d *deadline) unlimited(what string) {
	if !d.given {
		d.suspend()
		d.limit = 0
	}
	d.waitFor(what)
}

// finish releases the context. If the time ran out, it replaces the command's error by one that says so.
func (d *deadline) finish(err error) error {
	d.suspend()
	d.cancel(nil)
	if cause, ok := errors.AsType[timeoutError](context.Cause(d.ctx)); ok && err != nil {
		return cause
	}
	return err
}
