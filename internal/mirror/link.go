package mirror

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/mirror/access"
	"github.com/gregor-kafka/gregor/internal/mirror/groups"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The intervals of a link's tasks.
const (
	pollInterval  = 5 * time.Second
	retryInterval = 500 * time.Millisecond // of a promotion or a recovery
)

// A link is this broker's part of one mirror, for as long as the mirror's Definition stays the same.
type link struct {
	m       *Manager
	name    string
	logger  *slog.Logger
	started time.Time
	ctx     context.Context
	cancel  context.CancelFunc
	cluster *source.Cluster
	source  replica.Source
	groups  *groups.Syncer
	access  *access.Syncer

	view    atomic.Pointer[mirrorView]
	names   sync.Map               // a topicName for each topic ID; entries stay, because fetch sessions may name deleted topics
	remote  atomic.Pointer[remote] // never nil
	stale   atomic.Bool            // view or remote has changed since the last assign
	brokers atomic.Int32           // of the source

	pauses      atomic.Int64 // grows while the mirror is paused
	aclsOverdue atomic.Bool  // the last call of awaitACLs has given up

	polls, reports, promotions, recoveries, drills, discoveries, accessSyncs signal

	drillTurn chan struct{} // capacity 1; full while this broker serves the action Drill

	discovery  discovery
	repairs    repairs
	trends     trends
	retentions sync.Map // a retention for each topic name
	waiting    waits
}

// A topicName is how the source knows a topic.
type topicName struct {
	name  string
	ownID bool
}

// newLink returns a link whose tasks are not running.
func (m *Manager) newLink(v *mirrorView) *link {
	l := &link{
		m: m, name: v.name, started: time.Now(), logger: m.o.Logger.With("mirror", v.name), cluster: source.New(m.sourceOptions(v.name, &v.Definition)),
		polls: newSignal(), reports: newSignal(), promotions: newSignal(), recoveries: newSignal(), discoveries: newSignal(),
		drills: newSignal(), drillTurn: make(chan struct{}, 1),
	}
	l.ctx, l.cancel = context.WithCancel(m.ctx)
	l.remote.Store(&remote{})
	l.repairs.wake = newSignal()
	l.discovery.turn = make(chan struct{}, 1)
	l.configureFetchers(&v.Definition)
	l.groups = groups.New(groups.Options{
		Source: l.cluster, Groups: m.o.Groups, Selects: v.selection.Group, Topics: l.groupTopics, Positions: l.positions,
		EnsureOffsetsTopic: m.o.EnsureOffsetsTopic, Now: m.o.Now, Logger: l.logger,
		Name: v.name, CheckCluster: v.checkCluster, Change: l.commit,
		Delay: func() (time.Duration, bool) { return v.Delay(), v.DelayMs != nil },
	})
	l.access, l.accessSyncs = access.New(m.accessOptions(v.name, l.cluster)), newSignal()
	l.setView(v)
	return l
}

func (m *Manager) startLink(v *mirrorView) *link {
	l := m.newLink(v)
	l.whileNeeded(l.promotions, l.promoteLed)
	if !v.restores() {
		m.tasks.Go(l.pollLoop)
		m.tasks.Go(l.reportLoop)
		l.every(pollInterval, l.discoveries, l.discoverIfCoordinator)
		l.every(pollInterval, nil, l.syncGroups)
		l.every(pollInterval, l.accessSyncs, l.syncAccessIfCoordinator)
		l.every(pollInterval, nil, l.surveyAccessIfCoordinator)
		l.every(pollInterval, nil, l.compareReadersIfNeeded)
		l.whileNeeded(l.recoveries, l.recoverLed)
		l.whileNeeded(l.repairs.wake, l.repairHosted)
		l.whileNeeded(l.drills, l.undoDrill)
	}
	m.tasks.Go(func() {
		<-l.ctx.Done()
		l.cluster.Close()
	})
	return l
}

// The sizes of fetches. They grow on a link with a long round trip, as a follower's do.
const (
	fetchBytes          = 10 << 20
	partitionFetchBytes = 1 << 20
	fetchBytesMin       = 64 << 10
	// responsesPerFetcher is how many responses a fetcher can hold while a disk is slow.
	responsesPerFetcher = 3
)

func (l *link) configureFetchers(d *mirroring.Definition) {
	l.source.Quota.SetRate(float64(d.BytesPerSecond))
	l.source.Skip, l.source.TombstonesKept, l.source.RequireRepair = l.skip, l.tombstonesKept, l.requireRepair
	l.source.DeposedMax = deposedMax
	l.source.Changed = func() {
		l.polls.notify()
		l.reports.notify()
	}
	limit := func() int {
		share := cmp.Or(d.MemoryBytes, mirroring.DefaultMemoryBytes) / responsesPerFetcher / int64(max(l.brokers.Load(), 1))
		if d.BytesPerSecond > 0 {
			share = min(share, d.BytesPerSecond/2)
		}
		return int(min(max(share, fetchBytesMin), 1<<30))
	}
	l.source.Follow = replica.FollowOptions{
		Leader: func(broker int32, _ int) replica.Leader {
			return l.m.o.Budget(limitedLeader{l.guardReaders(broker, l.afterACLs(l.connect(broker))), limit})
		},
		MaxWait: 500 * time.Millisecond, MinBytes: 1, Backoff: time.Second,
		MaxBytes: fetchBytes, PartitionMaxBytes: partitionFetchBytes, GrowsMax: true, GrowsPartitionMax: true,
	}
}

// A limitedLeader lowers the size of fetches to a mirror's limits.
type limitedLeader struct {
	replica.Leader
	limit func() int
}

// Fetch implements replica.Leader.
func (l limitedLeader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	q.MaxBytes = min(q.MaxBytes, l.limit())
	return l.Leader.Fetch(ctx, q)
}

// connect returns a new connection to a broker of the source.
func (l *link) connect(broker int32) replica.Leader {
	return l.cluster.Leader(broker, func(id uuid.UUID) (string, bool) {
		t := l.nameOf(id)
		return t.name, t.ownID
	})
}

func (l *link) nameOf(id uuid.UUID) topicName {
	found, _ := l.names.Load(id)
	t, _ := found.(topicName)
	return t
}

// setView must be followed by assign.
func (l *link) setView(v *mirrorView) {
	for _, t := range v.topics {
		l.names.Store(t.ID, topicName{t.Name, t.state.OwnID})
	}
	if v.Paused {
		l.pauses.Add(1)
	}
	old := l.view.Swap(v)
	l.stale.Store(true)
	l.promotions.notify()
	l.recoveries.notify()
	l.repairs.wake.notify()
	l.drills.notify()
	changed := old != nil && (old.Paused != v.Paused || old.coordinator != v.coordinator)
	if changed { // the command that creates a mirror runs the first discovery
		l.discoveries.notify()
	}
	if changed || old == nil {
		l.accessSyncs.notify()
	}
}

// close stops the fetches at once, and the tasks soon.
func (l *link) close() {
	l.cancel()
	for _, p := range l.view.Load().led {
		if hosted := l.hosted(p); hosted != nil {
			hosted.Mirror(nil)
		}
	}
}

// every runs a task at each interval and each signal, until the link is closed.
func (l *link) every(interval time.Duration, wake signal, task func()) {
	l.m.tasks.Go(func() {
		timer := time.NewTimer(periodic.Delay(interval))
		defer timer.Stop()
		for {
			select {
			case <-timer.C:
				timer.Reset(periodic.Delay(interval)) // before the task, whose duration must not add to the interval
			case <-wake:
			case <-l.ctx.Done():
				return
			}
			task()
		}
	})
}

// whileNeeded runs a task at each signal, and repeats it until it is done.
func (l *link) whileNeeded(wake signal, task func() (done bool)) {
	l.m.tasks.Go(func() {
		var retry <-chan time.Time
		for {
			select {
			case <-retry:
			case <-wake:
			case <-l.ctx.Done():
				return
			}
			retry = nil
			if !task() {
				retry = time.After(retryInterval)
			}
		}
	})
}

// hosted returns this broker's replica of a partition, or nil.
func (l *link) hosted(p partitionView) *replica.Partition {
	if t := l.m.o.Replicas.TopicByID(p.ID); t != nil {
		return t.Partition(p.index)
	}
	return nil
}

// assign tells each partition that this broker leads from where to copy. Only Manager.run calls it.
func (l *link) assign() {
	if !l.stale.Swap(false) {
		return
	}
	v, r, readers := l.view.Load(), l.remote.Load(), l.access.Readers()
	for _, p := range v.led {
		hosted := l.hosted(p)
		if hosted == nil {
			continue
		}
		at, err := r.locate(v, p)
		if err == errNotPolled && watches(p) && r.err == nil {
			l.polls.notify()
		}
		if err != nil || v.Paused || !p.followsSource() || readers.Widening(p.Name) != nil {
			hosted.Mirror(nil)
			continue
		}
		hosted.Mirror(&replica.MirrorOrder{Source: &l.source, Broker: at.Leader, Epoch: at.Epoch, CaughtUp: p.own().CaughtUp})
	}
}

// followsSource reports whether the partition's topic is being mirrored, and the partition has not failed.
func (p partitionView) followsSource() bool {
	return p.state.State == mirroring.Mirroring && p.own().Failure == ""
}

// commit is Manager.commit for this mirror.
func (l *link) commit(ctx context.Context, c mirrorstate.Change) (mirrorstate.Result, error) {
	c.Mirror, c.Created = l.name, l.view.Load().Created
	if len(c.Sync) > 0 {
		return l.commitAdmitted(ctx, c)
	}
	return l.m.commit(ctx, c)
}

// changesMax limits the partitions of one mirrorstate.Change.
const changesMax = 4000

// commitPartitions commits changes of partitions, and reports whether all have been applied.
func (l *link) commitPartitions(ctx context.Context, changes []mirrorstate.PartitionChange) (all bool, _ error) {
	all = true
	for len(changes) > 0 {
		n := min(len(changes), changesMax)
		result, err := l.commit(ctx, mirrorstate.Change{Partitions: changes[:n]})
		if err != nil {
			return false, err
		}
		all, changes = all && len(result.Rejected) == 0, changes[n:]
	}
	return all, nil
}

// find returns a partition of the mirror.
func (v *mirrorView) find(id topic.Partition) (partitionView, bool) {
	t := v.byName[id.Topic]
	return partitionView{t, id.Partition}, t != nil && id.Partition >= 0 && int(id.Partition) < len(t.Partitions)
}
