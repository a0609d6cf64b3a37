package sim

import (
	"encoding/json"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// diskFaults are the current faults of a node's disk. They outlast the node's process, and are safe for concurrent use.
type diskFaults struct {
	slow atomic.Pointer[slowness] // the latest fault that makes syncs slow, or nil

	lowSpace atomic.Bool                   // free space is below gregor.disk.reserve.bytes, but writes succeed
	noSpace  atomic.Bool                   // writes fail with ENOSPC
	hang     atomic.Pointer[chan struct{}] // if not nil, syncs block until it is closed
}

// A slowness makes each sync take a time, or less if the fault ends first.
type slowness struct {
	sync  time.Duration
	ended <-chan struct{}
}

// hangSyncs keeps syncs from returning until releaseSyncs.
func (f *diskFaults) hangSyncs() { f.hang.Store(new(make(chan struct{}))) }

func (f *diskFaults) releaseSyncs() {
	if c := f.hang.Swap(nil); c != nil {
		close(*c)
	}
}

// A faultyDisk is a vfs.Mem whose free space the simulation decides.
type faultyDisk struct {
	*vfs.Mem
	faults *diskFaults
}

// Space implements vfs.FS.
func (d faultyDisk) Space(string) (total, free int64, err error) {
	const size = 1 << 40
	if d.faults.lowSpace.Load() || d.faults.noSpace.Load() {
		return size, 0, nil
	}
	return size, size, nil
}

// watchDisk reports each persisted vote to the checker, and applies the disk's faults to an operation.
func (n *node) watchDisk(disk *vfs.Mem, op vfs.Op) error {
	switch op.Kind {
	case vfs.OpRename:
		var state struct{ LeaderEpoch, VotedID int32 }
		if filepath.Base(op.NewName) != checkpoint.QuorumState {
			break
		}
		if b, err := vfs.ReadFile(disk, op.Name, 1<<20); err == nil && json.Unmarshal(b, &state) == nil {
			n.s.checker.voted(n.id, state.LeaderEpoch, state.VotedID)
		}
	case vfs.OpWrite, vfs.OpMkdir:
		if n.faults.noSpace.Load() {
			return syscall.ENOSPC
		}
	case vfs.OpSync:
		if slow := n.faults.slow.Load(); slow != nil && calledFrom(metadataAppend, snapshotClose) {
			select {
			case <-time.After(slow.sync):
			case <-slow.ended:
			}
		}
		if c := n.faults.hang.Load(); c != nil && mayHang(op) {
			<-*c
		}
	}
	return nil
}

// Virtual time stands still while a goroutine waits for a mutex, so only syncs that hold no contended mutex may take time.
// These are the functions that call them.
const (
	metadataAppend = "metalog.(*Log).write"
	snapshotClose  = "metalog.(*snapshotSink).Close"
	segmentSync    = "commitlog.(*syncJob).run"
)

func mayHang(op vfs.Op) bool {
	return calledFrom(metadataAppend, snapshotClose) || strings.Contains(op.Name, "-probe") ||
		strings.HasSuffix(op.Name, ".log") && calledFrom(segmentSync)
}

func calledFrom(functions ...string) bool {
	var callers [64]uintptr
	for frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])]); ; {
		frame, more := frames.Next()
		if slices.ContainsFunc(functions, func(f string) bool { return strings.HasSuffix(frame.Function, f) }) {
			return true
		}
		if !more {
			return false
		}
	}
}
