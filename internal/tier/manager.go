package tier

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// A Replica is this broker's replica of a partition. *replica.Partition implements it.
type Replica interface {
	ID() topic.Partition
	TopicID() uuid.UUID
	Log() (*commitlog.Log, error)
	// LeaderEpoch returns the leader epoch, and whether this broker leads in it.
	LeaderEpoch() (epoch int32, leads bool)
	// AdvanceLogStart raises the leader's log start offset, and returns the lowest one of the replicas that may be elected.
	AdvanceLogStart(epoch int32, offset int64) (replicated int64, err error)
	// AwaitsTier reports whether the leader may lack uploaded records, and so rejects requests until Resume. With
	// searchBucket, the catalog may lack them too.
	AwaitsTier() (waits, searchBucket bool)
	// LostLog reports whether the leader awaits the tier because its log was recreated or is incomplete.
	LostLog() bool
	// Resume lets the leader serve requests. If c is not nil, its log first restarts after the tier.
	Resume(epoch int32, c *commitlog.Continuation) error
}

// A Cluster is what a Manager knows of its broker and of the cluster.
type Cluster interface {
	// Replica returns this broker's replica of a partition, or nil.
	Replica(topic.Partition) Replica
	// Replicas calls f for each replica on this broker.
	Replicas(f func(Replica))
	// Image returns the metadata that the replicas follow.
	Image() *metadata.Image
	// Current reports whether this broker is unfenced and in contact with the controller.
	Current() bool
	// Holds returns the gate that permits deletions.
	Holds() hold.Gate
	// RemovedTopics returns those of the topics whose deletion the metadata log records.
	RemovedTopics(ids map[uuid.UUID]bool) (map[uuid.UUID]bool, error)
}

// Options configure a Manager.
type Options struct {
	NodeID  int32
	Cluster Cluster
	Catalog *catalog.Catalog
	Gate    Gate
	Storage *remote.Storage // on the Gate's store
	Store   *Store          // the store without the Gate

	URL      string // names the store in messages
	ProbeKey string // of an object that only this broker writes, to check the store

	UploadMemory *memlimit.Budget // shared by all uploads; nil means no limit

	Settings Settings
	Now      func() time.Time
	Random   io.Reader // for segment IDs
	Logger   *slog.Logger
}

// A Manager copies and deletes the remote segments of a broker's partitions. It has two goroutines, and a limited number
// of workers while there is work. Its methods may be called concurrently.
type Manager struct {
	o        Options
	created  time.Time
	settings atomic.Pointer[Settings]
	monitor  monitor

	// Each kind of job has its own lane, so that a store that hangs does not keep the log start offsets from moving.
	loads, surveys, copies, deletions, confirmations *lane

	lastPing atomic.Pointer[ping] // see storeResponds

	quota     throttle.Throttler // remote.log.manager.copy.max.bytes.per.second
	quotaTurn chan struct{}      // held by the upload that is the next to pass the quota
	pace      throttle.Throttler // the plugin's upload.rate.limit.bytes.per.second

	total                Counters
	throttled, abandoned atomic.Int64

	uploadReports, dropReports, abortReports limiter

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	kick    chan struct{} // starts a round early

	configuring sync.Mutex // guards started, and serializes changes of the settings
	started     bool

	// updating is held by update, so that an older state of a replica never replaces a newer one. It is locked first.
	updating sync.Mutex

	// mu guards the maps. It is locked before a lane's mutex.
	mu         sync.Mutex
	partitions map[topic.Partition]*partition
	orphans    map[remote.Partition]*partition // of topics that are not in the metadata
	removed    map[uuid.UUID]time.Time         // topics whose deletion this broker has seen, and when
	counters   map[string]*Counters            // by topic

	accepted sync.Map // the arguments of Accept
}

// New returns a Manager that does nothing until Start.
func New(o Options) *Manager {
	m := &Manager{
		o: o, created: o.Now(), quotaTurn: make(chan struct{}, 1), kick: make(chan struct{}, 1),
		partitions: map[topic.Partition]*partition{}, orphans: map[remote.Partition]*partition{},
		removed: map[uuid.UUID]time.Time{}, counters: map[string]*Counters{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.monitor = monitor{store: o.Store, url: o.URL, key: o.ProbeKey, logger: o.Logger, now: o.Now, suspicion: make(chan struct{}, 1)}
	m.monitor.recovered = func() {
		m.loads.hurry(nil)
		m.copies.hurry(nil)
		m.deletions.hurry(nil)
		m.confirmations.hurry(nil)
		m.o.Gate.Hurry()
	}
	retry := o.Settings.backoff()
	m.loads, m.surveys = newLane(retry, m.load), newLane(retry, m.survey)
	m.copies, m.deletions = newLane(retry, m.copyNext), newLane(retry, m.deleteDue)
	m.confirmations = newLane(retry, m.confirmNext)
	m.settings.Store(&o.Settings)
	return m
}

// Start begins the work on the replicas.
func (m *Manager) Start() {
	m.configuring.Lock()
	defer m.configuring.Unlock()
	m.started = true
	m.applySettingsLocked()
	m.o.Catalog.Watch(m.catalogChanged)
	m.running.Go(m.run)
	m.running.Go(func() { m.monitor.run(m.ctx) })
}

// Close cancels the uploads and deletions, and waits for them.
func (m *Manager) Close() {
	m.cancel()
	m.running.Wait()
	for _, l := range []*lane{m.loads, m.surveys, m.copies, m.deletions, m.confirmations} {
		l.close()
	}
}

// concurrentLoads limits the partitions that wait for their metadata at the same time.
const concurrentLoads = 32

// Reconfigure applies the dynamic settings.
func (m *Manager) Reconfigure(s Settings) {
	m.configuring.Lock()
	defer m.configuring.Unlock()
	m.settings.Store(&s)
	if m.started {
		m.applySettingsLocked()
	}
}

func (m *Manager) applySettingsLocked() {
	s := m.Settings()
	m.quota.SetRate(float64(s.CopyBytesPerSecond))
	m.pace.SetRate(float64(s.UploadBytesPerSecond))
	m.loads.setLimit(concurrentLoads)
	m.loads.hurry(nil) // for AcceptedLosses
	m.confirmations.setLimit(concurrentConfirmations)
	m.surveys.setLimit(s.Trackers)
	m.copies.setLimit(s.Copiers)
	m.deletions.setLimit(s.Deleters)
	m.startRound()
}

// Settings returns the settings in effect.
func (m *Manager) Settings() Settings { return *m.settings.Load() }

func (m *Manager) startRound() {
	select {
	case m.kick <- struct{}{}:
	default:
	}
}

// run starts a round at each interval. Events start most work earlier; the rounds are for what time alone makes due.
func (m *Manager) run() {
	rounds := time.NewTicker(m.Settings().Interval)
	defer rounds.Stop()
	var lagCheck <-chan time.Time
	var failures int64
	for {
		if limit := m.Settings().UploadLagMax; limit > 0 && lagCheck == nil {
			lagCheck = time.After(lagCheckInterval(limit))
		}
		select {
		case <-m.ctx.Done():
			return
		case <-lagCheck:
			lagCheck = nil
			for _, p := range m.tracked() {
				if p.tenure.Load() != nil {
					m.copies.wake(p)
				}
			}
			continue
		case <-m.kick:
			lagCheck = nil
		case <-rounds.C:
		}
		if n := m.o.Store.Gets.Failed.Load() + m.o.Store.Puts.Failed.Load(); n > failures { // such as reads of consumers
			failures = n
			m.monitor.suspect()
		}
		m.round()
	}
}

// round brings the tracked partitions up to date and surveys them.
func (m *Manager) round() {
	m.o.Cluster.Replicas(func(r Replica) {
		if log, err := r.Log(); err == nil && log.Tiered() && m.find(r.ID()) == nil {
			m.Changed(r.ID())
		}
	})
	views, err := m.o.Catalog.Partitions()
	for _, v := range views { // finds the topics for which tiering was switched off
		if id := localID(v.Partition()); m.find(id) == nil && m.o.Cluster.Replica(id) != nil {
			m.update(id, true)
		}
	}
	m.findOrphans(views, err == nil)
	for _, p := range m.tracked() {
		m.Changed(p.replica.ID())
	}
	m.forgetCounters()
}

func localID(p remote.Partition) topic.Partition {
	return topic.Partition{Topic: p.Topic, Partition: p.Index}
}

func (m *Manager) find(id topic.Partition) *partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.partitions[id]
}

func (m *Manager) tracked() []*partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.partitions))
}

// Changed tells the Manager that the leadership, the assignment or the configuration of a partition has changed. It does
// not wait for the work that follows.
func (m *Manager) Changed(id topic.Partition) { m.update(id, false) }

// update starts or ends the tracking of a partition and the tenure of its leader. With hasSegments it also tracks a
// partition that is not tiered.
func (m *Manager) update(id topic.Partition, hasSegments bool) {
	m.updating.Lock()
	defer m.updating.Unlock()
	r, tiered, epoch, leads := m.o.Cluster.Replica(id), false, int32(0), false
	off := false
	if r != nil {
		log, err := r.Log()
		off = err == nil && !log.Tiered() && log.Config().DeleteOnDisable
		tiered = err == nil && log.Tiered()
		epoch, leads = r.LeaderEpoch()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.partitions[id]
	if p != nil && p.replica != r {
		m.untrackLocked(p)
		p = nil
	}
	if p == nil {
		if r == nil || !tiered && !hasSegments {
			return
		}
		p = &partition{id: remote.Partition{Topic: id.Topic, TopicID: r.TopicID(), Index: id.Partition}, replica: r, counters: m.countersLocked(id.Topic)}
		m.partitions[id] = p
	}
	if tiered || off {
		p.switchedOff.Store(off)
	}
	switch t := p.tenure.Load(); {
	case !leads:
		p.resign()
	case t == nil || t.epoch != epoch:
		p.lead(m.ctx, epoch)
		for _, l := range []*lane{m.loads, m.surveys, m.copies, m.deletions} {
			l.hurry(p)
		}
		m.loads.wake(p)
	}
	m.surveys.wake(p)
}

func (m *Manager) untrackLocked(p *partition) {
	p.resign()
	if id := localID(p.id); m.partitions[id] == p {
		delete(m.partitions, id)
	}
}

// catalogChanged lets a follower learn the tiered end as soon as the leader has finished an upload, and a leader that a
// gap has closed.
func (m *Manager) catalogChanged(v *catalog.View) {
	if p := m.find(localID(v.Partition())); p != nil && (p.tenure.Load() == nil || p.hasGap.Load()) {
		m.surveys.wake(p)
	}
}
