package web

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier"
)

const remoteLogMetrics = "kafka_log_remote_remotelogmanager_"

var (
	remoteCopyBytes      = counter(topicMetrics+"remotecopybytes_total", "Bytes of the segments that were uploaded to tiered storage.", "topic")
	remoteCopyRequests   = counter(topicMetrics+"remotecopyrequests_total", "Attempts to upload a segment.", "topic")
	remoteCopyErrors     = counter(topicMetrics+"remotecopyerrors_total", "Failed attempts to upload a segment.", "topic")
	remoteDeleteRequests = counter(topicMetrics+"remotedeleterequests_total", "Attempts to delete a remote segment.", "topic")
	remoteDeleteErrors   = counter(topicMetrics+"remotedeleteerrors_total", "Failed attempts to delete a remote segment.", "topic")

	remoteCopyLagBytes      = gauge(topicMetrics+"remotecopylagbytes", "Bytes of the sealed segments that this leader has not uploaded."+ifCurrent, "topic")
	remoteCopyLagSegments   = gauge(topicMetrics+"remotecopylagsegments", "Sealed segments that this leader has not uploaded."+ifCurrent, "topic")
	remoteDeleteLagBytes    = gauge(topicMetrics+"remotedeletelagbytes", "Bytes of the remote segments that this leader has yet to delete."+ifCurrent, "topic")
	remoteDeleteLagSegments = gauge(topicMetrics+"remotedeletelagsegments", "Remote segments that this leader has yet to delete."+ifCurrent, "topic")
	remoteLogSize           = gauge(topicMetrics+"remotelogsizebytes",
		"Bytes of the remote segments of the partitions that this broker leads, before compression."+ifCurrent, "topic")
	remoteMetadataCount = gauge(topicMetrics+"remotelogmetadatacount",
		"Remote segments in any state of the partitions that this broker leads."+ifCurrent, "topic")
	remoteSizeTime = gauge(topicMetrics+"remotelogsizecomputationtime",
		"Milliseconds that the last retention checks of the partitions took."+ifCurrent, "topic")

	remoteTasksIdle = gauge(remoteLogMetrics+"remotelogmanagertasksavgidlepercent",
		"Fraction (0 to 1) of remote.log.manager.copier.thread.pool.size that is idle.")
	remoteRetentionPercent = gauge(remoteLogMetrics+"retentionsizeinpercent",
		"Size of a tiered partition that this broker leads, as a percentage of retention.bytes; 0 if that is unlimited."+ifCurrent, "topic", "partition")
	localRetentionPercent = gauge(remoteLogMetrics+"localretentionsizeinpercent",
		"Local size of a tiered partition that this broker leads, as a percentage of local.retention.bytes; 0 if that is unlimited."+ifCurrent, "topic", "partition")

	tierUploadLag = gauge("gregor_tier_upload_lag_seconds",
		"Age of the oldest record that is not uploaded, including the active segment, in the partitions that this broker leads."+ifCurrent, "topic")
	tierThrottled = counter("gregor_tier_copy_throttle_seconds_total", "Time that uploads have waited for remote.log.manager.copy.max.bytes.per.second.")
	tierAbandoned = counter("gregor_tier_abandoned_uploads_total", "Unfinished uploads that this broker has swept after the grace period.")
	tierDeletions = gauge("gregor_tier_deleted_topic_segments", "Remote segments of topics that are no longer in the metadata.")
	tierFailing   = gauge("gregor_tier_failing_partitions", "Partitions whose uploads or remote deletions have been failing for 30 seconds.")
	tierLagging   = gauge("gregor_tier_lagging_partitions", "Partitions whose backlog of uploads has lasted for 10 minutes and has grown.")
	tierStalled   = gauge("gregor_tier_stalled_requests", "Uploads and deletions of objects that have made no progress for 20 seconds.")
	tierFrozen    = gauge("gregor_tier_frozen",
		"1 while this broker stops uploads, deletions or a leader because it cannot match the tier with its disks and metadata.")
	storeFailing  = gauge("gregor_tier_store_failing", "1 while this broker cannot write to the object store or read from it.")
	storeRequests = counter("gregor_tier_store_requests_total",
		"Calls to the object store: put, get, delete or list. Retries within a call are not counted.", "operation")
	storeErrors = counter("gregor_tier_store_errors_total", "Calls to the object store that failed after their retries.", "operation")
)

// Tier collects the metrics of uploads, remote deletions and the object store.
func Tier(m *tier.Manager, limits SeriesLimits, current MetadataCurrent) Collector {
	return func(w *metrics.Writer) {
		stats, status := m.Stats(), m.Status("")
		writeTierCounters(w, &stats)
		if current() {
			writeTierPartitions(w, slices.DeleteFunc(status.Partitions, func(p tier.PartitionStatus) bool { return !p.Leader }), limits)
		}

		w.Begin(remoteTasksIdle)
		w.Float(stats.Idle)
		w.Begin(tierThrottled)
		w.Float(stats.Throttled.Seconds())
		w.Single(tierAbandoned, stats.Abandoned)
		w.Single(tierFailing, int64(stats.Failing))
		w.Single(tierLagging, int64(stats.Lagging))
		w.Single(tierStalled, int64(stats.Stalled))
		var left int64
		for _, d := range status.Deletions {
			left += int64(d.Segments)
		}
		w.Single(tierDeletions, left)
		w.Begin(tierFrozen)
		w.Bool(stats.Disagreements > 0)
		w.Begin(storeFailing)
		w.Bool(stats.StoreFailing)

		type operation struct {
			name string
			*tier.Requests
		}
		s := stats.Store
		each := eachOf(w, []operation{{"put", &s.Puts}, {"get", &s.Gets}, {"delete", &s.Deletes}, {"list", &s.Lists}},
			func(o *operation) []string { return []string{o.name} })
		each(storeRequests, func(o *operation) int64 { return o.Total.Load() })
		each(storeErrors, func(o *operation) int64 { return o.Failed.Load() })
	}
}

func writeTierCounters(w *metrics.Writer, stats *tier.Stats) {
	names := slices.Sorted(maps.Keys(stats.Topics))
	write := func(f *metrics.Family, value func(*tier.Counters) int64) {
		w.Begin(f)
		w.Int(value(stats.Total))
		for _, name := range names {
			w.Int(value(stats.Topics[name]), name)
		}
	}
	write(remoteCopyBytes, func(c *tier.Counters) int64 { return c.CopyBytes.Load() })
	write(remoteCopyRequests, func(c *tier.Counters) int64 { return c.CopyRequests.Load() })
	write(remoteCopyErrors, func(c *tier.Counters) int64 { return c.CopyErrors.Load() })
	write(remoteDeleteRequests, func(c *tier.Counters) int64 { return c.DeleteRequests.Load() })
	write(remoteDeleteErrors, func(c *tier.Counters) int64 { return c.DeleteErrors.Load() })
}

// writeTierPartitions writes the gauges of the partitions that this broker leads, which are sorted by topic.
func writeTierPartitions(w *metrics.Writer, led []tier.PartitionStatus, limits SeriesLimits) {
	type status = tier.PartitionStatus
	var topics [][]status
	for first, i := 0, 1; i <= len(led); i++ {
		if i == len(led) || led[i].Topic != led[first].Topic {
			topics, first = append(topics, led[first:i]), i
		}
	}
	sums := func(f *metrics.Family, value func(*status) int64) {
		sum := func(list []status) (n int64) {
			for i := range list {
				n += value(&list[i])
			}
			return n
		}
		w.Begin(f)
		w.Int(sum(led))
		for _, list := range topics {
			w.Int(sum(list), list[0].Topic)
		}
	}
	sums(remoteCopyLagBytes, func(p *status) int64 { return p.LagBytes })
	sums(remoteCopyLagSegments, func(p *status) int64 { return int64(p.LagSegments) })
	sums(remoteDeleteLagBytes, func(p *status) int64 { return p.DeleteLagBytes })
	sums(remoteDeleteLagSegments, func(p *status) int64 { return int64(p.DeleteLagSegments) })
	sums(remoteLogSize, func(p *status) int64 { return p.RemoteBytes })
	sums(remoteMetadataCount, func(p *status) int64 { return int64(p.MetadataEntries) })
	sums(remoteSizeTime, func(p *status) int64 { return p.RetentionCheck.Milliseconds() })

	w.Begin(tierUploadLag)
	for _, list := range topics {
		var oldest int64
		for i := range list {
			oldest = max(oldest, list[i].LagMs)
		}
		w.Float(float64(oldest)/1000, list[0].Topic)
	}
	each := eachPartition(w, firstPartitions(led, limits), func(p *status) topic.Partition {
		return topic.Partition{Topic: p.Topic, Partition: p.Partition}
	})
	each(remoteRetentionPercent, func(p *status) int64 { return p.RetentionPercent })
	each(localRetentionPercent, func(p *status) int64 { return p.LocalRetentionPercent })
}
