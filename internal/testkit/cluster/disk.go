package cluster

import (
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/diskhealth"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/vfs"
)

// ReplaceDisk kills the node if it is running, and gives it an empty disk.
func (n *Node) ReplaceDisk() {
	n.Kill()
	n.Disk = vfs.NewMem()
}

// FailDisk makes the matching file operations return err. A disk has one fault at a time. It lasts until RepairDisk is
// called or the node is killed.
func (n *Node) FailDisk(err error, match func(vfs.Op) bool) {
	n.Disk.SetHook(func(op vfs.Op) error {
		if match(op) {
			return err
		}
		return nil
	})
}

// FillDisk makes writes of log data fail with ENOSPC. The metadata log can still be written.
func (n *Node) FillDisk() {
	n.FailDisk(syscall.ENOSPC, func(op vfs.Op) bool { return op.Kind == vfs.OpWrite && IsLogData(op.Name) })
}

// RepairDisk ends the fault that FailDisk or FillDisk has injected.
func (n *Node) RepairDisk() { n.Disk.SetHook(nil) }

// HangDisk blocks the matching file operations until release is called or the test ends. Virtual time does not advance
// while a goroutine waits for a mutex, so match must not select operations that hold a contended one, such as appends.
func (n *Node) HangDisk(match func(vfs.Op) bool) (release func()) {
	return n.hang(match, func(vfs.Op) error { return nil })
}

// HangLog is HangDisk for the commits of partition 0 of one topic. All other logs keep working.
func (n *Node) HangLog(topic string) (release func()) {
	return n.hang(SyncOf("/"+topic+"-0/00000000000000000000.log"), RefuseJournal)
}

// RefuseJournal is a hook that makes each log sync its own files, so that a fault can hit a single one.
func RefuseJournal(op vfs.Op) error {
	if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, checkpoint.Journal) {
		return syscall.ENOMEM
	}
	return nil
}

// EmptyJournal replays the journal of a node that was killed. The next startup would otherwise repair what a test does to
// the last batches of a segment.
func (n *Node) EmptyJournal() {
	_, err := journal.Replay(n.Disk, "/data", time.Now())
	n.c.Must(err)
}

func (n *Node) hang(match func(vfs.Op) bool, then func(vfs.Op) error) (release func()) {
	released := make(chan struct{})
	n.Disk.SetHook(func(op vfs.Op) error {
		if match(op) {
			<-released
		}
		return then(op)
	})
	release = sync.OnceFunc(func() { close(released) })
	n.c.Cleanup(release)
	return release
}

// SyncOf matches the syncs of files whose path contains text.
func SyncOf(text string) func(vfs.Op) bool {
	return func(op vfs.Op) bool { return op.Kind == vfs.OpSync && strings.Contains(op.Name, text) }
}

// IsLogData reports whether a file holds the records of topics, or is the file that probes the disk's health.
func IsLogData(name string) bool {
	return HoldsRecords(name) || strings.HasSuffix(name, diskhealth.ProbeFile)
}

// HoldsRecords reports whether a file is the journal, or a segment outside the metadata log.
func HoldsRecords(name string) bool {
	isSegment := strings.HasSuffix(name, ".log") && !strings.Contains(name, "__cluster_metadata")
	return isSegment || strings.HasSuffix(name, checkpoint.Journal)
}
