package web

import (
	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	diskThreads     = gauge("gregor_disk_threads", "File operations in progress. Each occupies a thread.", "logdirectory", "operation")
	diskThreadsMax  = gauge("gregor_disk_threads_max", "The limit on the sum of gregor_disk_threads.")
	diskWaiting     = gauge("gregor_disk_operations_waiting", "File operations that are waiting for a thread.", "logdirectory", "operation")
	diskDelayed     = counter("gregor_disk_operations_delayed_total", "File operations that have had to wait for a thread.", "logdirectory", "operation")
	diskWrittenBack = counter("gregor_disk_write_back_bytes_total", "Bytes of growing files that the broker has asked the kernel to write to disk before a sync.")
)

// DiskQueue collects the use of threads by file operations.
func DiskQueue(q *diskqueue.Queue) Collector {
	return func(w *metrics.Writer) {
		s := q.Stats()
		each := eachOf(w, s.Lanes, func(l *diskqueue.LaneStats) []string { return []string{l.Dir, l.Kind} })
		each(diskThreads, func(l *diskqueue.LaneStats) int64 { return int64(l.Running) })
		each(diskWaiting, func(l *diskqueue.LaneStats) int64 { return int64(l.Waiting) })
		each(diskDelayed, func(l *diskqueue.LaneStats) int64 { return l.Delayed })
		w.Single(diskThreadsMax, int64(s.ThreadsMax))
		w.Single(diskWrittenBack, s.WrittenBack)
	}
}
