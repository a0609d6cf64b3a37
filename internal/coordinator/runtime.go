package coordinator

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Options configure a Runtime.
type Options[M StateMachine] struct {
	Topic    string                  // each partition of this topic is one shard
	Log      Log                     // access to the partitions
	New      func(partition int32) M // returns an empty state machine
	Now      func() time.Time        // default time.Now
	MaxBatch func() int              // current max.message.bytes of the topic, which limits a batch after compression; default 1 MiB
	Codec    record.Codec            // compression of the batches
	Loaders  int                     // number of logs that are replayed concurrently; default one per CPU, from 4 to 16
	Logger   *slog.Logger            // nil disables logging

	// Memory is the account in which the state machines count their state. A partition that does not fit into the
	// node's memory stays in the loading phase (docs/decisions/0049). Nil means no limit.
	Memory *statebudget.Account
}

func (o *Options[M]) setDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MaxBatch == nil {
		o.MaxBatch = DefaultMaxBatch
	}
	o.Loaders = cmp.Or(o.Loaders, min(max(runtime.GOMAXPROCS(0), 4), 16))
}

// A Runtime runs the shards that this broker leads. All methods may be called
// concurrently.
type Runtime[M StateMachine] struct {
	o      Options[M]
	ctx    context.Context // for appends and loads; canceled by Close
	cancel context.CancelFunc
	loads  chan struct{} // semaphore: one token per log being replayed
	wg     sync.WaitGroup

	tasks       chan func() // unbuffered; idle workers receive from it
	idleWorkers atomic.Int32

	// mu guards the set of shards. Lock order: Runtime.mu, then shard.mu.
	//
	// Invariant: a shard is stopped before it is replaced or removed, so each partition has at most one that is not
	// stopped. Its replacement has a later epoch, or the same one after a reload. Once closed is set, shards is empty.
	mu struct {
		sync.RWMutex
		shards map[int32]*shard[M] // by partition; a new leader epoch gets a new shard
		closed bool
	}
}

// New returns a runtime that does not lead any partition yet.
func New[M StateMachine](o Options[M]) *Runtime[M] {
	o.setDefaults()
	r := &Runtime[M]{o: o, loads: make(chan struct{}, o.Loaders), tasks: make(chan func())}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.mu.shards = make(map[int32]*shard[M])
	return r
}

// Lead makes this broker the coordinator of a partition in a leader epoch. The log is loaded in the background, and the
// shard accepts events once that is done. Lead does nothing unless epoch is greater than the shard's current epoch.
func (r *Runtime[M]) Lead(partition, epoch int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	existing := r.mu.shards[partition]
	if r.mu.closed || existing != nil && epoch <= existing.epoch {
		return
	}
	if existing != nil {
		existing.stop(ErrNotCoordinator)
	}
	r.startLocked(partition, epoch, time.Time{})
}

func (r *Runtime[M]) startLocked(partition, epoch int32, repairDeadline time.Time) {
	s := &shard[M]{
		rt: r, epoch: epoch, partition: topic.Partition{Topic: r.o.Topic, Partition: partition},
		loaded: make(chan struct{}), repairDeadline: repairDeadline,
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	r.mu.shards[partition] = s
	r.wg.Go(s.load)
}

// Resign stops the shard of a partition, unless this broker already leads the partition in a later epoch. Waiting
// requests fail with ErrNotCoordinator.
func (r *Runtime[M]) Resign(partition, epoch int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.mu.shards[partition]; s != nil && s.epoch <= epoch {
		s.stop(ErrNotCoordinator)
		delete(r.mu.shards, partition)
	}
}

// reload replaces a shard whose state may differ from its log, after an append with an unknown outcome or a repair.
func (r *Runtime[M]) reload(s *shard[M]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.stop(ErrNotCoordinator)
	if r.mu.closed || r.mu.shards[s.partition.Partition] != s {
		return
	}
	if s.repaired {
		r.o.Logger.Warn("coordinator is reloading its partition because offsets that it skipped were repaired", "partition", s.partition)
	} else {
		r.o.Logger.Warn("coordinator is reloading its partition because the outcome of an append is unknown", "partition", s.partition, "err", s.uncertain)
	}
	r.startLocked(s.partition.Partition, s.epoch, s.repairDeadline)
}

// Partitions returns, in ascending order, the partitions whose shards are active or loading. It omits those that failed
// to load.
func (r *Runtime[M]) Partitions() []int32 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var list []int32
	for p, s := range r.mu.shards {
		if s.currentPhase() != phaseStopped {
			list = append(list, p)
		}
	}
	slices.Sort(list)
	return list
}

// IsLoading reports whether the shard of a partition is loading.
func (r *Runtime[M]) IsLoading(partition int32) bool {
	s, err := r.shardOf(partition)
	return err == nil && s.currentPhase() == phaseLoading
}

// ListingError returns what the error of one shard means for a request that lists the contents of all. A partition that has moved is
// no error, because its new leader lists it. But no other broker lists a partition that this one is loading again.
func (r *Runtime[M]) ListingError(partition int32, err error) error {
	switch {
	case !errors.Is(err, ErrNotCoordinator):
		return err
	case slices.Contains(r.Partitions(), partition):
		return ErrLoading
	}
	return nil
}

// Close stops all shards, fails their waiting requests with ErrClosed, and cancels appends in flight. It returns when
// all goroutines of the runtime have exited.
func (r *Runtime[M]) Close() {
	r.mu.Lock()
	r.mu.closed = true
	for _, s := range r.mu.shards {
		s.stop(ErrClosed)
	}
	clear(r.mu.shards)
	r.mu.Unlock()
	r.cancel()
	r.wg.Wait()
}

// An Event is one step to run on a shard. The goroutine that runs the shard calls exactly one of Run and Fail. It calls
// Fail if the shard stops before the event has run.
type Event[M StateMachine] struct {
	Run  func(m M, step *Step)
	Fail func(err error)
	// Exclusive keeps the event from sharing a batch. The event sees the effects of all earlier writes, and its own
	// writes complete before the next event runs.
	Exclusive bool
	// Early lets the event run before its turn if the shard is waiting for a commit, even if it is exclusive. It then
	// overtakes queued events, and must not request a write. If it needs one, or if its reply would depend on a change
	// that is not committed, it must call Step.Postpone.
	Early bool
	// Barrier keeps early events from running until this event and its writes are complete. It is for exclusive events
	// whose effect clients expect without having waited for it, such as the deletion of a topic's offsets.
	Barrier bool
	// QueueWhileLoading queues the event if the shard is still loading. Other events are rejected with ErrLoading, so
	// that their clients retry instead of waiting for an unknown time.
	QueueWhileLoading bool
}

// Submit queues an event on the shard of a partition. If it returns an error, neither Run nor Fail is called.
func (r *Runtime[M]) Submit(partition int32, e Event[M]) error {
	s, err := r.shardOf(partition)
	if err != nil {
		return err
	}
	return s.submit(e)
}

// SubmitIfComplete is Submit for an event that draws conclusions from what the state lacks. The shard must be in the given
// leader epoch, and must have loaded every record of its partition.
func (r *Runtime[M]) SubmitIfComplete(partition, epoch int32, e Event[M]) error {
	s, err := r.shardOf(partition)
	switch {
	case err != nil:
		return err
	case s.epoch != epoch:
		return ErrNotCoordinator
	case s.currentPhase() == phaseLoading:
		return ErrLoading
	case s.incomplete.Load():
		return ErrIncomplete
	}
	return s.submit(e)
}

func (r *Runtime[M]) shardOf(partition int32) (*shard[M], error) {
	r.mu.RLock()
	s, closed := r.mu.shards[partition], r.mu.closed
	r.mu.RUnlock()
	switch {
	case closed:
		return nil, ErrClosed
	case s == nil:
		return nil, ErrNotCoordinator
	}
	return s, nil
}

// loadWait is how long Call waits for a shard to finish loading. Most shards load in milliseconds. Clients back off
// when they receive COORDINATOR_LOAD_IN_PROGRESS, and some give up. The limit is below their request timeouts.
const loadWait = 3 * time.Second

// submitAfterLoad is like Submit, but waits up to loadWait for a loading shard, and runs the event on the calling
// goroutine if the shard is idle.
func (r *Runtime[M]) submitAfterLoad(ctx context.Context, partition int32, e Event[M]) error {
	s, err := r.shardOf(partition)
	if err == ErrNotCoordinator {
		if log, ok := r.o.Log.(FailoverLog); ok {
			log.AwaitLeadership(ctx, topic.Partition{Topic: r.o.Topic, Partition: partition})
			s, err = r.shardOf(partition)
		}
	}
	if err != nil || s.tryRunInline(e) {
		return err
	}
	if err := s.submit(e); err != ErrLoading {
		return err
	}
	timeout := time.NewTimer(loadWait)
	defer timeout.Stop()
	select {
	case <-s.loaded:
		return r.Submit(partition, e)
	case <-timeout.C:
		return ErrLoading
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A Mode says how a step is ordered with other steps. See Event.Exclusive and Event.Early.
type Mode int

// The modes of a step. The zero value is Shared. Early can be combined with the others.
const (
	Shared    Mode = 0
	Exclusive Mode = 1
	Early     Mode = 2
)

// Call runs a step on the shard of a partition and waits for its reply. The step, or one of its callbacks, must call
// reply exactly once.
//
// If ctx is done first, Call returns ctx.Err() and the step still runs. The exception is a caller that finds the shard
// idle: it runs the step itself, and so returns only after the step's appends have finished.
func Call[M StateMachine, R any](ctx context.Context, r *Runtime[M], partition int32, mode Mode, run func(m M, step *Step, reply func(R))) (R, error) {
	type result struct {
		value R
		err   error
	}
	results := make(chan result, 1)
	send := func(a result) {
		select {
		case results <- a:
		default:
			panic("BUG: coordinator: a step replied twice")
		}
	}
	err := r.submitAfterLoad(ctx, partition, Event[M]{
		Run:       func(m M, step *Step) { run(m, step, func(v R) { send(result{value: v}) }) },
		Fail:      func(err error) { send(result{err: err}) },
		Exclusive: mode&Exclusive != 0,
		Early:     mode&Early != 0,
	})
	if err != nil {
		return *new(R), err
	}
	if len(results) > 0 { // the step ran inline; a plain receive is much cheaper than a select
		a := <-results
		return a.value, a.err
	}
	select {
	case a := <-results:
		return a.value, a.err
	case <-ctx.Done():
		if len(results) > 0 {
			a := <-results
			return a.value, a.err
		}
		return *new(R), ctx.Err()
	}
}

// idleWorkersMax is how many goroutines wait for another background task after they have finished one. The end of each
// transaction is such a task, and a new goroutine would have to grow its stack several times for it.
const idleWorkersMax = 4

// startTask runs task on an idle worker, or on a new one. It never blocks.
func (r *Runtime[M]) startTask(task func()) {
	select {
	case r.tasks <- task:
	default:
		r.wg.Go(func() {
			for ; task != nil; task = r.nextTask() {
				task()
			}
		})
	}
}

// nextTask waits for a task. It returns nil if enough workers are idle, or when the runtime is closed.
func (r *Runtime[M]) nextTask() func() {
	defer r.idleWorkers.Add(-1)
	if r.idleWorkers.Add(1) > idleWorkersMax {
		return nil
	}
	select {
	case task := <-r.tasks:
		return task
	case <-r.ctx.Done():
		return nil
	}
}
