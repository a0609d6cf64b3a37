package longrun

import (
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// slowDisks delays file operations of all nodes, and counts those of the background tasks.
type slowDisks struct {
	seek time.Duration // of a read, a write or the sync of a few bytes
	bulk time.Duration // of the sync or the removal of a segment; longer than a client may wait

	busy chan struct{} // capacity 1; signals that a background task is waiting for a disk

	scrubbed, compacted, flushed, removed atomic.Int64
}

// delay is the hook of a vfs.Mem.
func (d *slowDisks) delay(op vfs.Op) error {
	switch {
	case op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".index") && calledFrom("commitlog.(*Log).syncSealed"):
		d.background(&d.flushed, d.bulk) // the flusher may have synced the records of the segment already
	case !strings.Contains(op.Name, ".log"):
	case op.Kind == vfs.OpRead && calledFrom("segment.(*Segment).ScrubPart"):
		d.background(&d.scrubbed, d.seek)
	case op.Kind == vfs.OpRead && calledFrom("segment.(*Segment).verifyRead"):
		time.Sleep(d.seek)
	case op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".cleaned"):
		d.background(&d.compacted, d.seek)
	case op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".cleaned"):
		d.background(&d.compacted, d.bulk)
	case op.Kind == vfs.OpSync && calledFrom("commitlog.(*syncJob).run"):
		time.Sleep(d.bulk) // without a signal, because each probe would then cause the next one
	case op.Kind == vfs.OpSync && calledFrom("metalog.(*Log).write"):
		time.Sleep(d.seek)
	case op.Kind == vfs.OpRemove && calledFrom("logdir.(*deletions).removeDue"):
		d.background(&d.removed, d.bulk)
	}
	return nil
}

func (d *slowDisks) background(count *atomic.Int64, delay time.Duration) {
	count.Add(1)
	select {
	case d.busy <- struct{}{}:
	default:
	}
	time.Sleep(delay)
}

func calledFrom(function string) bool {
	var callers [64]uintptr
	return slices.ContainsFunc(callers[:runtime.Callers(2, callers[:])], func(pc uintptr) bool {
		return strings.HasSuffix(runtime.FuncForPC(pc-1).Name(), function)
	})
}
