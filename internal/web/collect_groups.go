package web

import (
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/web/lag"
)

const fromCoordinator = " Reported by the group's coordinator."

var (
	groupSize       = gauge("gregor_group_size", "Members of a group."+ifCurrent, "group", "type", "state")
	groupRebalances = counter("gregor_group_rebalances_total",
		"Events that triggered a rebalance of a group since this broker became its coordinator."+ifCurrent, "group")
	groupOffset = gauge("gregor_group_committed_offset",
		"Offset that a group has committed for a partition. For a share group, it is the start offset."+ifCurrent, "group", "topic", "partition")
	groupLag = gauge("gregor_group_lag_records",
		"Consumer lag: the high watermark minus the committed offset or, if that is higher, the log start offset. It is at least 0. For a share group, it leaves out the records that are acknowledged or archived. Absent if the leader does not respond, and while gregor_metadata_current is 0.", "group", "topic", "partition")
	groupTopicLag = gauge("gregor_group_topic_lag_records",
		"Sum of gregor_group_lag_records over the partitions of a topic, including those without a series. Absent if the lag of one of them is unknown."+ifCurrent, "group", "topic")
	groupDeleted = gauge("gregor_group_deleted_unread_records",
		"Offsets of a topic that were deleted before a group had read them, until the group commits past them. Absent if none are known."+ifCurrent, "group", "topic")
	groupPastEnd = gauge("gregor_group_partitions_past_log_end",
		"Partitions of a topic in which a group's offset is past the leader's high watermark, usually after log truncation. Absent if there are none.", "group", "topic")

	groupWithoutOffsets = gauge("gregor_group_without_offsets",
		"1 for a group that has consumers but no committed offset, so that its lag is unknown. Absent for other groups."+ifCurrent, "group")

	groupUnread = gauge("gregor_group_topic_unsubscribed",
		"1 for a topic in which a group has committed offsets, but to which none of its members subscribes. Absent for other topics, and for groups without members."+ifCurrent, "group", "topic")

	groupsLeftOut = gauge("gregor_groups_without_series",
		"Groups that have no per-group series, because their ID is longer than 255 bytes or not UTF-8, or because the broker coordinates more than 100,000 groups or 2,000,000 offsets.")
	offsetsLeftOut = gauge("gregor_group_offsets_without_series",
		"Committed offsets that have no per-partition series, because the broker has more than gregor.metrics.max.group.offsets. The sums per topic include them.")
	lagUnknown = gauge("gregor_group_lag_unknown_partitions",
		"Partitions whose consumer lag is missing from this scrape, because their leader did not return the end offset in time. The leader is -1 for offline partitions."+ifCurrent, "leader")

	exporterMembers = gauge("kafka_consumergroup_members", "Members of a group."+fromCoordinator, "consumergroup")
	exporterOffset  = gauge("kafka_consumergroup_current_offset",
		"Offset that a group has committed for a partition; -1 if it has committed offsets only for other partitions of the topic."+fromCoordinator, "consumergroup", "topic", "partition")
	exporterOffsetSum = gauge("kafka_consumergroup_current_offset_sum",
		"Sum of kafka_consumergroup_current_offset over all partitions of a topic."+fromCoordinator, "consumergroup", "topic")
	exporterLag = gauge("kafka_consumergroup_lag",
		"Consumer lag as kafka_exporter defines it: the leader's high watermark minus the committed offset, including deleted records; -1 if there is no committed offset. Absent if the leader does not respond."+fromCoordinator, "consumergroup", "topic", "partition")
	exporterLagSum = gauge("kafka_consumergroup_lag_sum",
		"Sum of kafka_consumergroup_lag over the partitions of a topic that have a committed offset. Absent if the lag of one of them is unknown."+fromCoordinator, "consumergroup", "topic")
)

// uncommitted is kafka_exporter's offset and lag of a partition for which a group has committed nothing.
const uncommitted = -1

// Groups collects the metrics of the group coordinator, including consumer lag. It omits the groups while the metadata is
// not current, because other brokers may coordinate them by then.
func Groups(c *group.Coordinator, v *ClusterView, leaders *rpc.EndOffsets, logger *slog.Logger) Collector {
	reader := &lagReader{collector: lag.Collector{
		NodeID: v.NodeID, Metadata: v.Metadata, Groups: c, Replicas: v.Replicas, Leaders: leaders, Logger: logger, Current: v.Current,
		GroupsTimeout: coordinatorTimeout, RemoteTimeout: leaderTimeout, Skip: lacksSeries,
	}}
	return func(w *metrics.Writer) {
		w.Begin(rebalanceTimes)
		w.Histogram(c.RebalanceTimes())
		s := reader.read()
		if !s.Current {
			return
		}
		writeGroupCounts(w, &s.Stats)
		w.Single(groupsLeftOut, int64(s.Stats.NumGroups()-len(s.Groups)))
		w.Begin(lagUnknown)
		for _, leader := range slices.Sorted(maps.Keys(s.Unknown)) {
			w.Int(int64(s.Unknown[leader]), strconv.Itoa(int(leader)))
		}
		_, limit := v.Limits()
		shown := limitOffsets(s.Topics, limit)
		w.Single(offsetsLeftOut, int64(shown.omitted))
		writeGroups(w, s, shown)
		writeExportedGroups(w, s, shown)
		writePastEnd(w, s.Topics)
	}
}

// shownOffsets describes the offsets that get per-partition series.
type shownOffsets struct {
	topics      []lag.GroupTopic
	omitted     int  // committed offsets that are not in topics
	uncommitted bool // the limit leaves room for the partitions without a committed offset
}

// limitOffsets selects at most limit offsets. It selects all of a group's offsets in a topic or none, so that a sum over
// the partitions is never too low.
func limitOffsets(topics []lag.GroupTopic, limit int) (s shownOffsets) {
	s.topics = make([]lag.GroupTopic, 0, len(topics))
	room, partitions := limit, 0
	for _, t := range topics {
		partitions += len(t.Topic.Partitions)
		if len(t.Offsets) > room {
			s.omitted += len(t.Offsets)
			continue
		}
		s.topics, room = append(s.topics, t), room-len(t.Offsets)
	}
	s.uncommitted = partitions <= limit
	return s
}

// writeOffsets writes a family that has a sample for each committed offset, unless value returns noSample. With fill, it
// also has one for each other partition of the same topics.
func writeOffsets(w *metrics.Writer, f *metrics.Family, topics []lag.GroupTopic, fill bool, value func(*lag.Topic, group.Committed) int64) {
	w.Begin(f)
	for _, t := range topics {
		w.Series(t.Group, t.Topic.Name)
		next := int32(0)
		fillTo := func(end int32) {
			for ; fill && next < end; next++ {
				w.Numbered(next, uncommitted)
			}
			next = end + 1
		}
		for _, o := range t.Offsets {
			fillTo(o.Partition)
			if v := value(t.Topic, o); v != noSample {
				w.Numbered(o.Partition, v)
			}
		}
		fillTo(int32(len(t.Topic.Partitions)))
	}
}

func readableLag(t *lag.Topic, o group.Committed) int64 {
	if records, known := t.Lag(o); known {
		return max(0, records)
	}
	return noSample
}

// leaderLag is negative if the group has committed an offset beyond the end of the log.
func leaderLag(t *lag.Topic, o group.Committed) int64 {
	if records, known := t.LagWithDeleted(o); known {
		return records
	}
	return noSample
}

func writeGroups(w *metrics.Writer, s *lag.Snapshot, shown shownOffsets) {
	w.Begin(groupSize)
	for _, d := range s.Groups {
		w.Int(int64(d.Members), d.Group, d.Type, d.State)
	}
	w.Begin(groupWithoutOffsets)
	for _, d := range s.Groups {
		if lag.ConsumesWithoutOffsets(d) {
			w.Int(1, d.Group)
		}
	}
	w.Begin(groupUnread)
	for _, t := range s.Topics {
		if t.Unread {
			w.Int(1, t.Group, t.Topic.Name)
		}
	}
	w.Begin(groupRebalances)
	for _, d := range s.Groups {
		w.Int(int64(d.Rebalances), d.Group)
	}
	writeOffsets(w, groupOffset, shown.topics, false, (*lag.Topic).Offset)
	writeOffsets(w, groupLag, shown.topics, false, readableLag)
	w.Begin(groupTopicLag)
	for _, t := range s.Topics {
		if sum := sumOffsets(t, readableLag); sum != noSample {
			w.Int(sum, t.Group, t.Topic.Name)
		}
	}
	w.Begin(groupDeleted)
	for _, t := range s.Topics {
		if sum := sumOffsets(t, (*lag.Topic).DeletedUnread); sum > 0 {
			w.Int(sum, t.Group, t.Topic.Name)
		}
	}
}

// writePastEnd uses only the end offsets of leaders, because a follower's high watermark can be below a valid offset.
func writePastEnd(w *metrics.Writer, topics []lag.GroupTopic) {
	w.Begin(groupPastEnd)
	for _, t := range topics {
		var count int64
		for _, o := range t.Offsets {
			if records, known := t.Topic.Lag(o); known && records < 0 {
				count++
			}
		}
		if count > 0 {
			w.Int(count, t.Group, t.Topic.Name)
		}
	}
}

func writeExportedGroups(w *metrics.Writer, s *lag.Snapshot, shown shownOffsets) {
	w.Begin(exporterMembers)
	for _, d := range s.Groups {
		w.Int(int64(d.Members), d.Group)
	}
	writeOffsets(w, exporterOffset, shown.topics, shown.uncommitted, (*lag.Topic).Offset)
	writeOffsets(w, exporterLag, shown.topics, shown.uncommitted, leaderLag)
	w.Begin(exporterOffsetSum)
	for _, t := range s.Topics {
		missing := int64(len(t.Topic.Partitions) - len(t.Offsets))
		w.Int(sumOffsets(t, (*lag.Topic).Offset)+missing*uncommitted, t.Group, t.Topic.Name)
	}
	w.Begin(exporterLagSum)
	for _, t := range s.Topics {
		if sum := sumOffsets(t, leaderLag); sum != noSample {
			w.Int(sum, t.Group, t.Topic.Name)
		}
	}
}

// sumOffsets adds up a value of all committed offsets. It returns noSample if one of the values is noSample.
func sumOffsets(t lag.GroupTopic, value func(*lag.Topic, group.Committed) int64) (sum int64) {
	for _, o := range t.Offsets {
		v := value(t.Topic, o)
		if v == noSample {
			return noSample
		}
		sum += v
	}
	return sum
}
