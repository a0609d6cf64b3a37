package disks

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/diskhealth"
	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Watch tracks the directories that are online but cannot accept writes.
type Watch struct {
	monitor *diskhealth.Monitor
	Queue   *diskqueue.Queue
	timeout time.Duration // gregor.disk.stall.timeout.ms
	logger  *slog.Logger

	current  atomic.Pointer[diskCondition]
	outpaced atomic.Pointer[outpacedDirs]
	changed  chan struct{} // capacity 1; signals a change of either

	// These belong to check: the last result of Node.BusyAfter, and for how long it has been the same.
	busyAfter *metadata.Image
	busyFor   time.Duration
}

// applyTimeout is how long one metadata change may take during a stall before it counts as blocked by that stall.
const applyTimeout = time.Second

// A diskCondition is the immutable result of one check of all directories.
type diskCondition struct {
	problems []diskProblem
	slow     []slowDisk

	// unwritable means that no replica of this broker can be relied on to write: every log directory is full or
	// stalled, or the metadata disk has stalled.
	unwritable bool
	stalled    bool
	onStall    chan struct{} // closed when stalled is true, or becomes true

	metadataStalled bool // see Node.MetadataStalled; it implies stalled

	// frozen is the metadata that the replicas act on while a stall blocks the next change. Otherwise it is nil.
	frozen *metadata.Image
}

// A diskProblem is a directory that is full or stalled.
type diskProblem struct {
	path    string
	id      uuid.UUID
	stalled bool
}

// blocks reports whether the replicas in a directory cannot write.
func (c *diskCondition) blocks(dir uuid.UUID) bool {
	return c.unwritable || slices.ContainsFunc(c.problems, func(p diskProblem) bool { return p.id == dir })
}

// stalledIDs returns the stalled directories of a broker that can write to others.
func (c *diskCondition) stalledIDs() (ids []uuid.UUID) {
	for _, p := range c.problems {
		if p.stalled && !c.unwritable {
			ids = append(ids, p.id)
		}
	}
	return ids
}

// missedRole reports whether a stall keeps a broker from taking up its role in the current leader epoch of a partition.
func (c *diskCondition) missedRole(broker int32, id replicaID, p *metadata.Partition) bool {
	if c.frozen == nil {
		return false
	}
	t := c.frozen.TopicByID(id.topicID)
	if t == nil || int(id.partition) >= len(t.Partitions) {
		return true
	}
	applied := t.Partitions[id.partition]
	return applied.LeaderEpoch != p.LeaderEpoch || !slices.Contains(applied.Replicas, broker)
}

// cause returns why the replicas that the condition blocks are withdrawn.
func (c *diskCondition) cause() controller.WithdrawalCause {
	if len(c.problems) == 0 {
		return controller.MetadataStalled
	}
	return controller.DiskUnwritable
}

// NewWatch returns a Watch of the file operations that go through Queue.FS. The queue limits the threads that the log
// directories occupy. It is above the monitor, so that a long queue on a working disk is not a stall.
func NewWatch(fsys vfs.FS, c *config.Broker, env hostenv.Env, heap int64, logger *slog.Logger, started *component.Stack) *Watch {
	w := &Watch{timeout: c.Milliseconds("gregor.disk.stall.timeout.ms"), logger: logger, changed: make(chan struct{}, 1)}
	w.monitor = diskhealth.New(fsys, append(slices.Clone(c.LogDirs()), c.MetadataLogDir()), w.timeout)
	w.current.Store(&diskCondition{onStall: make(chan struct{})})
	w.outpaced.Store(new(outpacedDirs))
	r := diskqueue.Resources{Heap: heap}
	if env.FS == nil { // otherwise the broker must not depend on the host
		r.CPUs, r.Threads = runtime.GOMAXPROCS(0), memlimit.Threads()
	}
	w.Queue = diskqueue.New(w.monitor.FS(), c.LogDirs(), r)
	started.OnStop("write-back", func(context.Context) error {
		w.Queue.Wait()
		return nil
	})
	return w
}

// A Node is what a Watch reads of its node at each check. None of its functions may wait for a disk.
type Node struct {
	Logs            *logdir.Manager
	MetadataStalled func() bool
	// Standalone means that MetadataStalled is never true, so only a file operation can change the result of a check.
	Standalone bool
	// Applying returns how many metadata changes have been applied, and whether one is being applied.
	Applying func() (applied int64, busy bool)
	// BusyAfter returns the image that the running change starts from, or nil.
	BusyAfter func() *metadata.Image
}

// Run checks the directories until ctx ends.
func (w *Watch) Run(ctx context.Context, n Node) {
	w.monitor.SetAwaited(n.awaited)
	defer w.monitor.Wait()
	for periodic.Wait(ctx, diskhealth.Interval) {
		idle := w.monitor.Idle() // first, so that the check sees the results of all operations
		busyAfter := n.BusyAfter()
		w.check(n.Logs.Statuses(), n.MetadataStalled(), busyAfter)
		if idle && n.Standalone && busyAfter == nil {
			select {
			case <-w.monitor.Used():
			case <-ctx.Done():
			}
		}
	}
}

// Stalled reports whether any disk has stalled.
func (w *Watch) Stalled() bool { return w.current.Load().stalled }

// Full reports whether any disk lacks space.
func (w *Watch) Full() bool {
	return slices.ContainsFunc(w.current.Load().problems, func(p diskProblem) bool { return !p.stalled })
}

// OnStall returns a channel that is closed if a disk has stalled, or when one does.
func (w *Watch) OnStall() <-chan struct{} { return w.current.Load().onStall }

// Problems describes the directories that are full or stalled.
func (w *Watch) Problems() (list []problem.Problem) {
	for _, p := range w.current.Load().problems {
		list = append(list, w.explain(p).InDir(p.path))
	}
	return list
}

// Blocks reports whether the replicas in a log directory cannot write, because a disk is full or stalled.
func (w *Watch) Blocks(dir uuid.UUID) bool { return w.current.Load().blocks(dir) }

// Report returns what a heartbeat says about the disks. While a stall keeps a running broker from taking up new roles,
// that includes the partitions that it acts as the leader of. It takes no lock.
func (w *Watch) Report(replicas *replica.Manager, running bool) lifecycle.Disks {
	c := w.current.Load()
	report := lifecycle.Disks{Unwritable: c.unwritable, MetadataStalled: c.metadataStalled, StalledDirs: c.stalledIDs()}
	if !running || c.frozen == nil && !c.metadataStalled {
		return report
	}
	led := map[uuid.UUID][]int32{}
	replicas.Partitions(func(p *replica.Partition) {
		if p.State().Leading && !replicas.Resigned(p.ID()) {
			led[p.TopicID()] = append(led[p.TopicID()], p.ID().Partition)
		}
	})
	report.FrozenRoles = &controller.FrozenRoles{Led: led}
	return report
}

// check publishes a new condition if the state of a directory has changed. busyAfter is from Node.BusyAfter.
func (w *Watch) check(dirs []logdir.Status, metadataStalled bool, busyAfter *metadata.Image) {
	before := w.current.Load()
	next, writable := diskCondition{onStall: before.onStall, stalled: metadataStalled, metadataStalled: metadataStalled}, false
	for _, d := range dirs {
		if d.Err != nil {
			continue
		}
		s := w.monitor.Check(d.Path)
		if s.Slow != "" || s.SlowSyncs {
			next.slow = append(next.slow, slowDisk{dir: d.Path, id: d.ID, file: s.Slow, syncs: s.SlowSyncs})
		}
		if s.Stalled || s.NoSpace || d.Full {
			next.problems = append(next.problems, diskProblem{d.Path, d.ID, s.Stalled})
			next.stalled = next.stalled || s.Stalled
			next.unwritable = next.unwritable || s.Stalled && !d.HoldsLogs
		} else if d.HoldsLogs {
			writable = true
		}
	}
	noDiskLeft := !writable && len(next.problems) > 0
	next.unwritable = next.unwritable || metadataStalled || noDiskLeft
	if w.applyOverdue(busyAfter) && next.stalled {
		next.frozen = busyAfter
	}
	if next.unwritable == before.unwritable && metadataStalled == before.metadataStalled && next.frozen == before.frozen &&
		slices.Equal(next.problems, before.problems) && slices.Equal(next.slow, before.slow) {
		return
	}
	switch {
	case next.stalled && !before.stalled:
		close(next.onStall)
	case !next.stalled && before.stalled:
		next.onStall = make(chan struct{})
	}
	w.current.Store(new(next))
	component.Signal(w.changed)
	w.logChanges(before.problems, next.problems)
	w.logSlow(before.slow, next.slow)
}

// applyOverdue advances time by one check, and reports whether the same metadata change has run for applyTimeout.
func (w *Watch) applyOverdue(busyAfter *metadata.Image) bool {
	w.busyFor += diskhealth.Interval
	if busyAfter == nil || busyAfter != w.busyAfter {
		w.busyAfter, w.busyFor = busyAfter, 0
	}
	return w.busyFor >= applyTimeout
}

func (w *Watch) logChanges(before, now []diskProblem) {
	for _, p := range now {
		if !slices.Contains(before, p) {
			w.logger.Error("log directory cannot take writes", "dir", p.path, "reason", w.explain(p).String())
		}
	}
	for _, p := range before {
		if !slices.ContainsFunc(now, func(o diskProblem) bool { return o.path == p.path }) {
			w.logger.Info("log directory is no longer full or stalled", "dir", p.path)
		}
	}
}

func (w *Watch) explain(p diskProblem) problem.Problem {
	if p.stalled {
		cause := fmt.Sprintf("the disk of log directory %s has stalled: a write or sync did not return within %v (gregor.disk.stall.timeout.ms)", p.path, w.timeout)
		return problem.DiskStalled.New(cause, "check the device and the kernel log")
	}
	return problem.DiskFull.New(fmt.Sprintf("the disk of log directory %s is full", p.path), "free space, enlarge the disk or lower the retention")
}

// StalledDirs reports for each log directory whether its disk has stalled.
func (w *Watch) StalledDirs(all []logdir.Status) map[string]bool {
	dirs := map[string]bool{}
	for _, d := range all {
		dirs[d.Path] = false
	}
	for _, p := range w.current.Load().problems {
		dirs[p.path] = p.stalled
	}
	return dirs
}
