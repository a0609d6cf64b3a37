package group

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// ShareStates is the client of the share coordinator. Its methods block, and may be called concurrently.
type ShareStates interface {
	Initialize(ctx context.Context, k sharestate.Key, stateEpoch int32, startOffset int64) error
	Read(ctx context.Context, k sharestate.Key, leaderEpoch int32) (sharestate.State, error)
	Summary(ctx context.Context, k sharestate.Key) (sharestate.State, error)
	Delete(ctx context.Context, k sharestate.Key) error
	RecordRepair(extension.ShareRepair)
}

const (
	// shareCallsMax limits the concurrent calls of one operation to the share coordinator. Concurrent calls share
	// requests and appends.
	shareCallsMax = 256
	// shareWorkersMax limits the goroutines of all operations together, but each operation has at least one.
	shareWorkersMax = 512
	// shareCallsTimeout limits all calls of one operation together. It is below the request timeout of clients.
	shareCallsTimeout = 25 * time.Second
)

// callShareStates runs call for the indexes below n, concurrently, and returns the error of each.
func (o *shared) callShareStates(ctx context.Context, n int, call func(ctx context.Context, i int) error) []error {
	ctx, cancel := context.WithTimeout(ctx, shareCallsTimeout)
	defer cancel()
	errs := make([]error, n)
	var next atomic.Int64
	var wg sync.WaitGroup
	for worker := range min(n, shareCallsMax) {
		if worker > 0 && o.shareWorkers.Load() >= shareWorkersMax {
			break
		}
		o.shareWorkers.Add(1)
		wg.Go(func() {
			defer o.shareWorkers.Add(-1)
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				errs[i] = sharestate.ErrCoordinatorNotAvailable
				if o.ShareStates == nil || ctx.Err() != nil {
					continue
				}
				if err := call(ctx, i); err == nil || ctx.Err() == nil {
					errs[i] = err
				}
			}
		})
	}
	wg.Wait()
	return errs
}

// callByTopic is callShareStates for the partitions in list. It returns the first error of each topic that has one.
func (o *shared) callByTopic(ctx context.Context, group string, list []sharegroup.Partitions, call func(context.Context, sharestate.Key) error) map[uuid.UUID]error {
	var keys []sharestate.Key
	for _, p := range list {
		for _, index := range p.Indexes {
			keys = append(keys, sharestate.Key{Group: group, TopicID: p.Topic.ID, Partition: index})
		}
	}
	failed := map[uuid.UUID]error{}
	for i, err := range o.callShareStates(ctx, len(keys), func(ctx context.Context, i int) error { return call(ctx, keys[i]) }) {
		if id := keys[i].TopicID; err != nil && failed[id] == nil {
			failed[id] = err
		}
	}
	return failed
}

// A shareTask is an operation on the state of a group's share partitions: initializing, altering or deleting it. A group
// has one at a time, because the share coordinator could otherwise apply them in any order.
type shareTask struct {
	began  time.Time
	done   chan struct{}      // closed when the task has ended, or the shard has stopped
	cancel context.CancelFunc // ends the task's calls; nil if they use the shard's context
}

func (sg *shareGroup) beginTask(now time.Time, cancel context.CancelFunc) *shareTask {
	sg.task = &shareTask{now, make(chan struct{}), cancel}
	return sg.task
}

// endTask ends the group's task, if it has one.
func (sg *shareGroup) endTask() {
	if t := sg.task; t != nil {
		if t.cancel != nil {
			t.cancel()
		}
		close(t.done)
		sg.task = nil
	}
}

// age returns how long the task has been running, or 0 if t is nil.
func (t *shareTask) age(now time.Time) time.Duration {
	if t == nil {
		return 0
	}
	return now.Sub(t.began)
}

// maybeInitialize adds to a change that the subscribed partitions without state are being initialized. It returns a
// callback for the change's write, which calls the share coordinator, or nil if nothing is to be done now. Heartbeats
// drive the retries, so a group without members has no timer.
func (s *Shard) maybeInitialize(step *coordinator.Step, change shareChange) writeCallback {
	g, sg := change.g, change.sg
	if !sg.Incomplete() || sg.task != nil || step.Now.Before(sg.retryAt) {
		return nil
	}
	listed := map[uuid.UUID]sharegroup.Topic{}
	for _, t := range sg.Topics() {
		listed[t.ID] = t
	}
	list := change.InitializeSubscribed()
	if len(list) == 0 {
		return nil
	}
	if step.Postpone(true) { // the write of the change undoes it
		return nil
	}
	epoch, starts := sg.Epoch, map[uuid.UUID]int64{}
	for _, p := range list {
		starts[p.Topic.ID] = sg.StartOffset(p.Topic.ID)
	}
	sg.beginTask(step.Now, nil)
	return func(step *coordinator.Step, err error) {
		if err != nil {
			sg.endTask()
			return
		}
		var failed map[uuid.UUID]error
		step.Go(func(ctx context.Context, _ int32) {
			failed = s.o.callByTopic(ctx, g.id, list, func(ctx context.Context, k sharestate.Key) error {
				return s.initializeOrAdopt(ctx, k, listed[k.TopicID], epoch, starts[k.TopicID])
			})
		}, func(step *coordinator.Step) { s.endInitialize(step, g, list, failed) })
	}
}

// endInitialize records the topics whose partitions were all initialized. The others are retried as a whole, because
// the remaining partitions would otherwise count as added later, and start at offset 0.
func (s *Shard) endInitialize(step *coordinator.Step, g *group, list []sharegroup.Partitions, failed map[uuid.UUID]error) {
	change := s.beginShareChange(g)
	var initialized []sharegroup.Partitions
	var firstErr error
	for _, p := range list {
		switch err := failed[p.Topic.ID]; {
		case change.sg.Topic(p.Topic.ID).ID.IsZero(): // the topic has been deleted
		case err == nil:
			initialized = append(initialized, p)
		default:
			firstErr = cmp.Or(firstErr, err)
		}
	}
	change.EndInitialize(initialized)
	s.writeShareChange(step, change, func(step *coordinator.Step, err error) {
		sg := change.sg
		sg.endTask()
		if sg.initErr = cmp.Or(err, firstErr); sg.initErr == nil {
			sg.backoff = 0
			return
		}
		sg.backoff = min(max(2*sg.backoff, shareIntervalMin), s.cfg.ShareRetryMax)
		sg.retryAt = step.Now.Add(sg.backoff)
		s.log.Warn("failed to initialize share partitions; they are not assigned until a retry succeeds", "group", g.id, "backoff", sg.backoff, "err", sg.initErr)
	})
}

// A shareOperation is an administrator's change of the share partitions of a group that has no members.
type shareOperation struct {
	creates bool                      // the group is created if it does not exist
	begin   func(shareChange)         // records the intention, in a step of the shard
	work    func(ctx context.Context) // calls the share coordinator
	end     func(shareChange)         // records the outcome, in a step of the shard
}

// runShareOperation runs an operation as the group's task. It first waits for the current task, if there is one.
func (c *Coordinator) runShareOperation(ctx context.Context, id string, op shareOperation) error {
	type begun struct {
		own, other *shareTask // both are nil if nothing is to be done
		err        error
	}
	work, cancel := context.WithCancel(ctx)
	defer cancel()
	steps := context.WithoutCancel(ctx) // a task that has begun must be ended
	for {
		b, err := callNamedGroup(steps, c, id, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func(begun)) {
			g, err := s.findShareGroup(id, op.creates)
			switch sg := membershipOf[*shareGroup](g); {
			case err != nil:
				reply(begun{err: err})
			case g.size() > 0:
				reply(begun{err: ErrNonEmptyGroup})
			case sg != nil && sg.task != nil:
				reply(begun{other: sg.task})
			default:
				s.beginShareOperation(step, g, op, cancel, func(t *shareTask, err error) { reply(begun{own: t, err: err}) })
			}
		})
		switch {
		case b.own != nil:
			op.work(work)
			return c.endShareOperation(steps, id, b.own, op)
		case b.other == nil:
			return cmp.Or(err, b.err)
		}
		select {
		case <-b.other.done:
		case <-ctx.Done():
			return coordinator.ErrClosed
		}
	}
}

// beginShareOperation writes the intention of an operation, and replies with its task. It must run exclusively.
func (s *Shard) beginShareOperation(step *coordinator.Step, g *group, op shareOperation, cancel context.CancelFunc, reply func(*shareTask, error)) {
	change := s.beginShareChange(g)
	change.exempt = !op.creates // a deletion
	op.begin(change)
	if len(change.Records) == 0 {
		s.undo(change.applied())
		reply(nil, nil)
		return
	}
	s.writeShareChange(step, change, func(step *coordinator.Step, err error) {
		if err != nil {
			reply(nil, err)
			return
		}
		reply(change.sg.beginTask(step.Now, cancel), nil)
	})
}

func (c *Coordinator) endShareOperation(ctx context.Context, id string, t *shareTask, op shareOperation) error {
	rejection, err := callGroup(ctx, c, id, coordinator.Shared, func(s *Shard, step *coordinator.Step, reply func(error)) {
		g := s.groups[id]
		if sg := membershipOf[*shareGroup](g); sg == nil || sg.task != t { // the shard has been loaded again
			reply(coordinator.ErrNotCoordinator)
			return
		}
		change := s.beginShareChange(g)
		change.exempt = true
		op.end(change)
		s.writeShareChange(step, change, func(_ *coordinator.Step, err error) {
			change.sg.endTask()
			reply(err)
		})
	})
	return cmp.Or(err, rejection)
}
