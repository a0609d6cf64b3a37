package sharestate

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Options configure a Coordinator. All fields except Memory are required.
type Options struct {
	Log        coordinator.Log // the partitions of __share_group_state
	Partitions func() int32    // its partition count; 0 while the topic does not exist
	MaxBatch   func() int      // its current max.message.bytes
	Codec      record.Codec
	Metadata   func() *metadata.Image

	// Prune deletes the records before offset from a partition of the topic.
	Prune func(ctx context.Context, partition int32, offset int64) error

	UpdatesPerSnapshot   int           // share.coordinator.snapshot.update.records.per.snapshot
	PruneInterval        time.Duration // share.coordinator.state.topic.prune.interval.ms
	ColdSnapshotInterval time.Duration // share.coordinator.cold.partition.snapshot.interval.ms
	Logger               *slog.Logger

	Memory *statebudget.Account // limits the share partitions
}

// A Coordinator is this broker's part of the share coordinator. All methods may be called concurrently. Requests fail
// with the errors of this package and of package coordinator, with an AppendError, or with statebudget.ErrFull.
type Coordinator struct {
	WriteTimes metrics.Histogram // of each Write, until it is committed or has failed

	o       Options
	runtime *coordinator.Runtime[*shard]
}

// New returns a coordinator that does not lead any partition yet.
func New(o Options) *Coordinator {
	c := &Coordinator{o: o}
	c.runtime = coordinator.New(coordinator.Options[*shard]{
		Topic: topic.ShareGroupState, Log: o.Log, MaxBatch: o.MaxBatch, Codec: o.Codec, Logger: o.Logger, Memory: o.Memory,
		New: func(partition int32) *shard {
			return &shard{c: c, partition: partition, entries: map[Key]*entry{}, lastOffset: -1}
		},
	})
	return c
}

// Lead makes this broker the coordinator of a partition of __share_group_state.
func (c *Coordinator) Lead(partition, epoch int32) { c.runtime.Lead(partition, epoch) }

// Resign stops coordinating a partition, unless this broker already leads it in a later epoch.
func (c *Coordinator) Resign(partition, epoch int32) { c.runtime.Resign(partition, epoch) }

// Close fails all waiting requests and stops the coordinator.
func (c *Coordinator) Close() { c.runtime.Close() }

// Apply deletes the state of the topics whose data a metadata change releases. It does not wait for the writes.
func (c *Coordinator) Apply(d *metadata.Delta) {
	gone := undeletestate.Gone(d)
	if len(gone) == 0 {
		return
	}
	deleted := map[uuid.UUID]bool{}
	for _, t := range gone {
		deleted[t.ID] = true
	}
	for _, p := range c.runtime.Partitions() {
		// Submit fails only if the shard has stopped. The next coordinator of the partition then deletes the state.
		_ = c.runtime.Submit(p, coordinator.Event[*shard]{
			Run:               func(s *shard, step *coordinator.Step) { s.drop(step, func(id uuid.UUID) bool { return deleted[id] }) },
			Fail:              func(error) {},
			Exclusive:         true,
			QueueWhileLoading: true,
		})
	}
}

// Do runs one request, and returns once its change is committed. It does not retain the request's batches.
func (c *Coordinator) Do(ctx context.Context, r Request) (State, error) {
	partition, err := c.route(&r)
	if err != nil {
		return State{}, err
	}
	if r.Op == Write {
		defer c.observeWrites(time.Now(), 1)
	}
	r.State.Batches = slices.Clone(r.State.Batches) // the step still runs if ctx ends first
	mode := modeOf(r.Op == Summarize)
	result, err := coordinator.Call(ctx, c.runtime, partition, mode, func(s *shard, step *coordinator.Step, reply func(Result)) {
		s.serveOrSummarize(step, mode, &r, reply)
	})
	if err != nil {
		return State{}, err
	}
	return result.State, result.Err
}

// DoAll runs requests and returns their results in the same order. Requests for one shard run in order and share a batch,
// and the shards run concurrently. The caller must not modify the requests afterwards.
func (c *Coordinator) DoAll(ctx context.Context, requests []Request) []Result {
	results := make([]Result, len(requests))
	byShard, writes := map[int32][]int{}, 0
	for i := range requests {
		var partition int32
		if partition, results[i].Err = c.route(&requests[i]); results[i].Err != nil {
			continue
		}
		byShard[partition] = append(byShard[partition], i)
		if requests[i].Op == Write {
			writes++
		}
	}
	defer c.observeWrites(time.Now(), writes)
	var wg sync.WaitGroup
	left := len(byShard)
	for partition, indexes := range byShard {
		run := func() {
			list, err := c.doInShard(ctx, partition, requests, indexes)
			for n, i := range indexes {
				results[i].Err = err
				if err == nil {
					results[i] = list[n]
				}
			}
		}
		left--
		if left > 0 {
			wg.Go(run)
		} else {
			run()
		}
	}
	wg.Wait()
	return results
}

// doInShard runs the requests with the given indexes in one step.
func (c *Coordinator) doInShard(ctx context.Context, partition int32, requests []Request, indexes []int) ([]Result, error) {
	mode := modeOf(!slices.ContainsFunc(indexes, func(i int) bool { return requests[i].Op != Summarize }))
	return coordinator.Call(ctx, c.runtime, partition, mode, func(s *shard, step *coordinator.Step, reply func([]Result)) {
		list := make([]Result, 0, len(indexes))
		collect := func(r Result) { // writes complete in order
			if list = append(list, r); len(list) == len(indexes) {
				reply(list)
			}
		}
		for _, i := range indexes {
			s.serveOrSummarize(step, mode, &requests[i], collect)
		}
	})
}

// route validates a request and returns its shard.
func (c *Coordinator) route(r *Request) (partition int32, err error) {
	if err := r.validate(); err != nil {
		return 0, err
	}
	count := c.o.Partitions()
	if count == 0 {
		return 0, coordinator.ErrNotCoordinator
	}
	return r.Key.Shard(count), nil
}

func (c *Coordinator) observeWrites(began time.Time, count int) {
	elapsed := time.Since(began)
	for range count {
		c.WriteTimes.Observe(elapsed)
	}
}

// ShardStats describes one partition of __share_group_state.
type ShardStats struct {
	Partition       int32
	SharePartitions int
	PrunedOffset    int64 // 0 if this coordinator has not pruned the partition yet
}

// Stats describes the shards that this broker leads. It omits those that are loading or do not respond before ctx ends.
func (c *Coordinator) Stats(ctx context.Context) (list []ShardStats) {
	partitions := c.runtime.Partitions()
	replies, waiting := make(chan *ShardStats, len(partitions)), 0
	for _, p := range partitions {
		if c.runtime.Submit(p, coordinator.Event[*shard]{
			Run:   func(s *shard, _ *coordinator.Step) { replies <- &ShardStats{p, len(s.entries), s.pruned} },
			Fail:  func(error) { replies <- nil },
			Early: true,
		}) == nil {
			waiting++
		}
	}
	for ; waiting > 0 && ctx.Err() == nil; waiting-- {
		select {
		case stats := <-replies:
			if stats != nil {
				list = append(list, *stats)
			}
		case <-ctx.Done():
		}
	}
	slices.SortFunc(list, func(a, b ShardStats) int { return int(a.Partition - b.Partition) })
	return list
}
