package web

import (
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

var (
	remoteFetchesExpired = counter("kafka_server_delayedremotefetchmetrics_expires_total",
		"Fetches whose wait ended before a read from tiered storage did.")
	remoteLookupsExpired = counter("kafka_server_delayedremotelistoffsetsmetrics_expires_total",
		"Lookups of an offset in tiered storage that timed out.")
	remoteReadTasks = gauge("kafka_log_remote_remotestoragethreadpool_remotelogreadertaskqueuesize",
		"Reads from tiered storage that are running, or whose result waits for a fetch.")
	remoteReadsWaiting = gauge("gregor_tier_reads_waiting",
		"Reads from tiered storage that are queued for the fetch quota or for remote.log.reader.max.pending.tasks.")
	tierUnreadable = gauge("gregor_tier_unreadable_partitions",
		"Partitions with a download that has failed or stalled, and has not succeeded since.")
	tierCorrupt     = gauge("gregor_tier_corrupt_partitions", "Partitions in which reads have found corrupt or missing remote objects.")
	remoteReadTimes = histogram("gregor_tier_read_duration_seconds",
		"Duration of reads from tiered storage that the cache could not serve.")
	remoteThrottleTimes = histogram("gregor_tier_fetch_throttle_seconds",
		"Periods in which remote.log.manager.fetch.max.bytes.per.second stopped reads from tiered storage.")
)

// RemoteReads collects the metrics of reads from tiered storage.
func RemoteReads(r *reader.Reader) Collector {
	return func(w *metrics.Writer) {
		w.Single(remoteFetchesExpired, r.Stats.ExpiredFetches.Load())
		w.Single(remoteLookupsExpired, r.Stats.ExpiredLookups.Load())
		w.Single(remoteReadTasks, int64(r.Tasks()))
		w.Single(remoteReadsWaiting, int64(r.Waiting()))
		health := r.Health()
		w.Single(tierUnreadable, int64(len(health.Failing)))
		w.Single(tierCorrupt, int64(len(health.Corrupt)))
		w.Begin(remoteReadTimes)
		w.Histogram(&r.Stats.ReadTimes)
		w.Begin(remoteThrottleTimes)
		w.Histogram(&r.Stats.ThrottleTimes)
	}
}
