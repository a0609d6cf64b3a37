package web

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

const (
	cleanerMetrics        = "kafka_log_logcleaner_"
	cleanerManagerMetrics = "kafka_log_logcleanermanager_"
)

var (
	cleanerDead = gauge(cleanerMetrics+"deadthreadcount",
		"Log cleaner threads that have terminated unexpectedly.")
	cleanerRecopy = gauge(cleanerMetrics+"cleaner_recopy_percent",
		"Bytes written as a percentage of bytes read, over the latest compaction of each cleaner thread and the latest forced compaction.")
	cleanerMaxTime = gauge(cleanerMetrics+"max_clean_time_secs",
		"Longest duration among the latest compaction of each cleaner thread and the latest forced compaction.")
	cleanerUtilization = gauge(cleanerMetrics+"max_buffer_utilization_percent",
		"Highest offset map utilization among the latest compaction of each cleaner thread and the latest forced compaction.")
	cleanerMaxDelay = gauge(cleanerMetrics+"max_compaction_delay_secs",
		"Longest time by which a log has exceeded max.compaction.lag.ms.")
	cleanerMaxDirty = gauge(cleanerManagerMetrics+"max_dirty_percent",
		"Highest dirty ratio of any compacted log, in percent.")
	cleanerSinceChoice = gauge(cleanerManagerMetrics+"time_since_last_run_ms",
		"Milliseconds since the cleaner last checked which logs need compaction; -1 before the first check.")
	cleanerUncleanable = gauge(cleanerManagerMetrics+"uncleanable_partitions_count",
		"Partitions that are marked uncleanable because their compaction failed.", "logdirectory")
	cleanerUncleanableB = gauge(cleanerManagerMetrics+"uncleanable_bytes",
		"Dirty bytes in uncleanable partitions.", "logdirectory")
	cleanerThreads   = gauge("gregor_cleaner_threads", "Log cleaner threads.")
	cleanerCleanings = counter("gregor_cleaner_cleanings_total",
		"Compaction runs by outcome: done, aborted or failed.", "outcome")
	cleanerBytesRead = counter("gregor_cleaner_read_bytes_total",
		"Bytes that compaction read while rewriting segments.")
	cleanerBytesWritten = counter("gregor_cleaner_written_bytes_total", "Bytes that compaction wrote.")
	cleanerRecordsRead  = counter("gregor_cleaner_records_read_total", "Records that compaction read.")
	cleanerRecordsKept  = counter("gregor_cleaner_records_kept_total", "Records that compaction retained.")
	cleanerRemoved      = counter("gregor_cleaner_removed_records_total",
		"Records that compaction removed, by reason.", "reason")
	cleanerSkipped = gauge("gregor_cleaner_skipped_partitions",
		"Compacted logs that were not due for compaction at the cleaner's last check, by reason.", "reason")
	cleanerNext = gauge("gregor_cleaner_next_dirty_ratio",
		"Dirty ratio of the partition that the cleaner selected most recently.", "partition")
	cleanerProgress = gauge("gregor_cleaner_progress_ratio",
		"Completed fraction (0 to 1) of the current phase of a cleaner thread.", "thread", "partition", "phase")
	cleanerBytesPerSecond = gauge("gregor_cleaner_bytes_per_second",
		"Read rate of a cleaner thread.", "thread", "partition")
)

// Cleaner collects the metrics of log compaction.
func Cleaner(m *cleaner.Manager) Collector {
	return func(w *metrics.Writer) {
		s := m.Stats()
		float := func(f *metrics.Family, value float64) {
			w.Begin(f)
			w.Float(value)
		}
		w.Single(cleanerThreads, int64(len(s.Threads)))
		w.Single(cleanerDead, int64(s.DeadThreads))
		float(cleanerRecopy, 100*s.RecopyRatio)
		float(cleanerMaxTime, s.MaxCleanTime.Seconds())
		float(cleanerUtilization, 100*s.MaxUtilization)
		float(cleanerMaxDelay, s.MaxCompactionDelay.Seconds())
		float(cleanerMaxDirty, 100*s.MaxDirtyRatio)
		w.Single(cleanerSinceChoice, max(-1, int64(s.SinceLastChoice/time.Millisecond)))
		writeByLabel(w, cleanerUncleanable, s.Uncleanable)
		writeByLabel(w, cleanerUncleanableB, s.UncleanableBytes)
		writeByLabel(w, cleanerSkipped, s.Skipped)
		w.Begin(cleanerNext)
		if s.Next != nil {
			w.Float(s.Next.DirtyRatio, s.Next.Partition)
		}
		writeCleanerTotals(w, &s.Totals)
		writeCleanerThreads(w, s.Threads)
	}
}

// writeByLabel writes a sample for each key, in order.
func writeByLabel[K ~string, V int | int64](w *metrics.Writer, f *metrics.Family, values map[K]V) {
	w.Begin(f)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		w.Int(int64(values[key]), string(key))
	}
}

func writeCleanerTotals(w *metrics.Writer, t *cleaner.Totals) {
	w.Begin(cleanerCleanings)
	w.Int(t.Cleanings, "done")
	w.Int(t.Aborted, "aborted")
	w.Int(t.Failed, "failed")
	w.Single(cleanerBytesRead, t.BytesRead)
	w.Single(cleanerBytesWritten, t.BytesWritten)
	w.Single(cleanerRecordsRead, t.RecordsRead)
	w.Single(cleanerRecordsKept, t.RecordsKept)
	w.Begin(cleanerRemoved)
	w.Int(t.Removed.Superseded, "superseded")
	w.Int(t.Removed.Tombstones, "tombstone")
	w.Int(t.Removed.Aborted, "aborted")
	w.Int(t.Removed.Keyless, "keyless")
	w.Int(t.Removed.Markers, "marker")
}

func writeCleanerThreads(w *metrics.Writer, threads []cleaner.ThreadStats) {
	w.Begin(cleanerProgress)
	for i := range threads {
		if t := &threads[i]; t.Partition != "" {
			w.Float(done(&t.Progress), strconv.Itoa(i), t.Partition, t.Progress.Phase)
		}
	}
	w.Begin(cleanerBytesPerSecond)
	for i := range threads {
		if t := &threads[i]; t.Partition != "" {
			w.Float(t.Progress.BytesPerSecond, strconv.Itoa(i), t.Partition)
		}
	}
}

// done returns the completed fraction of the current phase.
func done(p *cleaner.ProgressReport) float64 {
	read, total := p.ReadBytes, p.ReadTotal
	if p.Phase == "map" {
		read, total = p.MapBytes, p.MapTotal
	}
	if total <= 0 {
		return 0
	}
	return float64(read) / float64(total)
}
