package broker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// observeDisks routes all file operations through the disk monitor and the queue.
func (b *Broker) observeDisks(_ context.Context, c *config.Broker) error {
	b.disks = disks.NewWatch(b.fs, c, b.env, b.pools.Heap(), b.logger, &b.started)
	b.fs = b.disks.Queue.FS()
	return nil
}

// countDiskSpace routes all writes through the ledger of disk space. It must follow observeDisks, so that the monitor sees
// only the errors of the disks, and its probes do not use the reserve file.
func (b *Broker) countDiskSpace(_ context.Context, c *config.Broker) error {
	b.space = diskspace.New(b.fs, append([]string{c.MetadataLogDir()}, c.LogDirs()...), c.Long("gregor.disk.reserve.bytes"))
	b.fs = b.space.FS()
	return nil
}

// metadataSpace returns the account of the directory that holds the metadata log.
func (b *Broker) metadataSpace(c *config.Broker) *diskspace.Dir {
	return b.space.Dir(filepath.Clean(c.MetadataLogDir()))
}

// watchDisks checks the directories until shutdown.
func (b *Broker) watchDisks(_ context.Context, c *config.Broker) error {
	if !c.IsBroker() {
		b.started.Background("free space check", b.logs.WatchSpace)
	}
	node := disks.Node{Logs: b.logs, MetadataStalled: b.metadataStalled, Standalone: !b.mode.Clustered(), Applying: b.applier.Running, BusyAfter: b.applier.BusyAfter}
	b.started.Background("disk monitor", func(ctx context.Context) { b.disks.Run(ctx, node) })
	return nil
}

// metadataStalled reports whether the metadata disk of a cluster's node has not responded for half a session. That is less than
// the stall timeout, because a broker whose metadata is frozen does not notice that it was elected or replaced as a partition's leader.
func (b *Broker) metadataStalled() bool {
	stall, ok := errors.AsType[*quorum.StallError](b.quorum.Stalled())
	return ok && b.mode.Clustered() && stall.Waited > b.timings.MetadataStall
}

// syncTimes implements api.Deps.SyncTimes.
func (b *Broker) syncTimes() map[uuid.UUID]time.Duration { return b.disks.SyncTimes(b.logs.Statuses()) }

// spoolDirs returns the log directories that can take new records. There are none before the broker serves its clients.
func (b *Broker) spoolDirs() (paths []string) {
	if b.server.Load() == nil || b.isReadOnly() {
		return nil
	}
	for _, d := range b.logs.Statuses() {
		writable := d.Err == nil && !d.Full && !b.disks.Blocks(d.ID)
		if d.HoldsLogs && writable {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// reconfigureLogs applies the log manager's dynamic settings.
func (b *Broker) reconfigureLogs() {
	b.logs.Reconfigure(logdir.BrokerConfig(b.settings.Now()))
	b.directories.Cordon(b.logs.CordonedIDs())
}

// dirFailed reports a failed directory to the controller, or fails the broker if no directory is left.
func (b *Broker) dirFailed(path string, id uuid.UUID, err error) {
	for _, d := range b.logs.Dirs() {
		if d.Online {
			b.directories.Failed(id)
			return
		}
	}
	b.fail(fmt.Errorf("all log directories are offline; the last to fail was %s: %w", path, err))
}
