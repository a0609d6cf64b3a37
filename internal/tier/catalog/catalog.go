package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

var (
	// ErrNotReady means that the records of a partition have not been replayed yet.
	ErrNotReady = errors.New("the remote log metadata is not loaded yet")

	// ErrTransition means that a segment is not in a state that allows an update. For example, another broker has
	// started to delete a segment whose copy was to be finished.
	ErrTransition = errors.New("the remote segment's state does not allow the change")
)

// SnapshotFile is the name of the snapshot in a log directory. Kafka ignores the file.
const SnapshotFile = "gregor-remote-log-metadata"

// Options configure a Catalog.
type Options struct {
	Log        Log
	Partitions int // the configured partition count of the topic
	NodeID     int32
	Now        func() time.Time
	Logger     *slog.Logger

	FS       vfs.FS
	Snapshot string // the path of the snapshot, or "" for none

	Memory *statebudget.Account // counts the segments; may be nil
}

// A Catalog is the remote log metadata of a cluster. Its methods may be called concurrently.
type Catalog struct {
	o        Options
	replay   atomic.Pointer[replay] // nil until Run has found the topic
	wanted   chan struct{}          // see want
	creation failure

	writing sync.Mutex // makes Replay the only writer of its shard

	// mu is not held while other locks are taken.
	mu struct {
		sync.Mutex
		watchers []func(*View)
		progress chan struct{} // closed by the next step of the replay; nil if no caller waits
	}
}

// New returns a catalog that is not ready until Run is called.
func New(o Options) *Catalog { return &Catalog{o: o, wanted: make(chan struct{}, 1)} }

// NewMemory returns a catalog without a topic, which applies every change at once. Run must not be called.
func NewMemory() *Catalog {
	c, r := New(Options{Now: time.Now}), newReplay(uuid.Zero, 1, 1)
	r.shards[0].setReady()
	c.replay.Store(r)
	return c
}

// Replay applies values of __remote_log_metadata to a catalog that NewMemory returned. It stops at a malformed value.
func (c *Catalog) Replay(values ...[]byte) (err error) {
	s := c.replay.Load().shards[0]
	c.writing.Lock()
	for i := 0; i < len(values) && err == nil; i++ {
		if err = s.decoded.decode(values[i]); err == nil {
			err = s.apply(&s.decoded)
		}
	}
	views := s.publish()
	c.writing.Unlock()
	c.notify(views)
	return err
}

// Watch calls changed with the new view whenever a partition has changed or has become ready. changed must not block,
// and may be called concurrently.
func (c *Catalog) Watch(changed func(*View)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.watchers = append(c.mu.watchers, changed)
}

func (c *Catalog) notify(views []*View) {
	c.mu.Lock()
	watchers := c.mu.watchers
	c.mu.Unlock()
	for _, changed := range watchers {
		for _, v := range views {
			changed(v)
		}
	}
}

// Partition returns the segments of p that this broker has replayed. It never blocks. The error matches ErrNotReady
// until the replay has reached the end of the topic once.
func (c *Catalog) Partition(p remote.Partition) (*View, error) {
	r := c.replay.Load()
	if r == nil {
		c.want()
		return nil, ErrNotReady
	}
	if err := r.usable(); err != nil {
		return nil, err
	}
	v, ready := r.shardOf(p).view(p)
	if !ready {
		return nil, ErrNotReady
	}
	return v, nil
}

// Partitions returns the views of all partitions that have segments, including those of deleted topics. It never
// blocks. If some are not replayed yet, it returns the others and an error that matches ErrNotReady.
// It does not create the topic, and returns nothing if the topic does not exist.
func (c *Catalog) Partitions() (all []*View, err error) {
	r := c.replay.Load()
	if r == nil {
		if t, _ := c.o.Log.Topic(); len(t.Leaders) == 0 {
			return nil, nil
		}
		return nil, ErrNotReady
	}
	if err := r.usable(); err != nil {
		return nil, err
	}
	for _, s := range r.shards {
		if views, _, ready := s.published(); ready {
			all = append(all, views...)
		} else {
			err = ErrNotReady
		}
	}
	return sorted(all), err
}

// sorted removes the views without segments, and sorts the others by partition.
func sorted(views []*View) []*View {
	views = slices.DeleteFunc(views, func(v *View) bool { return v.Len() == 0 })
	slices.SortFunc(views, compareViews)
	return views
}

func compareViews(a, b *View) int {
	p, q := a.partition, b.partition
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), uuid.Compare(p.TopicID, q.TopicID), cmp.Compare(p.Index, q.Index))
}

// Add records that the copy of s has started, whatever s.State is. It returns when the record has been read back, and
// retries until ctx is done. After an error the record may or may not have been written.
func (c *Catalog) Add(ctx context.Context, s remote.Segment) error {
	if err := validate(&s); err != nil {
		return err
	}
	s.State = remote.CopyStarted
	_, err := c.write(ctx, s.Partition, AppendSegment(nil, &s))
	return err
}

// AddFinished records segments whose objects exist already, with few requests. Repeating it is harmless.
func (c *Catalog) AddFinished(ctx context.Context, segments ...remote.Segment) error {
	const batchBytes = 128 << 10
	var values [][]byte
	size := 0
	for i, s := range segments {
		if err := validate(&s); err != nil {
			return err
		}
		s.State = remote.CopyStarted
		added := AppendSegment(nil, &s)
		s.State = remote.CopyFinished
		values, size = append(values, added, AppendUpdate(nil, &s)), size+2*len(added)
		if i+1 == len(segments) || segments[i+1].Partition != s.Partition || size >= batchBytes {
			if _, err := c.write(ctx, s.Partition, values...); err != nil {
				return err
			}
			values, size = nil, 0
		}
	}
	return nil
}

// Update moves s to a state, stores s.Custom, and sets s.State. It waits and retries like Add. The error matches
// ErrTransition if the replay has dropped the record. Deleting a segment that is deleted already is not an error.
func (c *Catalog) Update(ctx context.Context, s *remote.Segment, to remote.State) error {
	if to <= remote.CopyStarted || to > remote.DeleteFinished { // Kafka's consumer would fail on the record
		return fmt.Errorf("%w: segment %s cannot be updated to state %d", ErrTransition, s.ID, to)
	}
	u := *s
	u.State, u.BrokerID, u.EventTimestamp = to, c.o.NodeID, c.o.Now().UnixMilli()
	v, err := c.write(ctx, s.Partition, AppendUpdate(nil, &u))
	if err != nil {
		return err
	}
	switch e := v.segments.get(&entry{start: s.Start, id: s.ID}); {
	case e == nil && to == remote.CopyFinished:
		return fmt.Errorf("%w: segment %s of %s-%d is deleted or unknown", ErrTransition, s.ID, s.Topic, s.Index)
	case e != nil && e.state != to:
		return fmt.Errorf("%w: segment %s of %s-%d is in state %v, not %v", ErrTransition, s.ID, s.Topic, s.Index, e.state, to)
	}
	s.State = to
	return nil
}
