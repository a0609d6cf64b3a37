package httpstore

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// The limits of retries, which retrier.exhausted applies.
const (
	MaxAttempts  = 7
	retryTime    = 45 * time.Second
	OutageTime   = 10 * time.Minute
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 5 * time.Second
)

// Env is what a store uses of its machine.
type Env struct {
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)
	ReadFile func(path string) ([]byte, error)

	// Patient makes operations wait for the end of an outage. It is meant for commands, which end at their first error.
	Patient bool
	// Waiting, if not nil, gets the error of each operation that begins such a wait. It may be called concurrently.
	Waiting func(error)
}

// A Caller runs the operations of one store. It is safe for concurrent use once its fields are set.
type Caller struct {
	Env Env
	// CallTimeout limits an operation with its retries, and AttemptTimeout one request. 0 means no limit.
	CallTimeout, AttemptTimeout time.Duration
	// Describe classifies the failure of one attempt. The text of the result starts with what.
	Describe func(what string, err error) *Error

	found   atomic.Bool // a response has shown that the endpoint is a store
	givenUp atomic.Bool // an operation has failed for OutageTime, and none has succeeded since
}

// An Operation is one request with its retries.
type Operation struct {
	What       string // the verb and the URL of the object, for messages
	Completion bool   // it joins the parts of an upload

	// Fix, if not nil, gets each failure and its description. It reports whether it has removed the cause, so that the next
	// attempt follows at once. It must limit how often it does that.
	Fix func(err error, described *Error) bool
}

type noRetries struct{}

// WithoutRetries returns a context in which operations give up at the first transient failure.
func WithoutRetries(ctx context.Context) context.Context {
	return context.WithValue(ctx, noRetries{}, true)
}

// WithLimit is context.WithTimeout, for which 0 means no limit.
func WithLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if limit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, limit)
}

// Do calls attempt until it succeeds, fails permanently or has used up its retries. It returns an *Error or nil.
func (c *Caller) Do(ctx context.Context, op Operation, attempt func(context.Context) error) error {
	ctx, cancel := WithLimit(ctx, c.CallTimeout)
	defer cancel()
	for r := c.newRetrier(op); ; {
		one, cancel := WithLimit(ctx, c.AttemptTimeout)
		err := attempt(one)
		cancel()
		if err == nil {
			c.succeeded()
			return nil
		}
		if err = r.next(ctx, err); err != nil {
			return err
		}
	}
}

// succeeded records that the store works.
func (c *Caller) succeeded() {
	c.found.Store(true)
	c.givenUp.Store(false)
}

// A retrier decides about the retries of one operation.
type retrier struct {
	caller   *Caller
	op       Operation
	backoff  backoff.Backoff
	began    time.Time
	attempts int
	first    time.Duration // how long the first attempt took
	waiting  bool          // Env.Waiting has been called
	last     *Error        // the previous failure
}

func (c *Caller) newRetrier(op Operation) retrier {
	return retrier{caller: c, op: op, backoff: backoff.Exponential(firstBackoff, maxBackoff), began: time.Now()}
}

// next handles a failed attempt. It returns nil when it is time for the next one.
func (r *retrier) next(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return r.cancelled(ctx)
	}
	r.attempts++
	r.last = r.caller.Describe(r.op.What, err)
	if r.attempts == 1 {
		r.first = time.Since(r.began)
	}
	if r.last.Transient && (r.last.Status >= 500 || r.last.Status == http.StatusTooManyRequests) {
		r.caller.found.Store(true)
	}
	switch {
	case r.op.Fix != nil && r.op.Fix(err, r.last):
		return nil
	case !r.last.Transient || ctx.Value(noRetries{}) != nil || r.exhausted():
		return r.last
	}
	delay := r.backoff.Next()
	jitter := time.Duration(uint64(time.Now().UnixNano()) * 0x9e3779b97f4a7c15 >> 1 % uint64(delay/2))
	if backoff.Sleep(ctx, delay-jitter) != nil {
		return r.cancelled(ctx)
	}
	return nil
}

// exhausted reports whether to give up after a transient failure. A broker gives up soon, because it reports the error,
// and its tasks and consumers try again. A command waits, unless its endpoint may be wrong or it has waited in vain before.
func (r *retrier) exhausted() bool {
	c, elapsed := r.caller, time.Since(r.began)
	switch {
	case r.attempts < MaxAttempts && elapsed <= retryTime:
		return false
	case r.op.Completion && elapsed < r.first+min(5*r.first, CompletionTimeout):
		return false // the store may still be joining the parts, for example after the timeout of a gateway
	case !c.Env.Patient || !c.found.Load() || c.givenUp.Load():
		return true
	case elapsed > OutageTime:
		c.givenUp.Store(true)
		return true
	}
	if !r.waiting && c.Env.Waiting != nil {
		r.waiting = true
		c.Env.Waiting(r.last)
	}
	return false
}

// cancelled returns the error of an operation whose context has ended, with the previous failure if there was one.
func (r *retrier) cancelled(ctx context.Context) error {
	if r.last != nil {
		return &Error{Code: r.last.Code, Text: fmt.Sprintf("%v; then: %v", r.last, ctx.Err()), Cause: ctx.Err()}
	}
	return &Error{Text: fmt.Sprintf("%s: %v", r.op.What, ctx.Err()), Cause: ctx.Err()}
}
