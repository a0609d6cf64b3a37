package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Options configure a Manager.
type Options struct {
	NodeID      int32
	Epoch       int64 // of the broker's registration
	Incarnation uuid.UUID
	Unfenced    bool // the registration has unfenced the broker
	Timings     Timings
	Logger      *slog.Logger

	Heartbeat     func(context.Context, controller.Heartbeat) (controller.HeartbeatResponse, error)
	Register      func(context.Context) (epoch int64, err error) // registers the broker again
	Image         func() *metadata.Image
	LeaderChanged func() <-chan struct{} // see quorum.Quorum.LeaderChanged
	Disks         func() Disks
	Rollback      func() *suspension.Report // must not block
	Resign        func()                    // ends all leaderships; called when the controller starts to reject heartbeats
	Contacts      *liveness.Contacts
	Ping          func(ctx context.Context, broker int32) error // see liveness.NewChecker

	// These fields are for the lease.
	QuorumHeard     func() time.Time           // see quorum.Quorum.QuorumHeard
	CatchUp         func(context.Context) bool // waits until the broker has applied all committed metadata, or fails
	FollowerSilence func() time.Duration       // the time since a follower's fetch last arrived
	LeaseExtended   func()                     // called whenever Leased may have become true
	Paused          func() bool                // see hostenv.Env.Paused; may be nil
}

// Disks is the condition of a broker's disks.
type Disks struct {
	Unwritable      bool // see controller.Heartbeat.Unwritable
	MetadataStalled bool // the metadata disk has hung for Timings.MetadataStall

	StalledDirs []uuid.UUID             // see controller.Heartbeat.StalledDirs
	FrozenRoles *controller.FrozenRoles // see controller.Heartbeat.FrozenRoles
}

// A Manager sends this broker's heartbeats to the active controller. They request unfencing and controlled shutdown,
// and keep the broker's session alive. Its methods may be called concurrently. (Kafka class BrokerLifecycleManager.)
type Manager struct {
	o       Options
	epoch   atomic.Int64
	checker *liveness.Checker

	lease        *lease
	lateRenewals chan time.Time // capacity 1; the newest heartbeat for regainLease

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
		responded time.Time // when a controller last responded, even with a rejection
		renewed   time.Time // see Heartbeats.Renewed
		result    Result    // of the last heartbeat
		logged    Result
	}
	changed chan struct{} // capacity 1; signals a new response
}

// Start sends heartbeats until Close. They keep the broker fenced until Unfence is called.
func Start(o Options) *Manager {
	m := &Manager{o: o, turn: make(chan struct{}, 1), wake: make(chan struct{}, 1), changed: make(chan struct{}, 1)}
	m.turn <- struct{}{}
	m.epoch.Store(o.Epoch)
	m.checker = liveness.NewChecker(o.Ping, o.Contacts, m.wake)
	o.Contacts.Notify(m.wake) // the controller waits for this broker to confirm a failure
	m.mu.ready, m.mu.responded, m.mu.renewed = o.Unfenced, time.Now(), time.Now()
	m.lease, m.lateRenewals = newLease(o.Timings, time.Now()), make(chan time.Time, 1)
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.ended.Go(func() { m.run(ctx) })
	m.ended.Go(func() { m.tickLease(ctx) })
	m.ended.Go(func() { m.regainLease(ctx) })
	return m
}

// Close ends the heartbeats.
func (m *Manager) Close(context.Context) error {
	m.cancel()
	m.ended.Wait()
	return nil
}

func (m *Manager) run(ctx context.Context) {
	defer m.checker.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var elected <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-m.wake:
		case <-elected: // a new active controller needs to know soon which brokers are alive
		}
		elected = m.o.LeaderChanged()
		err := m.beat(ctx)
		if ctx.Err() == nil {
			m.recordResult(err)
			m.checker.Start(ctx, m.takeSuspects())
		}
		timer.Reset(m.o.Timings.HeartbeatInterval)
		if err != nil {
			timer.Reset(min(m.o.Timings.HeartbeatInterval, heartbeatBackoff))
		} else if m.o.Disks().Unwritable {
			timer.Reset(min(m.o.Timings.HeartbeatInterval, unwritableInterval))
		}
	}
}

// takeSuspects returns the suspects of the last response, once.
func (m *Manager) takeSuspects() []liveness.Contact {
	m.mu.Lock()
	defer m.mu.Unlock()
	suspects := m.mu.response.Suspects
	m.mu.response.Suspects = nil
	return suspects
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
func (m *Manager) reclaim(ctx context.Context) {
	b := m.o.Image().Broker(m.o.NodeID)
	switch {
	case b == nil || b.Epoch <= m.epoch.Load():
		return
	case !b.Fenced && b.Epoch != m.duplicateEpoch:
		m.duplicateEpoch = b.Epoch
		m.o.Logger.Error("duplicate node.id: another running broker is registered with it, possibly on a copy of this disk; stop one of the two", "other broker epoch", b.Epoch)
	}
	if !b.Fenced || time.Since(m.reclaimed) < m.o.Timings.Session {
		return
	}
	if epoch, err := m.o.Register(ctx); err == nil {
		m.reclaimed = time.Now()
		m.o.Logger.Warn("registered again, because another process had registered with this node.id", "broker epoch", epoch)
		m.epoch.Store(epoch)
	}
}

// A Result is the outcome of a heartbeat.
type Result int8

const (
	Accepted Result = iota
	Rejected        // the controller has no registration with this broker epoch
	Failed
)

func resultOf(err error) Result {
	switch kind := controller.KindOf(err); {
	case err == nil:
		return Accepted
	case kind == controller.StaleBrokerEpoch, kind == controller.BrokerIDNotRegistered:
		return Rejected
	}
	return Failed
}

// recordResult records the result of a heartbeat, and logs it if it differs from the last one that was logged. A
// failure is logged only once it has lasted for a session, because every controller election causes some.
func (m *Manager) recordResult(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	result := resultOf(err)
	if result != Failed {
		m.mu.responded = time.Now()
	}
	m.mu.result = result
	if result == m.mu.logged || result == Failed && time.Since(m.mu.responded) <= m.o.Timings.Session {
		return
	}
	m.mu.logged = result
	switch result {
	case Accepted:
		m.o.Logger.Info("the controller accepts heartbeats again")
	case Rejected:
		m.o.Logger.Error("the controller rejects heartbeats: " + notRegistered.String())
	case Failed:
		m.o.Logger.Warn("no response to heartbeats from the controller; retrying", "err", err)
	}
}

// Epoch returns the broker epoch of this process.
func (m *Manager) Epoch() int64 { return m.epoch.Load() }

// Replaced reports whether another process has registered with this node.id after this one.
func (m *Manager) Replaced(img *metadata.Image) bool {
	b := img.Broker(m.o.NodeID)
	return b != nil && b.Epoch > m.Epoch() && b.IncarnationID != m.o.Incarnation
}

// Heartbeats returns the results of the heartbeats so far.
func (m *Manager) Heartbeats() Heartbeats {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Heartbeats{Epoch: m.epoch.Load(), Result: m.mu.result, Responded: m.mu.responded, Renewed: m.mu.renewed}
}

// Wake sends a heartbeat before the interval ends.
func (m *Manager) Wake() { signal(m.wake) }

// HasController reports whether a controller has just responded. It is meaningful only while await sends heartbeats.
func (m *Manager) HasController() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.mu.responded) < time.Second
}

// beat sends a heartbeat.
func (m *Manager) beat(ctx context.Context) error {
	select {
	case <-m.turn:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { m.turn <- struct{}{} }()
	ctx, cancel := context.WithTimeout(ctx, m.o.Timings.HeartbeatTimeout)
	defer cancel()
	sent := time.Now()
	a, err := m.o.Heartbeat(ctx, m.next())
	if controller.KindOf(err) == controller.StaleBrokerEpoch {
		if m.Heartbeats().Result != Rejected {
			m.o.Resign()
		}
		m.reclaim(ctx)
	}
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.mu.response = a
	if !a.Fenced {
		m.mu.renewed = sent
	}
	m.mu.Unlock()
	if !a.Fenced {
		m.renewLease(sent)
	}
	signal(m.changed)
	return nil
}

// next builds the next heartbeat.
func (m *Manager) next() controller.Heartbeat {
	img, disks := m.o.Image(), m.o.Disks()
	m.mu.Lock()
	defer m.mu.Unlock()
	h := controller.Heartbeat{
		Broker: m.o.NodeID, BrokerEpoch: m.epoch.Load(), MetadataOffset: img.Offset, WantShutdown: m.mu.stopping,
		WantFence:   !m.mu.ready || disks.MetadataStalled, // Kafka's controllers do not support Unwritable
		OfflineDirs: slices.Clone(m.mu.offline), Unwritable: disks.Unwritable, Contacts: m.o.Contacts.Recent(), Unreached: m.checker.Unreached(),
		StalledDirs: disks.StalledDirs,
		FrozenRoles: disks.FrozenRoles,
		Rollback:    m.o.Rollback(), // under mu, because it must not be older than ready
	}
	if metadata.SupportsCordonedDirs(img.Feature(metadata.MetadataVersion)) {
		h.CordonedDirs = slices.Clone(m.mu.cordoned)
	}
	return h
}

// ReportFencing sends a heartbeat at once if a change, which the broker has applied, fences another broker. The controller
// learns from it that the failover is complete.
func (m *Manager) ReportFencing(d *metadata.Delta) {
	if slices.ContainsFunc(d.Brokers, func(id int32) bool { return d.Before.Broker(id).Active() && !d.After.Broker(id).Active() }) {
		signal(m.wake)
	}
}

// signal sends to a channel of capacity 1 without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Unfence marks the broker as ready and waits until the controller has unfenced it.
func (m *Manager) Unfence(ctx context.Context) error {
	m.mu.Lock()
	m.mu.ready = true
	m.mu.Unlock()
	return m.await(ctx, math.MaxInt64, func(a controller.HeartbeatResponse) bool { return !a.Fenced })
}

// ShutDown requests a controlled shutdown and waits until the controller has moved this broker's leaderships. It gives
// up if no controller responds, as when the whole cluster shuts down.
func (m *Manager) ShutDown(ctx context.Context) error {
	m.mu.Lock()
	m.mu.stopping = true
	m.mu.Unlock()
	return m.await(ctx, noResponseMax, func(a controller.HeartbeatResponse) bool { return a.Shutdown })
}

const (
	// awaitInterval is the heartbeat interval while the broker waits to be unfenced or to shut down.
	awaitInterval = 20 * time.Millisecond
	// noResponseMax is how long a controlled shutdown waits for each response of the controller.
	noResponseMax = 3 * time.Second
)

var errNoResponse = errors.New("no response from the controller")

// await sends heartbeats until a response satisfies done. It fails if no response arrives for the duration silence.
func (m *Manager) await(ctx context.Context, silence time.Duration, done func(controller.HeartbeatResponse) bool) error {
	for {
		signal(m.wake)
		select {
		case <-m.changed:
		case <-time.After(silence):
			return errNoResponse
		case <-ctx.Done():
			return ctx.Err()
		}
		m.mu.Lock()
		a := m.mu.response
		m.mu.Unlock()
		if done(a) {
			return nil
		}
		if err := backoff.Sleep(ctx, awaitInterval); err != nil {
			return err
		}
	}
}

// DirectoriesOffline reports failed log directories to the controller.
func (m *Manager) DirectoriesOffline(ctx context.Context, dirs []uuid.UUID) error {
	m.mu.Lock()
	for _, dir := range dirs {
		if !slices.Contains(m.mu.offline, dir) {
			m.mu.offline = append(m.mu.offline, dir)
		}
	}
	m.mu.Unlock()
	return m.beat(ctx)
}

// CordonDirectories tells the controller which log directories take no new replicas.
func (m *Manager) CordonDirectories(ctx context.Context, dirs []uuid.UUID) error {
	m.mu.Lock()
	m.mu.cordoned = append([]uuid.UUID{}, dirs...)
	m.mu.Unlock()
	return m.beat(ctx)
}
