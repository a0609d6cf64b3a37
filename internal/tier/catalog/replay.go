package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A replay is the state that was read from one incarnation of __remote_log_metadata.
type replay struct {
	topicID uuid.UUID
	shards  []*shard // by partition
	count   int      // the number of partitions that PartitionFor is called with
	ended   chan struct{}

	// unverified means that the topic's partition count is not the configured one, so count may be wrong. A wrong count
	// would make the remote data of a partition look absent. No shard is used until all of them are replayed, and a
	// record in the wrong partition is fatal.
	unverified bool
	readied    atomic.Int64 // the number of shards that are ready
	misplaced  atomic.Pointer[error]

	unsaved atomic.Int64 // records that the snapshot lacks
	save    chan struct{}
}

func newReplay(topicID uuid.UUID, partitions, configured int) *replay {
	r := &replay{
		topicID: topicID, count: min(partitions, configured), unverified: partitions != configured,
		ended: make(chan struct{}), save: make(chan struct{}, 1),
	}
	for i := range partitions {
		r.shards = append(r.shards, newShard(int32(i)))
	}
	return r
}

func (r *replay) shardOf(p remote.Partition) *shard { return r.shards[PartitionFor(p, r.count)] }

// usable returns an error that matches ErrNotReady if even the shards that are ready must not be used.
func (r *replay) usable() error {
	if err := r.misplaced.Load(); err != nil {
		return fmt.Errorf("%w: %w", ErrNotReady, *err)
	}
	if r.unverified && r.readied.Load() < int64(len(r.shards)) {
		return ErrNotReady
	}
	return nil
}

func (r *replay) follows(t Topic) bool { return t.ID == r.topicID && len(t.Leaders) == len(r.shards) }

// Run replays the topic until ctx is done, and then saves the snapshot. It creates the topic when the catalog is first
// used, and not at startup, because more brokers can hold its replicas by then.
func (c *Catalog) Run(ctx context.Context) {
	retry := backoff.Exponential(100*time.Millisecond, 5*time.Second)
	for ctx.Err() == nil {
		t, changed := c.o.Log.Topic()
		if len(t.Leaders) > 0 {
			c.creation.set(nil)
			c.follow(ctx, t)
			continue
		}
		select {
		case <-c.wanted:
			c.creation.set(c.o.Log.Create(ctx))
			select {
			case <-changed:
			case <-time.After(retry.Next()):
			case <-ctx.Done():
			}
			if t, _ = c.o.Log.Topic(); len(t.Leaders) == 0 {
				c.want()
			}
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// want makes Run create the topic if it does not exist.
func (c *Catalog) want() {
	select {
	case c.wanted <- struct{}{}:
	default:
	}
}

// follow replays t until it is deleted or ctx is done.
func (c *Catalog) follow(ctx context.Context, t Topic) {
	r := c.load(t)
	r.countIn(c.o.Memory)
	defer r.countIn(nil)
	c.setReplay(r)
	var saving sync.WaitGroup
	saving.Go(func() { c.saveOften(r) })
	tailers := map[int32]*tailer{}
	for ctx.Err() == nil {
		t, changed := c.o.Log.Topic()
		if !r.follows(t) {
			if t.ID != r.topicID {
				c.o.Logger.Error("the remote log metadata topic was deleted, so the segments in the remote tier are no longer known; run gregor tier rebuild", "topic", topic.RemoteLogMetadata)
			}
			break
		}
		c.assign(ctx, r, t, tailers)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	c.assign(ctx, r, Topic{}, tailers)
	close(r.ended)
	if ctx.Err() == nil {
		c.setReplay(nil)
	}
	saving.Wait()
	if ctx.Err() != nil {
		c.saveAtShutdown(r)
	}
}

func (c *Catalog) setReplay(r *replay) {
	c.replay.Store(r)
	c.wake()
}

var errNoLeader = errors.New("the partition has no leader")

// assign runs one tailer for each leader of t. It stops the stale ones first, so that a shard has one writer.
func (c *Catalog) assign(ctx context.Context, r *replay, t Topic, tailers map[int32]*tailer) {
	led := map[int32][]assignment{}
	for i, l := range t.Leaders {
		if l.ID >= 0 {
			led[l.ID] = append(led[l.ID], assignment{r.shards[i], l.Epoch})
		}
	}
	for leader, running := range tailers {
		if !slices.Equal(running.assigned, led[leader]) {
			running.stop()
			delete(tailers, leader)
		}
	}
	for i, l := range t.Leaders {
		if l.ID < 0 {
			r.shards[i].failure.set(errNoLeader)
		} else if tailers[l.ID] == nil {
			tailers[l.ID] = c.startTailer(ctx, r, l.ID, led[l.ID])
		}
	}
}

// problemDelay is how long an error must last before Problems reports it. Leader changes cause short ones.
const problemDelay = 30 * time.Second

// A failure is the latest error of a task that is retried.
type failure struct{ current atomic.Pointer[failed] }

type failed struct {
	err   error
	since time.Time // of the first error after a success
}

// set records the result of an attempt.
func (f *failure) set(err error) {
	switch before := f.current.Load(); {
	case err == nil:
		f.current.Store(nil)
	case before == nil:
		f.current.Store(&failed{err, time.Now()})
	default:
		f.current.Store(&failed{err, before.since})
	}
}

// lasting returns the error if the attempts have failed for problemDelay.
func (f *failure) lasting() error {
	if now := f.current.Load(); now != nil && time.Since(now.since) >= problemDelay {
		return now.err
	}
	return nil
}

// Problems says why remote log metadata cannot be read, if that has lasted for a while.
func (c *Catalog) Problems() (list []problem.Problem) {
	if err := c.creation.lasting(); err != nil {
		list = append(list, problem.TierMetadataFailing.New(fmt.Sprintf("tiered storage cannot create %s: %v", topic.RemoteLogMetadata, err),
			"check that the controller is active, and that enough brokers run for remote.log.metadata.topic.replication.factor"))
	}
	r := c.replay.Load()
	if r == nil {
		return list
	}
	if err := r.misplaced.Load(); err != nil {
		list = append(list, problem.TierMetadataFailing.New(fmt.Sprintf("tiered storage is unavailable: %v", *err), "see docs/cluster.md#internal-topics"))
	}
	first, count := "", 0
	for _, s := range r.shards {
		if err := s.failure.lasting(); err != nil {
			count++
			if count == 1 {
				first = fmt.Sprintf("%s-%d: %v", topic.RemoteLogMetadata, s.index, err)
			}
		}
	}
	if count > 0 {
		cause := fmt.Sprintf("tiered storage cannot read %d of %d partitions of its metadata: %s", count, len(r.shards), first)
		list = append(list, problem.TierMetadataFailing.New(cause, "if a batch is corrupt on all replicas, run gregor tier rebuild"))
	}
	return append(list, r.lossProblems()...)
}

// Skipped returns the number of unknown or malformed records in the topic, which the replay has skipped.
func (c *Catalog) Skipped() (records int64) {
	if r := c.replay.Load(); r != nil {
		for _, s := range r.shards {
			at, _ := s.progress()
			records += at.skipped
		}
	}
	return records
}
