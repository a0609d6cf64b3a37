package liveness

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// A Quorum tells a Monitor about its controller. *quorum.Quorum implements it.
type Quorum interface {
	Image() *metadata.Image
	// Leads reports whether this is the active controller.
	Leads() bool
	Leader() quorum.LeaderAndEpoch
	// LeaderChanged returns a channel that is closed when Leads or Leader may have changed.
	LeaderChanged() <-chan struct{}
	// Predecessor returns the previous active controller, and when this node last heard from it.
	Predecessor() (id int32, lastHeard time.Time, ok bool)
}

// Options configure a Monitor.
type Options struct {
	NodeID int32
	Quorum Quorum

	// Dial opens a TCP connection, without TLS or authentication.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Listener is the name of the listener to probe. A broker without it is probed at all its listeners.
	Listener string

	// Silence allows the verdict Silent. Without it, a silent broker is fenced when its session expires.
	Silence bool

	// FalseAlarm, if not nil, makes the Monitor wrong about the brokers for which it returns true. It is for tests.
	FalseAlarm func(node int32) bool
}

// A Monitor watches the brokers for a controller. On a standby controller it only verifies their addresses, so that it
// can tell at once which brokers have stopped when it becomes active. Its methods may be called concurrently. A nil
// *Monitor finds no failures.
type Monitor struct {
	opts   Options
	prober prober
	wake   chan struct{} // capacity 1
	alarms chan struct{} // capacity 1
	probes sync.WaitGroup

	// mu guards the fields below, the detector, and the fields of each target from verified on. The detector can belong
	// to an earlier epoch until the next call of lock, which drops it with all its evidence.
	mu       sync.Mutex
	detector *detector // nil unless the controller is active
	epoch    int32     // the quorum's epoch, to which the detector belongs
	targets  map[int32]*target
}

// A target is the state of the probes of one registration of a broker.
type target struct {
	epoch  int64
	ctx    context.Context // ends with the registration
	cancel context.CancelFunc

	// verified has the addresses that have accepted a connection, unless their refusals have been misleading.
	verified   []string
	connection context.Context    // of the last heartbeat; nil if there was none in this epoch of the quorum
	unwatch    func() bool        // stops watching that connection
	endProbe   context.CancelFunc // ends the probe that replaces the connection; nil if there is none
	falseAlarm bool
}

// New returns a Monitor, which does nothing until Run is called.
func New(o Options) *Monitor {
	return &Monitor{
		opts:    o,
		prober:  prober{o.Dial, o.Listener},
		wake:    make(chan struct{}, 1),
		alarms:  make(chan struct{}, 1),
		targets: map[int32]*target{},
	}
}

// Run watches the brokers until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.probes.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		changed := m.opts.Quorum.LeaderChanged()
		if next, active := m.check(ctx); active {
			timer.Reset(next)
		} else {
			timer.Stop()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-m.wake:
		case <-timer.C:
		}
	}
}

// BrokersChanged tells the Monitor that a registration has changed in the Quorum's image.
func (m *Monitor) BrokersChanged() { signal(m.wake) }

// Alarms returns a channel that receives when there may be a new Verdict.
func (m *Monitor) Alarms() <-chan struct{} {
	if m == nil {
		return nil
	}
	return m.alarms
}

// check starts and ends probes, and raises an alarm if a broker has failed. It returns the time until the next check.
func (m *Monitor) check(ctx context.Context) (next time.Duration, active bool) {
	img := m.opts.Quorum.Image()
	d, now := m.lock()
	defer m.mu.Unlock()
	m.updateTargets(ctx, img)
	if d == nil {
		return 0, false
	}
	d.attend(now)
	// A broker epoch above img.Offset is a registration that img does not have yet, so its evidence stays.
	maps.DeleteFunc(d.brokers, func(id int32, e *evidence) bool {
		return img.Broker(id) == nil && e.epoch <= img.Offset
	})
	next = periodic.Delay(tick)
	alarmed := false
	for _, b := range img.Brokers() {
		t := m.targetOf(b)
		if t == nil || b.Fenced || !d.knows(b) {
			continue
		}
		if t.needsProbe() {
			m.startProbe(b, t)
		}
		t.falseAlarm = m.opts.FalseAlarm != nil && m.opts.FalseAlarm(b.ID)
		if !alarmed { // the controller then judges all brokers
			_, failed := d.judge(img, b, now)
			alarmed = failed || t.falseAlarm
		}
		if due, ok := d.due(b, now); ok && due.After(now) {
			next = min(next, due.Sub(now))
		}
	}
	if alarmed {
		signal(m.alarms)
	}
	return next, true
}

// lock locks mu and returns the detector of the current epoch, or nil if this controller is not active.
func (m *Monitor) lock() (*detector, time.Time) {
	m.mu.Lock()
	now := time.Now()
	epoch := m.opts.Quorum.Leader().Epoch
	leads := m.opts.Quorum.Leads()
	// The brokers may have sent their heartbeats to another controller meanwhile, so the old evidence is void.
	if m.detector != nil && (!leads || epoch != m.epoch) {
		m.detector = nil
		for _, t := range m.targets {
			t.stopWatching()
		}
	}
	if m.detector == nil && leads {
		m.detector = newDetector(m.opts.NodeID, m.opts.Silence, now)
		m.epoch = epoch
		if predecessor, deposed, ok := m.opts.Quorum.Predecessor(); ok {
			m.detector.predecessor = predecessor
			m.detector.deposed = deposed
		}
		signal(m.wake)
	}
	return m.detector, now
}

// updateTargets starts to verify the address of each newly unfenced broker, and forgets the replaced registrations.
func (m *Monitor) updateTargets(ctx context.Context, img *metadata.Image) {
	for id, t := range m.targets {
		if b := img.Broker(id); b == nil || b.Epoch != t.epoch {
			t.stopWatching()
			t.cancel()
			delete(m.targets, id)
		} else if b.Fenced {
			t.stopProbe()
		}
	}
	for _, b := range img.Brokers() {
		if b.Fenced || b.ID == m.opts.NodeID || m.targets[b.ID] != nil {
			continue
		}
		t := &target{epoch: b.Epoch}
		t.ctx, t.cancel = context.WithCancel(ctx)
		m.targets[b.ID] = t
		for _, address := range m.prober.addresses(b) {
			m.probes.Go(func() { m.verify(t, address) })
		}
	}
}

// verify adds an address to a target's probes once it has accepted a connection.
func (m *Monitor) verify(t *target, address string) {
	if !m.prober.verify(t.ctx, address) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t.verified = append(t.verified, address)
	t.stopProbe() // the next one includes the address
	signal(m.wake)
}

// targetOf returns the target of a registration, or nil if it is not watched.
func (m *Monitor) targetOf(b *metadata.Broker) *target {
	if t := m.targets[b.ID]; t != nil && t.epoch == b.Epoch {
		return t
	}
	return nil
}

// startProbe watches a broker that has no open connection for heartbeats, until it sends the next one.
func (m *Monitor) startProbe(b *metadata.Broker, t *target) {
	ctx, cancel := context.WithCancel(t.ctx)
	t.endProbe = cancel
	addresses := t.verified
	m.probes.Go(func() {
		since, ended := m.prober.awaitEndOfAll(ctx, addresses)
		d, _ := m.lock()
		defer m.mu.Unlock()
		// ctx is checked under the lock, because a heartbeat may have canceled the probe after its last attempt.
		refused := ended && ctx.Err() == nil
		if refused && d != nil && d.knows(b) {
			d.refused(b, since)
			signal(m.alarms)
		}
	})
}

// needsProbe reports whether a probe has to start, because nothing else would notice the end of the broker's process.
func (t *target) needsProbe() bool {
	// A refusal means nothing at an address that this node has never reached.
	if len(t.verified) == 0 || t.endProbe != nil {
		return false
	}
	return t.connection == nil || t.connection.Err() != nil
}

// watch ends the probe, and calls closed when the connection of a heartbeat ends. connection may be nil.
func (t *target) watch(connection context.Context, closed func()) {
	if connection != nil && connection == t.connection {
		t.stopProbe()
		return
	}
	t.stopWatching()
	if connection != nil {
		t.connection = connection
		t.unwatch = context.AfterFunc(connection, closed)
	}
}

// stopWatching ends the probe and forgets the connection.
func (t *target) stopWatching() {
	t.stopProbe()
	if t.connection != nil {
		t.unwatch()
		t.connection = nil
	}
}

func (t *target) stopProbe() {
	if t.endProbe != nil {
		t.endProbe()
		t.endProbe = nil
	}
}

// Heartbeat records a heartbeat of the registered broker b. connection ends when the connection that carried the
// heartbeat closes, and is nil for a broker in this process. The caller calls answered when it has the response.
func (m *Monitor) Heartbeat(
	img *metadata.Image, b *metadata.Broker, contacts, unreached []Contact, connection context.Context,
) (answered func()) {
	if m == nil {
		return func() {}
	}
	d, now := m.lock()
	defer m.mu.Unlock()
	if d == nil || !d.knows(b) {
		return func() {}
	}
	misled := d.of(b).fenced && !d.of(b).stopped.IsZero()
	d.arrived(img, b, contacts, now)
	d.checksFailed(img, b.ID, unreached, now)
	// This heartbeat may confirm a failure, which should not wait for the next tick.
	if len(unreached) > 0 || d.awaitsConfirmation(img) {
		signal(m.wake)
	}
	if t := m.targetOf(b); t != nil {
		if misled {
			// The broker was fenced as stopped but is running, so refusals at its addresses would fence it again.
			t.verified = nil
		}
		t.watch(connection, m.BrokersChanged)
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		d.answered(b.ID, b.Epoch, time.Now())
	}
}

// Suspects returns the brokers that the sender of a heartbeat should pass to its Checker.
func (m *Monitor) Suspects(img *metadata.Image, sender int32) []Contact {
	if m == nil {
		return nil
	}
	d, now := m.lock()
	defer m.mu.Unlock()
	if d == nil {
		return nil
	}
	return d.suspects(img, sender, now)
}

// Verdict reports whether an unfenced broker has failed. The broker on this node is left to its session.
func (m *Monitor) Verdict(img *metadata.Image, b *metadata.Broker) (v Verdict, failed bool) {
	if m == nil {
		return v, false
	}
	d, now := m.lock()
	defer m.mu.Unlock()
	switch t := m.targetOf(b); {
	case d == nil || t == nil || !d.knows(b):
		return v, false
	case t.falseAlarm:
		return Verdict{Reason: Silent}, true
	}
	return d.judge(img, b, now)
}

// Fenced records that the controller has fenced a broker because it has failed.
func (m *Monitor) Fenced(b *metadata.Broker) {
	if m == nil {
		return
	}
	d, _ := m.lock()
	defer m.mu.Unlock()
	if d != nil && d.knows(b) {
		d.of(b).fenced = true
	}
	if t := m.targetOf(b); t != nil {
		t.falseAlarm = false
	}
}

// Holds reports whether a fenced broker should stay fenced because it flaps.
func (m *Monitor) Holds(b *metadata.Broker) bool {
	if m == nil {
		return false
	}
	d, now := m.lock()
	defer m.mu.Unlock()
	return d != nil && d.knows(b) && now.Before(d.of(b).heldUntil)
}

// signal sends to a channel of capacity 1 without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
