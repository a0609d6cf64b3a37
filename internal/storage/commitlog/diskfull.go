package commitlog

import (
	"math"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Disk is the state that the logs of one log directory share: the caches, and the free space. An append that
// finds no space fails with a *DiskFullError, and operations that free space continue.
type Disk struct {
	// Caches are the segment caches. The zero value selects those of the process.
	Caches segment.Caches

	// Producers limits the memory of the producer states of all logs of the broker. It may be nil.
	Producers *producer.Pool

	// StartedMs is when the broker started. A batch from before may be the retry of a producer that no snapshot has.
	StartedMs int64

	// Holds decides whether the logs may trust the clock.
	Holds hold.Gate

	// RollSeed seeds segment.jitter.ms. The same seed, partition and base offset always give the same jitter.
	RollSeed uint64

	// OnLogStart, if not nil, stores the log start after IncrementLogStart or retention has raised it, because the
	// files of the log do not show it. It must not take locks of the log. The calling method returns its error, unless
	// the disk is full.
	OnLogStart func(*Log) error

	// EpochsShowStart is true while the leader epochs of all logs are known to have been written before their old
	// segments were deleted. OnStaleEpochs, if not nil, is called before a log breaks that rule, and must store that it
	// no longer holds.
	EpochsShowStart atomic.Bool
	OnStaleEpochs   func() error

	// OnUnsynced, if not nil, is called before a durable log begins to commit records that are not synced. It must store
	// that, and then call AllowUnsynced.
	OnUnsynced func(*Log) error

	// Space, if not nil, admits the appends.
	Space Space

	// FlushTimes, if not nil, records the duration of each flush that has data to write (Kafka class LogFlushStats).
	FlushTimes *metrics.Histogram

	// Journal, if not nil, makes the small appends of durable logs durable. It must be set before a log is opened.
	Journal *journal.Journal

	// State, if not nil, counts and limits the memory of the logs.
	State *statebudget.Ledger

	rollWarned atomic.Int64           // see warnOfPostponedRoll
	lastConfig atomic.Pointer[Config] // see shareConfig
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

// A Space decides which appends a disk has room for. *diskspace.Dir implements it.
type Space interface {
	// Take reports whether size bytes may be written. If so, the caller must pass taken to Done afterwards.
	Take(u diskspace.Use, size int64) (taken int64, ok bool)
	Done(taken int64)
}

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

// takeSpace returns a *DiskFullError unless the disk has room for an append. Otherwise the caller must call spaceDone.
func (l *Log) takeSpace(u diskspace.Use, size int) (taken int64, err error) {
	if l.disk.Space == nil {
		return 0, nil
	}
	taken, ok := l.disk.Space.Take(u, int64(size))
	if !ok {
		return 0, &DiskFullError{Partition: l.partition, Op: "append"}
	}
	return taken, nil
}

func (l *Log) spaceDone(taken int64) {
	if l.disk.Space != nil {
		l.disk.Space.Done(taken)
	}
}

// checkDiskSpace returns a *DiskFullError while the disk is full.
func (l *Log) checkDiskSpace() error {
	_, err := l.takeSpace(diskspace.NewRecords, 0)
	return err
}

// leaderUse returns the purpose of a leader's append to a topic.
func leaderUse(name string, origin record.Origin) diskspace.Use {
	switch {
	case topic.IsBrokerState(name):
		return diskspace.BrokerState
	case origin == record.Coordinator:
		return diskspace.Completion
	}
	return diskspace.NewRecords
}

// followerUse returns the purpose of an append that was fetched in a leader epoch. A copy within the broker has the
// epoch math.MaxInt32.
func followerUse(name string, set []byte, epoch int32) diskspace.Use {
	first, err := record.First(set)
	switch {
	case epoch == math.MaxInt32: // a move between log directories stops together with the producers
		return diskspace.NewRecords
	case err != nil: // there is no batch to classify
		return diskspace.NewRecords
	case topic.IsBrokerState(name):
		return diskspace.BrokerState
	case first.LeaderEpoch() < epoch: // the new leader has no end offset until these records are committed
		return diskspace.Completion
	case first.Size() == len(set) && first.IsControl(): // a single marker, which read_committed consumers wait for
		return diskspace.Completion
	}
	return diskspace.Copies
}
