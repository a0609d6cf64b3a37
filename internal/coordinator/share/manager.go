package share

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// An ID identifies a partition of a topic.
type ID struct {
	TopicID   uuid.UUID
	Partition int32
}

// A Source is this broker's replica of a partition. *replica.Partition implements it.
type Source interface {
	ID() topic.Partition
	Stats() *replica.TopicStats
	LeaderLog() (log *commitlog.Log, leaderEpoch int32, err error)
	WatchReads(*purgatory.Operation)
	AwaitOffsets(context.Context)
	Read(*commitlog.Log, reader.Query) (commitlog.ReadResult, error)
	LookupContext(context.Context, replica.Lookup) (segment.TimestampOffset, error)
}

// States stores the state of share partitions with their share coordinators. Its methods block and retry.
type States interface {
	Initialize(ctx context.Context, k sharestate.Key, stateEpoch int32, startOffset int64) error
	Read(ctx context.Context, k sharestate.Key, leaderEpoch int32) (sharestate.State, error)
	Write(ctx context.Context, k sharestate.Key, s sharestate.State) error
	Summary(ctx context.Context, k sharestate.Key) (sharestate.State, error)
}

// Options configure a Manager. Only DeadLetters, Repairs and Memory may be nil.
type Options struct {
	Source      func(ID) (Source, error) // finds a hosted partition, or returns the error for clients
	States      States
	DeadLetters DeadLetters
	Repairs     *sharestate.RepairLog
	Metadata    func() *metadata.Image
	Settings    func(img *metadata.Image, group string) Settings // called when the metadata has changed
	MaxSessions int                                              // group.share.max.share.sessions
	Now         func() time.Time
	Logger      *slog.Logger
	Memory      *statebudget.Account
}

// Settings are the configs of a share group that apply to its partitions.
type Settings = config.ShareDelivery

func isolation(s *Settings) commitlog.Isolation {
	if s.ReadCommitted {
		return commitlog.ReadCommitted
	}
	return commitlog.ReadUncommitted
}

// A Manager holds the share sessions and share partitions of a broker. Without sessions and dead letters it has no
// goroutine or timer, apart from the caller of ResumeLetters. (Kafka class SharePartitionManager.)
type Manager struct {
	o           Options
	began       time.Time // the origin of the clock for locks
	stats       Stats
	waiting     metrics.Gauge // fetches
	nextWarning atomic.Int64  // see logFailure
	counted     atomic.Int64  // its part of Options.Memory
	running     sync.WaitGroup
	unchecked   uncheckedLetters

	// These change under mu, and requests read them without it.
	byMember sync.Map // from memberKey to *Session
	sessions atomic.Int32

	mu                sync.Mutex
	closed            bool
	groups            map[string]*group             // those that have sessions
	partitions        map[sharestate.Key]*partition // the latest instance of each, until it has ended
	sessionPartitions int
}

type memberKey struct{ group, member string }

// A group holds the sessions of one share group on this broker, and the partitions that they have loaded.
type group struct {
	m      *Manager
	id     string
	cached atomic.Pointer[cachedSettings]

	// Guarded by Manager.mu.
	sessions   map[string]*Session // by member ID
	partitions map[ID]*partition
	reserved   map[ID]bool // the share partitions that are counted; nil without sessions
}

type cachedSettings struct {
	image    *metadata.Image
	settings *Settings
}

// NewManager returns a Manager without sessions.
func NewManager(o Options) *Manager {
	if o.Repairs == nil {
		o.Repairs = new(sharestate.RepairLog)
	}
	m := &Manager{o: o, began: time.Now(), groups: map[string]*group{}, partitions: map[sharestate.Key]*partition{}}
	m.unchecked.added = make(chan struct{}, 1)
	return m
}

// Close ends all sessions and waits until the share partitions have stopped. It does not store the release of the locks,
// because a new leader starts without locks anyway.
func (m *Manager) Close() {
	m.mu.Lock()
	m.closed = true
	for _, g := range m.groups {
		for _, s := range g.sessions {
			m.remove(s)
		}
		m.removeGroup(g)
	}
	partitions := slices.Collect(maps.Values(m.partitions))
	m.mu.Unlock()
	for _, p := range partitions {
		p.close(errUnloaded)
	}
	m.running.Wait()
}

// now returns the time on a monotonic clock.
func (m *Manager) now() time.Duration { return time.Since(m.began) }

// settings returns the group's current settings. The pointer changes only if they do.
func (g *group) settings() *Settings {
	img, c := g.m.o.Metadata(), g.cached.Load()
	if c != nil && c.image == img {
		return c.settings
	}
	s := new(g.m.o.Settings(img, g.id))
	if c != nil && *c.settings == *s {
		s = c.settings
	}
	g.cached.Store(&cachedSettings{img, s})
	return s
}

// leader returns the replica of a partition that this broker leads, and its leader epoch.
func (m *Manager) leader(id ID) (Source, int32, error) {
	source, err := m.o.Source(id)
	if err != nil {
		return nil, 0, err
	}
	_, epoch, err := source.LeaderLog()
	return source, epoch, err
}

// load returns the group's share partition, and starts to load it if necessary.
func (s *Session) load(id ID) (*partition, error) {
	g, m := s.group, s.group.m
	source, epoch, err := m.leader(id)
	if err != nil {
		return nil, err
	}
	key := sharestate.Key{Group: g.id, TopicID: id.TopicID, Partition: id.Partition}
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.partitions[key]
	switch {
	case s.closed.Load():
		return nil, errUnloaded
	case previous != nil && previous.isUsable():
		return previous, nil
	}
	g.reserve(id) // the replica may have come to this broker after the session listed it
	p := newPartition(g, key, source, epoch)
	m.partitions[key], g.partitions[id] = p, p
	m.running.Go(func() { p.run(previous) })
	return p, nil
}

// loaded returns the group's share partition for an acknowledgement, which never loads one.
func (s *Session) loaded(id ID) (*partition, error) {
	s.mu.Lock()
	e := s.index[id]
	s.mu.Unlock()
	if e != nil {
		if p := e.partition.Load(); p != nil && p.isUsable() {
			return p, nil
		}
	}
	g := s.group
	g.m.mu.Lock()
	p := g.partitions[id]
	g.m.mu.Unlock()
	if p != nil && p.isUsable() {
		return p, nil
	}
	if _, _, err := g.m.leader(id); err != nil {
		return nil, err
	}
	return nil, errNotLoaded
}

// forget removes a partition that has ended, unless it has a successor.
func (m *Manager) forget(p *partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.partitions[p.key] == p {
		delete(m.partitions, p.key)
	}
	if id := (ID{p.key.TopicID, p.key.Partition}); p.group.partitions[id] == p {
		delete(p.group.partitions, id)
	}
}
