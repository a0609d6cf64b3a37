package startup

import (
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/overlay"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// overlayMemory limits the changes that an overlay keeps in memory.
const overlayMemory = 64 << 20

// NewOverlay returns a view of base on which recovery can run without changing a file. The caller must close it.
func NewOverlay(base vfs.FS) *overlay.FS {
	return overlay.New(overlay.Options{Base: base, MemoryMax: overlayMemory, TempFS: vfs.OS, TempDir: os.TempDir()})
}

// ProducerIDExpiration is the default of producer.id.expiration.ms. Without it, a snapshot that omits an expired producer
// would look corrupt, and a replay would keep the producers of the whole log.
const ProducerIDExpiration = 24 * time.Hour

// LogOptions returns the options with which a broker would load a partition, except for the file system. assignment is
// nil if it is unknown. The log has its own descriptor cache.
func (d *Dir) LogOptions(p topic.Partition, config commitlog.Config, assignment *metadata.Partition) commitlog.Options {
	start, hasStart := d.Effective[checkpoint.LogStartOffsets][p]
	o := commitlog.Options{
		Dir:             d.File(p.String()),
		Partition:       p,
		Config:          config,
		Clean:           d.Clean,
		Durable:         d.marker.Durable(p.Topic),
		SizesAtShutdown: d.Sizes[p],
		RecoveryPoint:   d.Offset(checkpoint.RecoveryPoints, p),
		HighWatermark:   d.Offset(checkpoint.HighWatermarks, p),
		LogStartOffset:  max(start, 0),
		LogStartKnown:   hasStart && start >= 0,
		Disk:            &commitlog.Disk{Caches: segment.NewCaches(), Producers: producer.ProcessPool()},

		ProducerIDExpiration: ProducerIDExpiration,
	}
	// Replicated stays false, because no other replica could return a batch that is given up here.
	if assignment != nil {
		o.NextEpoch = assignment.LeaderEpoch + 1
	}
	o.Disk.EpochsShowStart.Store(d.Clean || d.marker.EpochsShowStart)
	return o
}

// Config derives the settings that affect recovery. The broker's defaults are unknown, so the checkpoints count too:
// only a compacted log has a cleaner offset, and only a tiered one has a log start offset of 0. configs and
// assignment come from the metadata, and are nil if they are unknown.
func (d *Dir) Config(p topic.Partition, configs map[string]string, assignment *metadata.Partition) commitlog.Config {
	value := func(key string) string { return strings.ToLower(strings.TrimSpace(configs[key])) }
	_, wasCleaned := d.Stored[checkpoint.CleanerOffsets][p]
	isCoordinators := p.Topic == topic.ConsumerOffsets || p.Topic == topic.TransactionState
	start, hasStart := d.Effective[checkpoint.LogStartOffsets][p]
	looksTiered := assignment == nil && hasStart && start == 0

	c := commitlog.DefaultConfig()
	c.Compact = wasCleaned || isCoordinators || strings.Contains(value("cleanup.policy"), "compact")
	c.Tiered = looksTiered || value("remote.storage.enable") == "true"
	c.DeleteOnDisable = value("remote.log.delete.on.disable") == "true"
	if value("flush.messages") == "1" {
		c.FlushMessages = 1 // only for the losses that releases before 0.5 have recorded
	}
	if interval, err := strconv.Atoi(value("index.interval.bytes")); err == nil && interval > 0 {
		c.IndexIntervalBytes = interval
	}
	return c
}
