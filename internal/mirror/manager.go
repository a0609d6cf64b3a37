package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// Options are the components that a Manager uses. All fields are required.
type Options struct {
	NodeID       int32
	Config       func() *config.Broker // the current one
	FreeBytes    func() *int64         // of all log directories, or nil if that is unknown
	Replicas     *replica.Manager
	Cleaner      *cleaner.Manager
	Groups       *group.Coordinator
	Transactions *txn.Coordinator
	Authorizer   *acl.Authorizer // nil if the broker has none
	Controller   interface {
		ChangeMirror(context.Context, mirrorstate.Change) (mirrorstate.Result, error)
	}
	Peers interface {
		AskMirror(ctx context.Context, broker int32, r mirroring.Request) (mirroring.Response, error)
	}

	// Source has the options that all sources share. Budget gives a fetcher's connection its share of the broker's memory.
	Source source.Options
	Budget func(replica.Leader) replica.Leader

	EnsureOffsetsTopic func(context.Context) error
	Now                func() time.Time
	Logger             *slog.Logger
}

// A Manager does this broker's part of all mirrors. It starts no goroutine until the cluster has one. It is safe for concurrent use.
type Manager struct {
	o      Options
	ctx    context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	wake   signal // for run
	pool   *parallel.Pool

	// mu is never held during another call.
	mu struct {
		sync.Mutex
		image   *metadata.Image // of the last Apply
		dirty   bool            // image differs from view.img in more than its offset
		view    *view           // nil until run has started; the partitions have been assigned according to it
		viewed  chan struct{}   // closed when view is replaced
		links   map[string]*link
		started bool
	}
}

// A signal wakes one goroutine. Several calls before it runs count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// NewManager returns a Manager that has no mirrors until Apply.
func NewManager(o Options) *Manager {
	m := &Manager{o: o, wake: newSignal(), pool: parallel.NewWidePool()}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.mu.image, m.mu.viewed = metadata.NewImage(""), make(chan struct{})
	return m
}

// Apply must be called for each metadata change, after the replica manager has applied it. It never waits.
func (m *Manager) Apply(d *metadata.Delta) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.image = d.After
	m.mu.dirty = m.mu.dirty || len(d.ChangedTopics)+len(d.DeletedTopics)+len(d.Configs)+len(d.Brokers) > 0
	if !m.mu.started && mirrorstate.Used(d.After) && m.ctx.Err() == nil {
		m.mu.started = true
		m.tasks.Go(m.run)
	}
	m.wake.notify()
}

// Close stops all tasks and waits for them.
func (m *Manager) Close() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.tasks.Wait()
}

// run keeps the links and the orders of the partitions in step with the metadata of both clusters.
func (m *Manager) run() {
	for {
		select {
		case <-m.wake:
			m.refresh()
		case <-m.ctx.Done():
			return
		}
	}
}

func (m *Manager) refresh() {
	m.mu.Lock()
	img, dirty, v, links := m.mu.image, m.mu.dirty, m.mu.view, m.mu.links
	m.mu.dirty = false
	m.mu.Unlock()
	if dirty || v == nil {
		v = newView(img, m.o.NodeID)
		links = m.updateLinks(links, v)
	}
	for _, l := range links {
		l.assign()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.mu.viewed)
	m.mu.view, m.mu.links, m.mu.viewed = &view{img, v.mirrors}, links, make(chan struct{})
}

// updateLinks returns a link for each mirror of v. A mirror that was altered gets a new one.
func (m *Manager) updateLinks(old map[string]*link, v *view) map[string]*link {
	links := map[string]*link{}
	for name, l := range old {
		before, now := l.view.Load(), v.mirrors[name]
		if now != nil && now.Created == before.Created && reflect.DeepEqual(now.Definition, before.Definition) {
			links[name] = l
			l.setView(now)
		} else {
			l.close()
		}
	}
	for name, now := range v.mirrors {
		if links[name] == nil {
			links[name] = m.startLink(now)
		}
	}
	return links
}

// current returns the newest image that the links reflect, and the links by name.
func (m *Manager) current() (*metadata.Image, map[string]*link, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.view == nil && !m.mu.started {
		return m.mu.image, nil, m.mu.viewed
	}
	if m.mu.view == nil {
		return metadata.NewImage(""), nil, m.mu.viewed
	}
	return m.mu.view.img, m.mu.links, m.mu.viewed
}

// sortedLinks returns the links in the order of their names.
func (m *Manager) sortedLinks() (list []*link) {
	_, links, _ := m.current()
	for _, name := range slices.Sorted(maps.Keys(links)) {
		list = append(list, links[name])
	}
	return list
}

// await waits until the links reflect the metadata up to an offset.
func (m *Manager) await(ctx context.Context, offset int64) error {
	for {
		img, _, viewed := m.current()
		if img.Offset >= offset {
			return nil
		}
		select {
		case <-viewed:
		case <-time.After(awaitRecheck): // without mirrors, nothing replaces the view
		case <-ctx.Done():
			return fmt.Errorf("broker %d has not applied the latest metadata: %w", m.o.NodeID, ctx.Err())
		}
	}
}

const (
	awaitRecheck  = 20 * time.Millisecond
	commitTimeout = 20 * time.Second
)

// commit sends a change to the controller, and waits until the links reflect it.
func (m *Manager) commit(ctx context.Context, c mirrorstate.Change) (mirrorstate.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	result, err := m.o.Controller.ChangeMirror(ctx, c)
	switch {
	case err != nil:
		return result, err
	case result.Error != "":
		return result, errors.New(result.Error)
	}
	return result, m.await(ctx, result.Offset)
}

// sourceOptions returns the options for the source of a mirror.
func (m *Manager) sourceOptions(name string, d *mirroring.Definition) source.Options {
	o := m.o.Source
	o.Bootstrap, o.Properties, o.ClientID, o.Logger = d.Bootstrap, d.Properties, extension.MirrorClientPrefix+name, m.o.Logger.With("mirror", name)
	return o
}
