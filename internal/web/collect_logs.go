package web

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

var (
	logSize = gauge("kafka_log_log_size",
		"Total size of the segments of a partition, in bytes.", "topic", "partition")
	logStart = gauge("kafka_log_log_logstartoffset", "Log start offset of a partition.", "topic", "partition")
	logEnd   = gauge("kafka_log_log_logendoffset",
		"Log end offset of a partition: the offset of the next record to be appended.", "topic", "partition")
	logSegments = gauge("kafka_log_log_numlogsegments", "Segments in the log of a partition.", "topic", "partition")
	stableLag   = gauge("kafka_cluster_partition_laststableoffsetlag",
		"High watermark minus last stable offset: records that read_committed consumers cannot read yet.", "topic", "partition")
	logsLeftOut = gauge("gregor_partitions_without_samples",
		"Partitions that have no per-partition series, because the broker has more than gregor.metrics.max.partitions.")

	afterCrash = gauge("gregor_started_after_crash",
		"1 if this process has found logs that the previous one did not shut down cleanly, otherwise 0.")

	producerCount = gauge("kafka_server_replicamanager_produceridcount",
		"Producer IDs tracked by the logs of this broker. Updated once a minute.")
	flushTimes = histogram("kafka_log_logflushstats_logflushrateandtimems",
		"Duration of log flushes (fsync) in milliseconds.")
	unsyncedAge = gauge("gregor_log_oldest_unsynced_record_age_seconds",
		"Age of the oldest record that is not yet synced to disk, or 0. A power loss can take the records of this period.")
	logsFailed = gauge("gregor_logs_failed",
		"Logs that reject appends because a write or fsync failed. They stay failed until the broker restarts.")
)

// A logState is a snapshot of the values that are reported for one log. It has no pointers into the log, because
// following them again for each family would miss the CPU cache each time.
type logState struct {
	partition                 topic.Partition
	size, segments            int64
	start, end, lastStableLag int64
}

// logStates reads the logs in several short loops. The processor can then wait for the memory of many logs at once,
// which it cannot in one long loop.
func logStates(logs []*commitlog.Log) []logState {
	states := make([]logState, len(logs))
	for i, l := range logs {
		o := l.Offsets()
		states[i] = logState{l.Partition(), 0, int64(l.NumSegments()), o.LogStart, o.End, max(0, o.HighWatermark-o.LastStable)}
	}
	for i, l := range logs {
		states[i].size = l.Size()
	}
	return states
}

// Logs collects the metrics of the log directories: partitions, disk space, corruption and loading progress.
func Logs(m *logdir.Manager, limits SeriesLimits, remote func() []reader.Corruption, needsOperator func(*discard.Entry) bool) Collector {
	return func(w *metrics.Writer) {
		w.Single(afterCrash, number(m.StartedAfterCrash()))
		dirs := m.Dirs()
		var logs []*commitlog.Log
		for i := range dirs {
			logs = append(logs, dirs[i].Logs...)
		}
		states, corrupt := logStates(logs), corruptionOf(logs)
		corrupt.addRemote(remote())
		failed := 0
		for _, l := range logs {
			if l.Failed() != nil {
				failed++
			}
		}
		sortPartitions(states, func(s logState) topic.Partition { return s.partition })
		shown := firstPartitions(states, limits)
		w.Single(logsLeftOut, int64(len(states)-len(shown)))
		writeLogs(w, shown)
		w.Single(logsFailed, int64(failed))
		w.Single(producerCount, m.ProducerCount())
		w.Begin(unsyncedAge)
		w.Float(oldestUnsynced(logs).Seconds())
		w.Begin(flushTimes)
		w.Histogram(m.FlushTimes())
		corrupt.write(w)
		writeSetAside(w, m.SetAsideEntries(), needsOperator)
		writeScrub(w, m.Scrubber().Progress(), m.Scrubber().Last())
		writeDirs(w, dirs)
		writeSpace(w, m.Spaces())
		writeLoading(w, m.Progress())
	}
}

// oldestUnsynced returns the age of the oldest record that is not on disk.
func oldestUnsynced(logs []*commitlog.Log) (age time.Duration) {
	now := time.Now()
	for _, l := range logs {
		if since, unsynced := l.UnsyncedSince(); unsynced && !l.Durable() { // it has committed none of them
			age = max(age, now.Sub(since))
		}
	}
	return age
}

func writeLogs(w *metrics.Writer, states []logState) {
	each := eachPartition(w, states, func(s *logState) topic.Partition { return s.partition })
	each(logSize, func(s *logState) int64 { return s.size })
	each(logStart, func(s *logState) int64 { return s.start })
	each(logEnd, func(s *logState) int64 { return s.end })
	each(logSegments, func(s *logState) int64 { return s.segments })
	each(stableLag, func(s *logState) int64 { return s.lastStableLag })
}
