package web

import (
	"cmp"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	shareSessions          = gauge("kafka_server_sharesessioncache_sharesessionscount", "Share sessions. The limit is group.share.max.share.sessions.")
	shareSessionPartitions = gauge("kafka_server_sharesessioncache_sharepartitionscount", "Partitions of all share sessions.")
	shareDisconnects       = counter("kafka_server_sharesessioncache_sharesessionevictions_total", "Share sessions that ended because their connection was closed.")
	shareAcknowledged      = counter("kafka_server_sharegroupmetrics_recordacknowledgements_total", "Records that share consumers have acknowledged.", "acktype")

	shareWaiting      = gauge("gregor_share_waiting_fetches", "ShareFetch requests that are waiting for records.")
	shareLoaded       = gauge("gregor_share_partitions", "Share partitions that are loaded.")
	shareLoadTimes    = histogram("gregor_share_partition_load_seconds", "Time to read the state of a share partition from its coordinator.")
	shareAcquired     = counter("gregor_share_acquired_records_total", "Records that share consumers have acquired, including redeliveries.")
	shareRedelivered  = counter("gregor_share_redelivered_records_total", "Records that share consumers have acquired with a delivery count above 1.")
	shareExpired      = counter("gregor_share_expired_locks_total", "Records whose acquisition lock expired before they were acknowledged.")
	shareExhausted    = counter("gregor_share_exhausted_records_total", "Records that share groups gave up on because they reached share.delivery.count.limit.")
	shareFailedWrites = counter("gregor_share_state_write_failures_total", "Failed writes to the share coordinator. Their acknowledgements are rolled back.")

	shareRepairs = counter("gregor_share_state_repairs_total",
		"Share partitions whose state was repaired, because the log was truncated or an internal topic had lost records. Records may be delivered again.", "cause")
	shareInFlight = gauge("gregor_share_in_flight_records",
		"Offsets from the start offset to the end offset of a share partition. No new records are delivered while it is at share.partition.max.record.locks."+ifCurrent, "group", "topic", "partition")
	shareLocked = gauge("gregor_share_locked_records", "Records of a share partition that consumers have acquired and not yet acknowledged."+ifCurrent, "group", "topic", "partition")
)

// Shares collects the metrics of the share partitions that this broker leads. The limit on group offsets also applies to
// the series per share partition.
func Shares(m *share.Manager, limits SeriesLimits, current MetadataCurrent) Collector {
	return func(w *metrics.Writer) {
		s, u := m.Stats(), m.Usage()
		records := s.Records()
		w.Single(shareSessions, int64(u.Sessions))
		w.Single(shareSessionPartitions, int64(u.SessionPartitions))
		w.Single(shareDisconnects, s.Disconnects.Load())
		w.Begin(shareAcknowledged)
		for kind, name := range [...]string{share.Gap: "Gap", share.Accept: "Accept", share.Release: "Release", share.Reject: "Reject", share.Renew: "Renew"} {
			w.Int(records.Acknowledged[kind], name)
		}
		w.Single(shareWaiting, int64(u.Waiting))
		w.Single(shareLoaded, int64(len(u.Partitions)))
		w.Begin(shareLoadTimes)
		w.Histogram(&s.LoadTimes)
		w.Single(shareAcquired, records.Acquired)
		w.Single(shareRedelivered, records.Redelivered)
		w.Single(shareExpired, s.ExpiredLocks.Load())
		w.Single(shareExhausted, s.Exhausted.Load())
		w.Single(shareFailedWrites, s.FailedWrites.Load())
		w.Begin(shareRepairs)
		for _, cause := range []string{extension.ShareGroupLost, extension.ShareLogTruncated, extension.ShareStateLost} {
			w.Int(m.Repairs().RepairCount(cause), cause)
		}
		if !current() {
			return
		}

		list := slices.DeleteFunc(u.Partitions, func(p share.PartitionUsage) bool { return len(p.Group) > 255 || !utf8.ValidString(p.Group) })
		slices.SortFunc(list, func(a, b share.PartitionUsage) int {
			return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Partition.Topic, b.Partition.Topic), cmp.Compare(a.Partition.Partition, b.Partition.Partition))
		})
		_, limit := limits()
		each := eachOf(w, list[:min(len(list), limit)], func(p *share.PartitionUsage) []string {
			return []string{p.Group, p.Partition.Topic, strconv.Itoa(int(p.Partition.Partition))}
		})
		each(shareInFlight, func(p *share.PartitionUsage) int64 { return p.InFlight })
		each(shareLocked, func(p *share.PartitionUsage) int64 { return p.Acquired })
	}
}
