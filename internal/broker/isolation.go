package broker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/wire"
)

// A broker is isolated if it leads partitions with in-sync followers, but hears from neither the controller nor any follower.
// Either it is cut off and other brokers have taken over, or it is the only node left. It cannot tell which, so it keeps serving
// what it can, and only closes its clients' connections. A client then requests its metadata from another broker if it can reach
// one, and otherwise returns to this one.

const (
	// isolationSilence is how long a heartbeat's response and the followers' fetches must be overdue. The other nodes have
	// usually fenced this broker by then.
	isolationSilence = 2500 * time.Millisecond
	// isolationInterval is the time between two checks while the controller is silent.
	isolationInterval = 250 * time.Millisecond

	// Disconnects are repeated for the clients that have returned with old metadata. The delay doubles between these
	// limits, of which the second is the default of metadata.max.age.ms.
	disconnectDelayMin = time.Second
	disconnectDelayMax = 5 * time.Minute
)

// watchIsolation starts to check whether this broker is isolated, unless fast failover is disabled.
func (b *Broker) watchIsolation(c *config.Broker, server *wire.Server) {
	if b.lifecycle == nil || !b.replicas.FastFailover() {
		return
	}
	w := &isolationWatcher{b: b, server: server, silence: isolationSilence, fetchWait: c.Milliseconds("replica.fetch.wait.max.ms")}
	if c.IsSet("broker.session.timeout.ms") { // the controller then waits that long
		w.silence = max(w.silence, c.Milliseconds("broker.session.timeout.ms"))
	}
	b.background("isolation watcher", w.run)
}

// An isolationWatcher sends the clients of an isolated broker to other brokers.
type isolationWatcher struct {
	b         *Broker
	server    *wire.Server
	silence   time.Duration // isolationSilence, or a longer session timeout
	fetchWait time.Duration
}

func (w *isolationWatcher) run(ctx context.Context) {
	for backoff.Sleep(ctx, max(w.untilControllerSilent(), isolationInterval)) == nil {
		// The second check spares the clients of a process that was only paused and is about to hear from the others.
		if w.isolated() && backoff.Sleep(ctx, isolationInterval) == nil && w.isolated() {
			w.disconnectWhileIsolated(ctx)
		}
	}
}

// untilControllerSilent returns the time after which the controller counts as silent unless it responds.
func (w *isolationWatcher) untilControllerSilent() time.Duration {
	l := w.b.lifecycle
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Until(l.mu.responded.Add(l.interval + w.silence))
}

// isolated also asks the quorum, because a controller that is busy with a large change delays its responses to heartbeats.
func (w *isolationWatcher) isolated() bool {
	return w.untilControllerSilent() <= 0 && !w.b.quorum.InContact(w.silence) && w.b.replicas.FollowersSilent(w.fetchWait+w.silence)
}

// disconnectWhileIsolated returns when the isolation has ended or ctx is done.
func (w *isolationWatcher) disconnectWhileIsolated(ctx context.Context) {
	w.b.replicas.SetIsolated(true)
	defer w.b.replicas.SetIsolated(false)
	w.b.logger.Warn("this broker is isolated: it hears from neither the controller nor its followers; closing client connections so that clients look for other brokers",
		"connections", w.server.DisconnectAll())
	delays := backoff.Exponential(disconnectDelayMin, disconnectDelayMax)
	for next := time.Now().Add(delays.Next()); backoff.Sleep(ctx, isolationInterval) == nil; {
		if !w.isolated() {
			w.b.logger.Info("this broker is no longer isolated")
			return
		}
		if !time.Now().Before(next) {
			w.server.DisconnectAll()
			next = time.Now().Add(delays.Next())
		}
	}
}
