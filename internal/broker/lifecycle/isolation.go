package lifecycle

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A broker is isolated if it leads partitions with in-sync followers, but hears from neither the controller nor any follower.
// Either it is cut off and other brokers have taken over, or it is the only node left. It cannot tell which, so it keeps serving
// what it can, and only closes its clients' connections. A client then requests its metadata from another broker if it can reach
// one, and otherwise returns to this one.

const (
	// isolationInterval is the time between two checks while the controller is silent.
	isolationInterval = 250 * time.Millisecond

	// Disconnects are repeated for the clients that have returned with old metadata. The delay doubles between these
	// limits, of which the second is the default of metadata.max.age.ms.
	disconnectDelayMin = time.Second
	disconnectDelayMax = 5 * time.Minute
)

// IsolationOptions connect an IsolationWatcher to the broker.
type IsolationOptions struct {
	Manager         *Manager
	Standing        func() Standing
	FollowersSilent func(time.Duration) bool // see replica.Manager.FollowersSilent
	Disconnect      func() int               // closes the clients' connections and counts them
}

// An IsolationWatcher sends the clients of an isolated broker to other brokers. The zero value is ready for use.
type IsolationWatcher struct {
	o     IsolationOptions
	found atomic.Bool
}

// Isolated reports whether the broker is isolated. It takes no lock, and may be called concurrently with Run.
func (w *IsolationWatcher) Isolated() bool { return w.found.Load() }

// Run watches the broker until ctx ends.
func (w *IsolationWatcher) Run(ctx context.Context, o IsolationOptions) {
	w.o = o
	for backoff.Sleep(ctx, max(w.untilControllerSilent(), isolationInterval)) == nil {
		// The second check spares the clients of a process that was only paused and is about to hear from the others.
		if w.isolated() && backoff.Sleep(ctx, isolationInterval) == nil && w.isolated() {
			w.disconnectWhileIsolated(ctx)
		}
	}
}

// untilControllerSilent returns the time after which the controller counts as silent unless it responds.
func (w *IsolationWatcher) untilControllerSilent() time.Duration {
	t := &w.o.Manager.o.Timings
	return time.Until(w.o.Manager.Heartbeats().Responded.Add(t.HeartbeatInterval + t.Isolation))
}

func (w *IsolationWatcher) isolated() bool {
	t := &w.o.Manager.o.Timings
	return w.o.Standing().CutOff && w.o.FollowersSilent(t.FetchWait+t.Isolation)
}

// disconnectWhileIsolated returns when the isolation has ended or ctx is done.
func (w *IsolationWatcher) disconnectWhileIsolated(ctx context.Context) {
	logger := w.o.Manager.o.Logger
	w.found.Store(true)
	defer w.found.Store(false)
	logger.Warn("this broker is isolated: it hears from neither the controller nor its followers; closing client connections so that clients look for other brokers",
		"connections", w.o.Disconnect())
	delays := backoff.Exponential(disconnectDelayMin, disconnectDelayMax)
	for next := time.Now().Add(delays.Next()); backoff.Sleep(ctx, isolationInterval) == nil; {
		if !w.isolated() {
			logger.Info("this broker is no longer isolated")
			return
		}
		if !time.Now().Before(next) {
			w.o.Disconnect()
			next = time.Now().Add(delays.Next())
		}
	}
}
