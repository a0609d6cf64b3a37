package txn

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Options configure a Coordinator. All fields except MaxBatch and Memory are required.
type Options struct {
	Log        coordinator.Log // the partitions of __transaction_state
	Partitions func() int32    // its partition count; 0 while the topic does not exist
	Level      func() int16    // level of the feature transaction.version
	// ReadsTags reports whether all brokers can read records with tagged fields (KIP-915), even at transaction.version
	// 0.
	ReadsTags func() bool

	// NewProducerID returns a producer ID that has never been used.
	NewProducerID func(context.Context) (int64, error)
	// WriteMarkers returns once every listed partition that still exists has committed the marker, or when ctx is done.
	WriteMarkers func(context.Context, coordinator.Marker, []topic.Partition)

	// Sync returns once a partition of __transaction_state is on this broker's disk up to its current end.
	Sync func(ctx context.Context, partition int32) error
	// Tail returns where a partition of __transaction_state may have lost records.
	Tail func(partition int32) Tail
	// HasPartition reports whether this broker's metadata has a partition.
	HasPartition func(topic.Partition) bool

	MaxTimeout     time.Duration // transaction.max.timeout.ms
	Expiration     time.Duration // transactional.id.expiration.ms
	Holds          hold.Gate     // decides whether IDs may expire by this node's clock
	AbortGrace     time.Duration // the most by which a transaction outlasts its timeout
	OverdueDelay   time.Duration // delay before acting on a timeout or expiration that passed before the shard loaded
	ConcurrentWait time.Duration // how long a request waits for writes and markers of its ID before ErrConcurrent
	MaxBatch       func() int    // current max.message.bytes of the topic
	Frozen         bool          // loaded transactions keep their state: no markers, timeouts or expiration
	Logger         *slog.Logger

	Memory *statebudget.Account // limits the IDs, and the partitions of their transactions
}

// A Coordinator is this broker's part of the transaction coordinator. All methods may be called concurrently. They
// return the errors of this package and of package coordinator, an AppendError, statebudget.ErrFull, or an error from
// Options.NewProducerID.
type Coordinator struct {
	Times Times

	o       Options
	memory  memory
	runtime *coordinator.Runtime[*shard]
}

// Times records the duration of transactions, from adding the first partition to writing the last marker.
type Times struct{ Committed, Aborted metrics.Histogram }

// New returns a coordinator that does not lead any partition yet.
func New(o Options) *Coordinator {
	c := &Coordinator{o: o}
	c.memory.account = o.Memory
	c.runtime = coordinator.New(coordinator.Options[*shard]{
		Topic:    topic.TransactionState,
		Log:      o.Log,
		New:      c.newShard,
		MaxBatch: o.MaxBatch,
		Logger:   o.Logger,
		Memory:   o.Memory,
	})
	return c
}

// Lead makes this broker the coordinator of a partition of __transaction_state. After loading the partition, it
// completes the transactions that are in PrepareCommit or PrepareAbort.
func (c *Coordinator) Lead(partition, epoch int32) { c.runtime.Lead(partition, epoch) }

// Resign stops coordinating a partition, unless this broker already leads it in a later epoch.
func (c *Coordinator) Resign(partition, epoch int32) { c.runtime.Resign(partition, epoch) }

// Close fails all waiting requests and stops the coordinator.
func (c *Coordinator) Close() { c.runtime.Close() }

// Init handles InitProducerId. expected is the producer that requests an epoch bump, or NoProducer for a new producer.
// Init aborts an open transaction.
func (c *Coordinator) Init(
	ctx context.Context, id string, expected Producer, timeoutMs int32, by statebudget.Creator,
) (Producer, error) {
	validTimeout := timeoutMs > 0 && int64(timeoutMs) <= c.o.MaxTimeout.Milliseconds()
	if id != "" && !validTimeout { // an empty ID fails with ErrInvalidID below, whatever its timeout is
		return NoProducer, ErrInvalidTimeout
	}
	// If a transaction is open, the first round only aborts it. The second waits for the markers and assigns the epoch.
	for range 2 {
		x, err := c.changeWithNewID(ctx, id, func(newID int64) transition {
			return func(x Transaction, _ int64) (Transaction, bool, error) {
				if x.State == Dead {
					if err := c.memory.admitID(x, by); err != nil {
						return x, false, err
					}
				}
				next, err := x.initialized(expected, timeoutMs, newID, c.o.Level())
				return next, true, err
			}
		})
		if err != nil {
			c.o.Memory.Warn(c.o.Logger, err, by)
			return NoProducer, err
		}
		if x.State == Empty {
			return x.Producer, nil
		}
	}
	return NoProducer, ErrConcurrent
}

// An AddRequest adds partitions to a transaction.
type AddRequest struct {
	ID         string
	Producer   Producer
	Partitions []topic.Partition // the names of the topics are kept, so they should be those of the metadata
	VerifyOnly bool              // only check that the partitions have been added
	Version    int16             // transaction version: 0 or 2
	By         statebudget.Creator
}

// Add handles AddPartitionsToTxn and AddOffsetsToTxn. It returns an error or nil for each partition.
func (c *Coordinator) Add(ctx context.Context, r *AddRequest) []error {
	x, err := c.change(ctx, r.ID, func(x Transaction, nowMs int64) (Transaction, bool, error) {
		err := x.checkCanWrite(r.Producer)
		isMissing := func(p topic.Partition) bool { return !x.Has(p) }
		if err == nil && r.VerifyOnly && slices.ContainsFunc(r.Partitions, isMissing) {
			err = ErrNotAdded
		}
		if err != nil || r.VerifyOnly {
			return x, false, err
		}
		next := x.withPartitions(r.Partitions, r.Version, nowMs)
		if err := c.memory.admitPartitions(x, next, r.By); err != nil {
			return x, false, err
		}
		changed := x.State != Ongoing || len(next.Partitions) > len(x.Partitions)
		return next, changed || writesRepeats(r.Version), nil
	})
	c.o.Memory.Warn(c.o.Logger, err, r.By)
	errs := make([]error, len(r.Partitions))
	for i, p := range r.Partitions {
		// ErrNotAdded concerns only the partitions that the transaction lacks. Any other error concerns all of them.
		if err != ErrNotAdded || !x.Has(p) {
			errs[i] = err
		}
	}
	return errs
}

// writesRepeats reports whether a request of a transaction version is written even if it changes nothing. Before version
// 2, consecutive transactions have the same epoch. A replaced coordinator would then take a request for a repetition
// from the last transaction that it knows, and only a write shows that it has been replaced.
func writesRepeats(version int16) bool { return version < 2 }

// An EndRequest commits or aborts a transaction.
type EndRequest struct {
	ID       string
	Producer Producer
	Commit   bool
	Version  int16 // transaction version; version 2 bumps the epoch after every transaction
}

// End handles EndTxn, and returns the producer ID and epoch for the next transaction. It returns once PrepareCommit or
// PrepareAbort is committed to the log; the markers are written afterwards. See coordinator.Marker.NeedsSync for the
// aborts that are also synced.
func (c *Coordinator) End(ctx context.Context, r *EndRequest) (Producer, error) {
	x, err := c.changeWithNewID(ctx, r.ID, func(newID int64) transition {
		return func(x Transaction, nowMs int64) (Transaction, bool, error) {
			next, err := x.ended(r, newID, nowMs)
			// A retry for a complete transaction changes nothing, unless it gets a new producer ID or resets a loss.
			changed := next.State != x.State || next.Producer != x.Producer || next.loss != x.loss
			return next, changed || writesRepeats(r.Version), err
		}
	})
	if err != nil {
		return NoProducer, err
	}
	if outcome := (coordinator.Marker{Commit: r.Commit, TransactionVersion: r.Version}); outcome.NeedsSync() {
		// Without a new epoch for the next transaction, its commit would include these records if a power loss took the
		// abort.
		if err := c.o.Sync(ctx, topic.PartitionFor(r.ID, c.o.Partitions())); err != nil {
			return NoProducer, &AppendError{r.ID, err}
		}
	}
	if invariant.Enabled() {
		invariant.Assert(r.checkAcknowledged(x))
	}
	// The producer continues with the ID and epoch that apply once the markers are written.
	return x.completed().Producer, nil
}

// checkAcknowledged checks that EndTxn succeeds only if the committed state x has the outcome that r asks for.
func (r *EndRequest) checkAcknowledged(x Transaction) error {
	want := CompleteAbort
	if r.Commit {
		want = CompleteCommit
	}
	if x.completed().State != want {
		return fmt.Errorf("EndTxn of transactional ID %q succeeds in state %v, which does not lead to %v",
			r.ID, x.State, want)
	}
	return nil
}

// Describe returns the committed state of a transactional ID.
func (c *Coordinator) Describe(ctx context.Context, id string) (Transaction, error) {
	a := c.call(ctx, id, func(s *shard, _ *coordinator.Step, reply func(result)) {
		reply(result{Transaction: s.find(id).Transaction})
	})
	if a.err == nil && a.State == Dead {
		a.err = ErrUnknownID
	}
	return a.Transaction, a.err
}

// List returns this broker's transactions for which wanted returns true, sorted by ID. wanted is called by one
// goroutine at a time, which may not be the caller's.
func (c *Coordinator) List(ctx context.Context, wanted func(*Transaction) bool) ([]Transaction, error) {
	var found []*Transaction // sorting and growing a slice of the large structs would take most of the time
	for _, p := range c.runtime.Partitions() {
		list := func(s *shard, _ *coordinator.Step, reply func([]Transaction)) { reply(s.list(wanted)) }
		some, err := coordinator.Call(ctx, c.runtime, p, coordinator.Early, list)
		if err := c.runtime.ListingError(p, err); err != nil {
			return nil, err
		}
		for i := range some {
			found = append(found, &some[i])
		}
	}
	slices.SortFunc(found, func(a, b *Transaction) int { return strings.Compare(a.ID, b.ID) })
	all := slices.Grow([]Transaction(nil), len(found))
	for _, x := range found {
		all = append(all, *x)
	}
	return all, nil
}

func (s *shard) list(wanted func(*Transaction) bool) (list []Transaction) {
	for _, e := range s.ids {
		// A Dead entry is a new ID whose first write is not committed yet.
		if e.State != Dead && wanted(&e.Transaction) {
			list = append(list, e.Transaction)
		}
	}
	return list
}

// changeWithNewID is like change, for a transition that may need a new producer ID. It allocates the ID outside the
// shard, so that the shard never waits for the controller.
func (c *Coordinator) changeWithNewID(
	ctx context.Context, id string, with func(newID int64) transition,
) (Transaction, error) {
	x, err := c.change(ctx, id, with(-1))
	if err != errNeedsID {
		return x, err
	}
	newID, err := c.o.NewProducerID(ctx)
	if err != nil {
		return x, err
	}
	return c.change(ctx, id, with(newID))
}

// change applies a transition to a transactional ID. It waits up to Options.ConcurrentWait for pending writes and
// markers of that ID, and then returns ErrConcurrent.
func (c *Coordinator) change(ctx context.Context, id string, r transition) (Transaction, error) {
	var timeout <-chan time.Time
	for {
		a := c.call(ctx, id, func(s *shard, step *coordinator.Step, reply func(result)) { s.apply(step, id, r, reply) })
		if a.err != ErrConcurrent {
			return a.Transaction, a.err
		}
		// The request waits here, because clients back off for much longer after CONCURRENT_TRANSACTIONS. One timer
		// limits all rounds together.
		if timeout == nil {
			timeout = time.After(c.o.ConcurrentWait)
		}
		select {
		case <-a.wait:
			continue
		case <-timeout:
		case <-ctx.Done():
		}
		return a.Transaction, ErrConcurrent
	}
}

// call runs a step on the shard that has a transactional ID, and returns its reply. The step may run early.
func (c *Coordinator) call(ctx context.Context, id string, run func(*shard, *coordinator.Step, func(result))) result {
	count := c.o.Partitions()
	switch {
	case id == "" || len(id) > math.MaxInt16: // the key of a record stores the length in 16 bits
		return result{err: ErrInvalidID}
	case count == 0: // __transaction_state does not exist yet
		return result{err: coordinator.ErrNotCoordinator}
	}
	a, err := coordinator.Call(ctx, c.runtime, topic.PartitionFor(id, count), coordinator.Early, run)
	if err != nil && err == ctx.Err() {
		err = coordinator.ErrClosed
	}
	a.err = cmp.Or(err, a.err)
	return a
}
