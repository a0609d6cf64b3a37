package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// Logs is the part of logdir.Manager that a Manager uses.
type Logs interface {
	// Log returns the log of a partition, or nil.
	Log(p topic.Partition) *commitlog.Log
	// Changed returns the logs that have changed after cursor, and advances it.
	Changed(cursor *commitlog.Cursor) []*commitlog.Log
	// Create creates the log of a partition, or returns the existing one. isNew means that the partition was just
	// created, so it cannot have a log in an offline directory.
	Create(p topic.Partition, id uuid.UUID, c commitlog.Config, dir uuid.UUID, isNew bool) (*commitlog.Log, error)
	// Delete removes logs. Their files are deleted later.
	Delete(p ...topic.Partition) error
	// SetAside removes a log but keeps its files.
	SetAside(p topic.Partition, reason discard.Reason, detail string) error
	// Truncate truncates a follower's log, and its copy if it is moving to another directory.
	Truncate(p topic.Partition, t discard.Truncation) error
	// RestartAfter empties a tiered log and its copy, which continue after the remote records.
	RestartAfter(p topic.Partition, r commitlog.RemoteState) error
	// Repair rewrites a corrupt segment with batches from source.
	Repair(p topic.Partition, base int64, source commitlog.RepairSource) error

	// SetAsideEntries lists the data that is set aside, and RemoveSetAside destroys one of its directories.
	SetAsideEntries() []*discard.Entry
	RemoveSetAside(path string, reason discard.Reason) error
	// Spaces returns the disk space of the log directories.
	Spaces() []logdir.Space
	// ReplicaList returns the leader epochs that StoreReplicaList has stored under a file name, also after a restart.
	ReplicaList(name string) map[topic.Partition]int64
	StoreReplicaList(name string, epochs map[topic.Partition]int64) error
}

// Options configure a Manager.
type Options struct {
	NodeID    int32
	Logs      Logs
	LogConfig func(topicName string) commitlog.Config // settings for a log to be created
	Logger    *slog.Logger                            // nil discards log messages

	// OnChange, if not nil, is called after a partition's state has changed. Apply calls it in metadata order, and
	// Resign also calls it. Coordinators use it to load and unload their shards.
	OnChange func(p topic.Partition, s *PartitionState)

	// OnLateLog, if not nil, is called when a log has been created after the Apply that assigned its partition.
	OnLateLog func(*Partition)

	// KeepDeleted, if not nil, takes over the logs of deleted topics that have a grace period. Apply calls it after it
	// has stopped their replicas, and before it looks for the logs of new ones.
	KeepDeleted func(*metadata.Delta)

	Follow FollowOptions

	// Holds stops the deletions that rely on the metadata. If it is nil, nothing is held, but nothing that was set
	// aside is removed automatically either.
	Holds hold.Gate

	// UncleanElections returns a topic's unclean.leader.election.enable. It may be nil.
	UncleanElections func(topicName string) bool

	// OnUsedDisk reports whether a log is in a directory that had its ID before this startup. It may be nil.
	OnUsedDisk func(topic.Partition) bool

	// RemovedTopics returns those of the topics whose deletion is in the metadata log. It may be nil.
	RemovedTopics func(map[uuid.UUID]bool) (map[uuid.UUID]bool, error)

	// RemoteReader serves consumers from tiered storage. It is nil if the broker has none.
	RemoteReader *reader.Reader

	// LeadersAwaitTier makes a leader that may lack uploaded records wait for Partition.Resume.
	LeadersAwaitTier bool

	// ConfirmTransactions makes leaders hold the producers of UnconfirmedTransactions, which the caller must then
	// resolve.
	ConfirmTransactions bool

	// FastFailover lets requests wait for the fencing of a leader that this broker cannot reach
	// (gregor.fast.failover.enable). See AwaitFailover.
	FastFailover bool

	// RackAware sends consumers to a replica in their own rack (replica.selector.class).
	RackAware bool

	LagTimeMaxMs int64 // replica.lag.time.max.ms; 0: Kafka's 30 s
	// AlterPartition sends ISR changes to the controller and returns one response for each. If it is nil, only the
	// metadata changes the ISR.
	AlterPartition func(ctx context.Context, changes []ISRRequest) ([]ISRResponse, error)
}

// A Manager holds the partitions of this broker. All methods may be called concurrently,
// except Apply and ShrinkISRs.
type Manager struct {
	// Only Apply changes topics, image and applied. It stores image after it has removed the deleted topics and before
	// it updates the other partitions, so the state of a partition can be older than image.
	o              Options
	topics         topics
	image          atomic.Pointer[metadata.Image] // of the last Apply
	operations     sync.Pool                      // of *purgatory.Operation
	fetchers       fetchers
	scans          scanQueue
	isrs           isrSender
	alter          func(p *Partition, c *ISRChange) // isrs.send, or nil without AlterPartition
	started        time.Time
	applied        bool // the first Apply has ended
	events         [NumEvents]atomic.Int64
	lastLogGone    map[topic.Partition]bool // see lastLeaderChangesDisk; only Apply uses it
	hidden         undeletestate.HiddenList // only Apply uses it
	tasks          sync.WaitGroup
	unrepaired     atomic.Pointer[repairFailures] // result of the repairer's last round
	repairRequests chan struct{}                  // holds at most one request for an early round
	offline        atomic.Pointer[map[topic.Partition]error]
	shrunk         commitlog.Cursor                      // belongs to ShrinkISRs
	comparedCopies atomic.Pointer[map[string]comparison] // sweeper.tried after its last round; nil without a sweeper

	// unusableLog means that a log has failed or was missing since the last check for offline replicas.
	unusableLog atomic.Bool

	stopped          stoppedTopics
	copyAges         sync.Map // from the path of a directory that is set aside to its copyAge
	deletedCopies    sync.Map // paths of set-aside directories whose topic was deleted
	stoppedAtStartup func() map[topic.Partition]int64
	adding           addingReplicas

	unconfirmed      sync.Map      // from *Partition to its *unconfirmedSet
	unconfirmedAdded chan struct{} // holds at most one notification

	failover        failover
	unfencings      atomic.Uint32  // counts the metadata changes that have unfenced a broker
	followerFetchMs atomic.Int64   // when a follower's fetch last arrived
	leaseWaiters    purgatory.List // see AwaitConfirmed

	leaderQuota, followerQuota throttle.Throttler

	deletedStats   TopicStats // totals of deleted topics
	delayedFetches metrics.Gauge
	delayedDeletes atomic.Int32
}

// NewManager returns a Manager without partitions.
func NewManager(o Options) *Manager {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.OnChange == nil {
		o.OnChange = func(topic.Partition, *PartitionState) {}
	}
	if o.LagTimeMaxMs == 0 {
		o.LagTimeMaxMs = 30_000
	}
	m := &Manager{o: o, started: time.Now(), lastLogGone: map[topic.Partition]bool{}}
	m.stoppedAtStartup = sync.OnceValue(func() map[topic.Partition]int64 {
		return o.Logs.ReplicaList(checkpoint.StoppedReplicas)
	})
	m.adding.atStartup = sync.OnceValue(func() map[topic.Partition]int64 {
		return o.Logs.ReplicaList(checkpoint.AddingReplicas)
	})
	m.topics.init()
	m.fetchers.m = m
	m.isrs.init(m)
	if o.AlterPartition != nil {
		m.alter = m.isrs.send
	}
	// Followers can start before the sweeper's first round, and checkRoomToCopy must already make them wait for it.
	sweeperCompares := o.Holds != nil && o.Follow.Leader != nil
	if sweeperCompares {
		m.comparedCopies.Store(&map[string]comparison{})
	}
	m.repairRequests = make(chan struct{}, 1)
	m.unconfirmedAdded = make(chan struct{}, 1)
	m.operations.New = func() any { return purgatory.New() }
	m.image.Store(metadata.NewImage(""))
	return m
}

// Start starts the periodic tasks. They find offline replicas, remove lagging followers from the ISR (twice per
// replica.lag.time.max.ms), repair corrupt segments, write leader epoch checkpoints and remove redundant copies.
func (m *Manager) Start() {
	stopped := m.storeStopped(m.stoppedAtStartup())
	m.findOffline()
	var synced commitlog.Cursor
	m.every(offlineInterval, func(context.Context) {
		if m.mayHaveOffline() {
			m.findOffline()
		}
	})
	if m.alter != nil { // otherwise only the metadata changes the ISR
		m.every(time.Duration(m.o.LagTimeMaxMs)*time.Millisecond/2, func(context.Context) { m.ShrinkISRs() })
	}
	if m.o.Follow.Leader != nil { // otherwise no partition is replicated
		m.tasks.Go(func() { (&repairer{m: m}).run(m.isrs.ctx) })
		m.every(withdrawnStartInterval, m.adoptLogStarts)
		m.every(epochSyncInterval, func(ctx context.Context) { syncEpochs(ctx, m.o.Logs.Changed(&synced)) })
		m.every(offlineInterval, func(context.Context) {
			stopped = m.storeStopped(stopped)
			m.storeAdding()
		})
	}
	if m.o.Holds != nil { // without the holds, it is unknown whether a removal is safe
		m.every(sweepInterval, (&sweeper{m: m}).round)
	}
}

// epochSyncInterval is how often unwritten leader epochs are written to their checkpoint files.
const epochSyncInterval = 10 * time.Second

func syncEpochs(ctx context.Context, logs []*commitlog.Log) {
	for _, log := range logs {
		if ctx.Err() == nil {
			log.SyncEpochs()
		}
	}
}

// revisit makes the periodic tasks visit a published partition, whose state has changed or which has got another log.
func (p *Partition) revisit() {
	log := p.log.Load()
	if log != nil && log.Failed() == nil {
		log.MarkChanged()
	} else {
		// Without a working log, the partition is a case for findOffline.
		p.topic.manager.unusableLog.Store(true)
	}
}

// visitChanged calls visit for each hosted partition that has changed after cursor. If that returns true, the partition
// counts as changed again.
func (m *Manager) visitChanged(cursor *commitlog.Cursor, visit func(*Partition, *commitlog.Log) (again bool)) {
	for _, log := range m.o.Logs.Changed(cursor) {
		p, err := m.Partition(log.Partition())
		if err == nil && visit(p, log) {
			log.MarkChanged()
		}
	}
}

// every calls do at each interval until Close.
func (m *Manager) every(interval time.Duration, do func(context.Context)) {
	m.tasks.Go(func() {
		for periodic.Wait(m.isrs.ctx, interval) {
			do(m.isrs.ctx)
		}
	})
}

// nowMs returns the time used for lags and backoffs. It does not jump when the host's clock is set.
func (m *Manager) nowMs() int64 { return m.started.UnixMilli() + time.Since(m.started).Milliseconds() }

// Close stops the fetchers, the scans, the ISR updates and the periodic tasks, and waits for them. Partitions continue
// to serve the requests that need no scan.
func (m *Manager) Close() {
	m.scans.closed.Store(true)
	m.fetchers.close()
	m.isrs.close()
	m.tasks.Wait()
}

// Image returns the metadata of the most recent Apply, which may still be in progress.
func (m *Manager) Image() *metadata.Image { return m.image.Load() }

// Topic returns the named topic if this broker hosts one of its partitions, or nil. It does not keep name.
func (m *Manager) Topic(name []byte) *Topic { return m.topics.find(name) }

// TopicByID is like Topic, but looks up a topic ID.
func (m *Manager) TopicByID(id uuid.UUID) *Topic { return m.topics.findID(id) }

// Partition returns a hosted partition, or the error to send to clients.
func (m *Manager) Partition(p topic.Partition) (*Partition, error) {
	if t := m.topics.find([]byte(p.Topic)); t != nil {
		if hosted := t.Partition(p.Partition); hosted != nil {
			return hosted, nil
		}
	}
	return nil, m.Missing([]byte(p.Topic), p.Partition)
}

// Missing returns the error for a partition that is not hosted here: either other brokers have it, or it does not
// exist.
func (m *Manager) Missing(name []byte, partition int32) error {
	return missing(m.Image().Topic(string(name)), partition, ErrUnknownTopicOrPartition)
}

// MissingID is like Missing, but takes a topic ID.
func (m *Manager) MissingID(id uuid.UUID, partition int32) error {
	return missing(m.Image().TopicByID(id), partition, ErrUnknownTopicID)
}

func missing(t *metadata.Topic, partition int32, unknown error) error {
	switch {
	case t == nil:
		return unknown
	case partition < 0 || int(partition) >= len(t.Partitions):
		return ErrUnknownTopicOrPartition
	}
	return ErrNotLeaderOrFollower
}

// Apply updates the partitions from a metadata delta. Deltas must be applied one at a time and in order. A failure only
// takes the affected partitions offline. The returned error names them, and the caller should log it.
func (m *Manager) Apply(d *metadata.Delta) error {
	m.failover.beginApply()
	defer m.failover.endApply(d.After)
	gone := m.deleteTopics(d.DeletedTopics)
	m.expireDeletedCopies(d)
	m.image.Store(d.After)
	m.applyMirrors(d)
	m.applyHidden(d)
	m.countElections(d)
	if invariant.Enabled() {
		invariant.Assert(m.checkNoLongerHosted(gone))
	}
	// The old logs must be gone before new ones are created, because a topic may be recreated under the same name.
	errs := []error{m.deleteOrKeep(d, gone)}
	var changed []*Partition
	for _, c := range m.prepare(d.ChangedTopics) {
		some, err := m.changeTopic(c)
		changed = append(changed, some...)
		errs = append(errs, err)
	}
	for _, p := range changed { // only after all new leaders have taken over
		m.fetchers.follow(p)
	}
	m.brokersChanged(d)
	m.applied = true
	return errors.Join(errs...)
}

func (m *Manager) deleteTopics(deleted []*metadata.Topic) (gone []*Partition) {
	for _, d := range deleted {
		t := m.topics.findID(d.ID)
		if t == nil { // this broker hosts no partition of it
			continue
		}
		m.topics.remove(t)
		m.deletedStats.addTopic(t)
		for _, p := range *t.partitions.Swap(&[]*Partition{}) {
			if p != nil {
				m.remove(p, ErrUnknownTopicOrPartition)
				gone = append(gone, p)
			}
		}
	}
	return gone
}

// remove marks an unpublished partition as removed, wakes the requests that wait on it, and stops its replication.
// Those requests get err, which tells a deleted partition from one that has moved.
func (m *Manager) remove(p *Partition, err error) {
	p.markRemoved(err)
	if p.rollback.Load() != nil {
		m.stopped.count(p.topic.Name, -1)
	}
	m.fetchers.follow(p) // takes a removed partition out of its fetcher
	m.o.OnChange(p.ID(), p.State())
}

// changeTopic applies the new and changed partitions of a topic. It publishes them atomically and then calls OnChange.
// It returns the partitions whose state changed.
func (m *Manager) changeTopic(c topicChange) (changed []*Partition, err error) {
	list, changed, gone, errs := m.partitionsAfter(c)
	c.topic.partitions.Store(&list)
	if c.isNew {
		m.topics.set(c.topic)
	}
	for _, p := range gone {
		m.remove(p, ErrNotLeaderOrFollower)
	}
	for _, p := range changed {
		p.revisit()
		m.announce(p)
	}
	if invariant.Enabled() {
		invariant.Assert(m.checkNoLongerHosted(gone))
	}
	// The logs go last, when no request or fetcher can change them any more.
	return changed, errors.Join(append(errs, m.removeReassigned(c.New, gone))...)
}

// checkNoLongerHosted checks the partitions whose logs are about to be deleted or set aside. Invariant: no new request
// can find them, and their state rejects the requests and follower steps that already have them.
func (m *Manager) checkNoLongerHosted(gone []*Partition) error {
	for _, p := range gone {
		hosted, _ := m.Partition(p.ID())
		if s := p.State(); hosted == p || !s.Removed || s.Leading {
			return fmt.Errorf("%v: the log is removed while it is in use (published: %t, removed: %t, leading: %t)",
				p.ID(), hosted == p, s.Removed, s.Leading)
		}
	}
	return nil
}

// announce calls OnChange. A broker that has resigned does not lead, although changes from before may still say so.
func (m *Manager) announce(p *Partition) {
	s := p.State()
	if p.resigned(s) {
		s = new(*s) // a published state is immutable
		s.Leading = false
	}
	m.o.OnChange(p.ID(), s)
}

// partitionsAfter returns a topic's partitions after a change, those whose state changed, and those no longer hosted.
// errs has the errors of new partitions whose log could not be created.
func (m *Manager) partitionsAfter(c topicChange) (list, changed, gone []*Partition, errs []error) {
	list = c.topic.copyPartitions(len(c.New.Partitions))
	for i, change := range c.Partitions() {
		p := list[i]
		switch {
		case !slices.Contains(change.New.Replicas, m.o.NodeID):
			list[i] = nil
			if p != nil {
				gone = append(gone, p)
			}
			continue
		case p == nil:
			// prepare has created the new replicas in the same order.
			p = c.added[0].p
			errs = append(errs, c.added[0].err)
			list[i] = p
			c.added = c.added[1:]
		case p.log.Load() == nil: // the change may give an offline replica another disk
			errs = append(errs, m.hostOnNewDisk(p, change.New))
		}
		if p.applyMetadata(change.New, m.o.NodeID) {
			changed = append(changed, p)
		}
	}
	return list, changed, gone, errs
}

// ReplaceLog calls Partition.ReplaceLog between two follower steps, so that each step works on a single log. If the
// partition is not hosted, it only calls open.
func (m *Manager) ReplaceLog(id topic.Partition, open func() (*commitlog.Log, error)) error {
	p, err := m.Partition(id)
	if err != nil {
		_, err = open()
		return err
	}
	p.follows.Lock()
	defer p.follows.Unlock()
	defer p.revisit()
	return p.ReplaceLog(open)
}

// Partitions calls f for each hosted partition, in no particular order.
func (m *Manager) Partitions(f func(*Partition)) {
	for t := range m.topics.all {
		for _, p := range *t.partitions.Load() {
			if p != nil {
				f(p)
			}
		}
	}
}

// LocalRange returns the earliest offset and the high watermark that consumers get from this broker's replica of a
// partition, whether it leads or follows. It returns false if the broker has no such replica, or if its log is offline.
func (m *Manager) LocalRange(topicID uuid.UUID, index int32) (start, highWatermark int64, hosted bool) {
	if t := m.TopicByID(topicID); t != nil {
		if p := t.Partition(index); p != nil {
			if log, err := p.Log(); err == nil {
				return p.consumerOffsets(log.Offsets()).LogStart, log.ConsumerOffsets(0, commitlog.ReadUncommitted).HighWatermark, true
			}
		}
	}
	return 0, 0, false
}
