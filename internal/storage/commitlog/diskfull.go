package commitlog

import (
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// A Disk is the state that the logs of one log directory share: the caches, and whether the disk is full. While it is
// full, appends fail with a *DiskFullError, and operations that free space continue.
type Disk struct {
	// Caches are the segment caches. The zero value selects those of the process.
	Caches segment.Caches

	// RollSeed seeds segment.jitter.ms. The same seed, partition and base offset always give the same jitter.
	RollSeed uint64

	// OnLogStart, if not nil, stores the log start after IncrementLogStart has raised it, because the files of
	// the log do not show it. It is called without locks of the log, and IncrementLogStart returns its error.
	OnLogStart func(*Log) error

	// EpochsShowStart is true while the leader epochs of all logs are known to have been written before their old segments
	// were deleted. OnStaleEpochs, if not nil, is called before a log breaks that rule, and must store that it no longer holds.
	EpochsShowStart atomic.Bool
	OnStaleEpochs   func() error

	full       atomic.Bool
	lastConfig atomic.Pointer[Config] // see shareConfig

	makeSyncs sync.Once
	syncs     chan struct{} // holds one token for each sync that FlushTo is running
}

// shareConfig returns an immutable copy of c. Logs that get the same configuration one after another share one copy.
func (d *Disk) shareConfig(c Config) *Config {
	shared := d.lastConfig.Load()
	if shared == nil || *shared != c {
		shared = new(Config)
		*shared = c
		d.lastConfig.Store(shared)
	}
	return shared
}

// SetFull makes the logs reject appends, or accept them again.
func (d *Disk) SetFull(full bool) { d.full.Store(full) }

// Full reports whether the disk is marked as full.
func (d *Disk) Full() bool { return d.full.Load() }

// A DiskFullError reports that the disk is full. It matches ErrStorage, but the log is unchanged and accepts appends
// again when there is space.
type DiskFullError struct {
	Partition topic.Partition
	Op        string // the operation that was rejected or undone
	Err       error  // from the operating system; nil if no write was attempted
}

func (e *DiskFullError) Error() string {
	s := e.Partition.String() + ": " + e.Op + ": disk is full, no space left for records"
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

func (e *DiskFullError) Unwrap() error { return e.Err }

// Is makes the error match ErrStorage.
func (e *DiskFullError) Is(target error) bool { return target == ErrStorage }

// checkDiskSpace returns a *DiskFullError while the disk is full.
func (l *Log) checkDiskSpace() error {
	if l.disk.full.Load() {
		return &DiskFullError{Partition: l.partition, Op: "append"}
	}
	return nil
}
