package broker

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A lifecycle sends this broker's heartbeats to the active controller. They request unfencing and controlled shutdown,
// and keep the broker's session alive. (Kafka class BrokerLifecycleManager.)
type lifecycle struct {
	heartbeat func(context.Context, controller.Heartbeat) (controller.HeartbeatResponse, error)
	image     func() *metadata.Image
	broker    int32
	epoch     atomic.Int64
	register  func(context.Context) (epoch int64, err error) // registers the broker again
	interval  time.Duration                                  // between two heartbeats
	timeout   time.Duration                                  // of one heartbeat
	session   time.Duration                                  // broker.session.timeout.ms
	lease     time.Duration                                  // the shortest silence after which the controller may fence this broker
	disks     func() *diskCondition
	contacts  *liveness.Contacts
	logger    *slog.Logger

	leaderChanged func() <-chan struct{} // see quorum.Quorum.LeaderChanged

	// These two fields are guarded by turn.
	reclaimed      time.Time // when this broker last registered again
	duplicateEpoch int64     // the broker epoch of the last duplicate that was logged

	turn   chan struct{} // a token that serializes heartbeats
	wake   chan struct{} // capacity 1; sends a heartbeat before the interval ends
	cancel context.CancelFunc
	ended  sync.WaitGroup

	// mu guards the contents of the next heartbeat and the last response.
	mu struct {
		sync.Mutex
		ready     bool // the broker is ready to be unfenced
		stopping  bool
		offline   []uuid.UUID // all failed directories since startup
		cordoned  []uuid.UUID // nil until the first report
		response  controller.HeartbeatResponse
		responded time.Time       // when a controller last responded, even with a rejection
		result    heartbeatResult // of the last heartbeat
		logged    heartbeatResult
	}
	changed chan struct{} // capacity 1; signals a new response
}

// start sends heartbeats until close. They keep the broker fenced until unfence is called.
func (l *lifecycle) start() {
	l.turn, l.wake, l.changed = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	l.turn <- struct{}{}
	l.mu.responded = time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.ended.Go(func() { l.run(ctx) })
}

func (l *lifecycle) close(context.Context) error {
	l.cancel()
	l.ended.Wait()
	return nil
}

func (l *lifecycle) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var elected <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-l.wake:
		case <-elected: // a new active controller needs to know soon which brokers are alive
		}
		elected = l.leaderChanged()
		err := l.beat(ctx)
		if ctx.Err() == nil {
			l.recordResult(err)
		}
		if timer.Reset(l.interval); err != nil {
			timer.Reset(min(l.interval, heartbeatBackoff))
		} else if l.disks().unwritable {
			timer.Reset(min(l.interval, unwritableInterval))
		}
	}
}

// heartbeatBackoff is the delay after a failed heartbeat. It is short, because a new controller gives a broker only one
// session to reach it.
const heartbeatBackoff = 200 * time.Millisecond

// unwritableInterval is the interval while this broker cannot write, because each heartbeat withdraws its new replicas.
const unwritableInterval = 500 * time.Millisecond

// reclaim registers this broker again if another registration has replaced its own. That can happen when the
// registration of the previous, killed process arrives late. A broker that was unregistered stays unregistered.
//
// The other registration may belong to a live process that runs on a copy of this disk. It is not replaced once it is
// unfenced, and it gets one session timeout to become unfenced. Otherwise the two would replace each other forever.
func (l *lifecycle) reclaim(ctx context.Context) {
	b := l.image().Broker(l.broker)
	switch {
	case b == nil || b.Epoch <= l.epoch.Load():
		return
	case !b.Fenced && b.Epoch != l.duplicateEpoch:
		l.duplicateEpoch = b.Epoch
		l.logger.Error("duplicate node.id: another running broker is registered with it, possibly on a copy of this disk; stop one of the two", "other broker epoch", b.Epoch)
	}
	if !b.Fenced || time.Since(l.reclaimed) < l.session {
		return
	}
	if epoch, err := l.register(ctx); err == nil {
		l.reclaimed = time.Now()
		l.logger.Warn("registered again, because another process had registered with this node.id", "broker epoch", epoch)
		l.epoch.Store(epoch)
	}
}

// A heartbeatResult is the outcome of a heartbeat.
type heartbeatResult int8

const (
	heartbeatAccepted heartbeatResult = iota
	heartbeatRejected                 // the controller has no registration with this broker epoch
	heartbeatFailed
)

func resultOf(err error) heartbeatResult {
	switch kind := controller.KindOf(err); {
	case err == nil:
		return heartbeatAccepted
	case kind == controller.StaleBrokerEpoch, kind == controller.BrokerIDNotRegistered:
		return heartbeatRejected
	}
	return heartbeatFailed
}

// recordResult records the result of a heartbeat, and logs it if it differs from the last one that was logged. A
// failure is logged only once it has lasted for a session, because every controller election causes some.
func (l *lifecycle) recordResult(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	result := resultOf(err)
	if result != heartbeatFailed {
		l.mu.responded = time.Now()
	}
	if l.mu.result = result; result == l.mu.logged || result == heartbeatFailed && time.Since(l.mu.responded) <= l.session {
		return
	}
	switch l.mu.logged = result; result {
	case heartbeatAccepted:
		l.logger.Info("the controller accepts heartbeats again")
	case heartbeatRejected:
		l.logger.Error("the controller rejects heartbeats: " + notRegistered)
	case heartbeatFailed:
		l.logger.Warn("no response to heartbeats from the controller; retrying", "err", err)
	}
}

const notRegistered = "this broker was unregistered, or another process has registered with its node.id; stop this broker, or restart it to register again"

// problem returns why this broker is fenced, unregistered or without a controller, or "" if it is healthy. A controller
// election counts only if it takes longer than a session.
func (l *lifecycle) problem() string {
	self := l.image().Broker(l.broker)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case self == nil || l.mu.result == heartbeatRejected:
		return notRegistered
	case l.lostControllerLocked():
		return noController(time.Since(l.mu.responded))
	case self.Fenced:
		return "this broker is fenced, so clients are not sent to it; the controller unfences it when its heartbeats arrive again"
	}
	return ""
}

// lostController reports whether no controller has responded to a heartbeat for a whole session.
func (l *lifecycle) lostController() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lostControllerLocked()
}

func (l *lifecycle) lostControllerLocked() bool {
	return l.mu.result == heartbeatFailed && time.Since(l.mu.responded) > l.session
}

// leaseEnded reports whether the controller has not responded for so long that it may have fenced this broker.
func (l *lifecycle) leaseEnded() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.mu.responded) >= l.lease
}

// hasController reports whether a controller has just responded. It is meaningful only while await sends heartbeats.
func (l *lifecycle) hasController() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.mu.responded) < time.Second
}

// beat sends a heartbeat.
func (l *lifecycle) beat(ctx context.Context) error {
	select {
	case <-l.turn:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { l.turn <- struct{}{} }()
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	a, err := l.heartbeat(ctx, l.next())
	if controller.KindOf(err) == controller.StaleBrokerEpoch {
		l.reclaim(ctx)
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.mu.response = a
	l.mu.Unlock()
	signal(l.changed)
	return nil
}

// next builds the next heartbeat.
func (l *lifecycle) next() controller.Heartbeat {
	img, disks := l.image(), l.disks()
	l.mu.Lock()
	defer l.mu.Unlock()
	h := controller.Heartbeat{
		Broker: l.broker, BrokerEpoch: l.epoch.Load(), MetadataOffset: img.Offset, WantShutdown: l.mu.stopping,
		WantFence:   !l.mu.ready || disks.metadataStalled, // Kafka's controllers do not support Unwritable
		OfflineDirs: slices.Clone(l.mu.offline), Unwritable: disks.unwritable, Contacts: l.contacts.Recent(),
	}
	if metadata.SupportsCordonedDirs(img.Feature(metadata.MetadataVersion)) {
		h.CordonedDirs = slices.Clone(l.mu.cordoned)
	}
	return h
}

// reportFencing sends a heartbeat at once if a change, which the broker has applied, fences another broker. The controller
// learns from it that the failover is complete.
func (l *lifecycle) reportFencing(d *metadata.Delta) {
	if slices.ContainsFunc(d.Brokers, func(id int32) bool { return d.Before.Broker(id).Active() && !d.After.Broker(id).Active() }) {
		signal(l.wake)
	}
}

// signal sends to a channel of capacity 1 without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// unfence marks the broker as ready and waits until the controller has unfenced it.
func (l *lifecycle) unfence(ctx context.Context) error {
	l.mu.Lock()
	l.mu.ready = true
	l.mu.Unlock()
	return l.await(ctx, math.MaxInt64, func(a controller.HeartbeatResponse) bool { return !a.Fenced })
}

// shutDown requests a controlled shutdown and waits until the controller has moved this broker's leaderships. It gives
// up if no controller responds, as when the whole cluster shuts down.
func (l *lifecycle) shutDown(ctx context.Context) error {
	l.mu.Lock()
	l.mu.stopping = true
	l.mu.Unlock()
	return l.await(ctx, noResponseMax, func(a controller.HeartbeatResponse) bool { return a.Shutdown })
}

const (
	// awaitInterval is the heartbeat interval while the broker waits to be unfenced or to shut down.
	awaitInterval = 20 * time.Millisecond
	// noResponseMax is how long a controlled shutdown waits for each response of the controller.
	noResponseMax = 3 * time.Second
)

var errNoResponse = errors.New("no response from the controller")

// await sends heartbeats until a response satisfies done. It fails if no response arrives for the duration silence.
func (l *lifecycle) await(ctx context.Context, silence time.Duration, done func(controller.HeartbeatResponse) bool) error {
	for {
		signal(l.wake)
		select {
		case <-l.changed:
		case <-time.After(silence):
			return errNoResponse
		case <-ctx.Done():
			return ctx.Err()
		}
		l.mu.Lock()
		a := l.mu.response
		l.mu.Unlock()
		if done(a) {
			return nil
		}
		if err := backoff.Sleep(ctx, awaitInterval); err != nil {
			return err
		}
	}
}

// directoriesOffline reports failed log directories to the controller.
func (l *lifecycle) directoriesOffline(ctx context.Context, dirs []uuid.UUID) error {
	l.mu.Lock()
	for _, dir := range dirs {
		if !slices.Contains(l.mu.offline, dir) {
			l.mu.offline = append(l.mu.offline, dir)
		}
	}
	l.mu.Unlock()
	return l.beat(ctx)
}

// cordonDirectories tells the controller which log directories take no new replicas.
func (l *lifecycle) cordonDirectories(ctx context.Context, dirs []uuid.UUID) error {
	l.mu.Lock()
	l.mu.cordoned = append([]uuid.UUID{}, dirs...)
	l.mu.Unlock()
	return l.beat(ctx)
}
