package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/storage/diskhealth"
	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A diskWatch tracks the directories that are online but cannot accept writes.
type diskWatch struct {
	monitor *diskhealth.Monitor
	queue   *diskqueue.Queue
	timeout time.Duration // gregor.disk.stall.timeout.ms
	logger  *slog.Logger

	current atomic.Pointer[diskCondition]
	changed chan struct{} // capacity 1

	// These belong to check: the last result of applier.busyAfter, and for how long it has been the same.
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

	metadataStalled bool // see Broker.metadataStalled; it implies stalled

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

// observeDisks routes all file operations through the queue and the monitor.
func (b *Broker) observeDisks(_ context.Context, c *config.Broker) error {
	w := &diskWatch{timeout: c.Milliseconds("gregor.disk.stall.timeout.ms"), logger: b.logger, changed: make(chan struct{}, 1)}
	w.monitor = diskhealth.New(b.fs, append(slices.Clone(c.LogDirs()), metadataDir(c)), w.timeout)
	w.monitor.Awaited = b.awaited
	w.current.Store(&diskCondition{onStall: make(chan struct{})})
	b.disks, b.fs = w, w.monitor.FS()
	b.queueFileOperations(c)
	return nil
}

// watchDisks checks the directories until shutdown.
func (b *Broker) watchDisks(_ context.Context, c *config.Broker) error {
	if !c.IsBroker() {
		b.background("free space check", b.logs.WatchSpace)
	}
	b.background("disk monitor", func(ctx context.Context) {
		defer b.disks.monitor.Wait()
		ticker := time.NewTicker(diskhealth.Interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				b.disks.check(b.logs.Statuses(), b.metadataStalled(), b.applier.busyAfter())
			}
		}
	})
	return nil
}

// metadataStalled reports whether the metadata disk of a cluster's node has not responded for half a session. That is less than
// the stall timeout, because a broker whose metadata is frozen does not notice that it was elected or replaced as a partition's leader.
func (b *Broker) metadataStalled() bool {
	stall, ok := errors.AsType[*quorum.StallError](b.quorum.Stalled())
	return ok && b.mode.Clustered() && stall.Waited > b.timings.MetadataStall
}

// check publishes a new condition if the state of a directory has changed. busyAfter is from applier.busyAfter.
func (w *diskWatch) check(dirs []logdir.Status, metadataStalled bool, busyAfter *metadata.Image) {
	before := w.current.Load()
	next, writable := diskCondition{onStall: before.onStall, stalled: metadataStalled, metadataStalled: metadataStalled}, false
	for _, d := range dirs {
		if d.Err != nil {
			continue
		}
		s := w.monitor.Check(d.Path)
		if s.Slow != "" {
			next.slow = append(next.slow, slowDisk{d.Path, s.Slow})
		}
		if s.Stalled || s.NoSpace || d.Full {
			next.problems = append(next.problems, diskProblem{d.Path, d.ID, s.Stalled})
			next.stalled = next.stalled || s.Stalled
			next.unwritable = next.unwritable || s.Stalled && !d.HoldsLogs
		} else if d.HoldsLogs {
			writable = true
		}
	}
	next.unwritable = next.unwritable || metadataStalled || !writable && len(next.problems) > 0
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
	signal(w.changed)
	w.logChanges(before.problems, next.problems)
	for _, s := range next.slow {
		if !slices.Contains(before.slow, s) {
			w.logger.Warn("a background file operation is slow; check the device and its load", "dir", s.dir, "file", s.file, "waited", w.timeout)
		}
	}
}

// applyOverdue advances time by one check, and reports whether the same metadata change has run for applyTimeout.
func (w *diskWatch) applyOverdue(busyAfter *metadata.Image) bool {
	w.busyFor += diskhealth.Interval
	if busyAfter == nil || busyAfter != w.busyAfter {
		w.busyAfter, w.busyFor = busyAfter, 0
	}
	return w.busyFor >= applyTimeout
}

func (w *diskWatch) logChanges(before, now []diskProblem) {
	for _, p := range now {
		if !slices.Contains(before, p) {
			w.logger.Error("log directory cannot take writes", "dir", p.path, "reason", w.explain(p))
		}
	}
	for _, p := range before {
		if !slices.ContainsFunc(now, func(o diskProblem) bool { return o.path == p.path }) {
			w.logger.Info("log directory is no longer full or stalled", "dir", p.path)
		}
	}
}

// explain returns the cause and the remedy.
func (w *diskWatch) explain(p diskProblem) string {
	if p.stalled {
		return fmt.Sprintf("the disk of log directory %s has stalled: a write or sync did not return within %v (gregor.disk.stall.timeout.ms); check the device and the kernel log", p.path, w.timeout)
	}
	return fmt.Sprintf("the disk of log directory %s is full; free space, enlarge the disk or lower the retention", p.path)
}
