package web

import (
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

const fromCoordinator = " Reported by the group's coordinator."

var (
	groupSize       = gauge("gregor_group_size", "Members of a group.", "group", "type", "state")
	groupRebalances = counter("gregor_group_rebalances_total",
		"Events that triggered a rebalance of a group since this broker became its coordinator.", "group")
	groupOffset = gauge("gregor_group_committed_offset",
		"Offset that a group has committed for a partition. For a share group, it is the start offset.", "group", "topic", "partition")
	groupLag = gauge("gregor_group_lag_records",
		"Consumer lag: the high watermark minus the committed offset, and at least 0. For a share group, it is the number of records that are neither acknowledged nor archived. If the leader does not respond, the high watermark is that of the coordinator's replica, if it has one.", "group", "topic", "partition")
	groupPastEnd = gauge("gregor_group_partitions_past_log_end",
		"Partitions of a topic in which a group's offset is past the leader's high watermark, usually after log truncation. Absent if there are none.", "group", "topic")

	groupsLeftOut = gauge("gregor_groups_without_series",
		"Groups that have no per-group series, because their ID is longer than 255 bytes or not UTF-8, or because the broker coordinates more than 100,000 groups or 2,000,000 offsets.")
	offsetsLeftOut = gauge("gregor_group_offsets_without_series",
		"Committed offsets that have no per-partition series, because the broker has more than gregor.metrics.max.group.offsets. The sums per topic include them.")
	lagUnknown = gauge("gregor_group_lag_unknown_partitions",
		"Partitions whose consumer lag is missing from this scrape, because their leader did not return the end offset in time. The leader is -1 for offline partitions.", "leader")

	exporterMembers = gauge("kafka_consumergroup_members", "Members of a group."+fromCoordinator, "consumergroup")
	exporterOffset  = gauge("kafka_consumergroup_current_offset",
		"Offset that a group has committed for a partition; -1 if it has committed offsets only for other partitions of the topic."+fromCoordinator, "consumergroup", "topic", "partition")
	exporterOffsetSum = gauge("kafka_consumergroup_current_offset_sum",
		"Sum of kafka_consumergroup_current_offset over all partitions of a topic."+fromCoordinator, "consumergroup", "topic")
	exporterLag = gauge("kafka_consumergroup_lag",
		"Consumer lag: the leader's high watermark minus the committed offset; -1 if there is no committed offset. Absent if the leader does not respond."+fromCoordinator, "consumergroup", "topic", "partition")
	exporterLagSum = gauge("kafka_consumergroup_lag_sum",
		"Consumer lag, summed over the partitions of a topic that have a committed offset. Absent if the lag of one of them is unknown."+fromCoordinator, "consumergroup", "topic")
)

// uncommitted is kafka_exporter's offset and lag of a partition for which a group has committed nothing.
const uncommitted = -1

// Groups collects the metrics of the group coordinator, including consumer lag.
func Groups(c *group.Coordinator, v *ClusterView, leaders *rpc.EndOffsets, logger *slog.Logger) Collector {
	reader := &lagReader{view: v, groups: c, leaders: leaders, logger: logger}
	return func(w *metrics.Writer) {
		s := reader.read()
		writeGroupCounts(w, &s.stats)
		w.Begin(rebalanceTimes)
		w.Histogram(c.RebalanceTimes())
		w.Single(groupsLeftOut, int64(s.stats.NumGroups()-len(s.groups)))
		w.Begin(lagUnknown)
		for _, leader := range slices.Sorted(maps.Keys(s.unknown)) {
			w.Int(int64(s.unknown[leader]), strconv.Itoa(int(leader)))
		}
		_, limit := v.Limits()
		shown := limitOffsets(s.topics, limit)
		w.Single(offsetsLeftOut, int64(shown.omitted))
		writeGroups(w, s, shown, v.Replicas)
		if s.current {
			writeExportedGroups(w, s, shown)
			writePastEnd(w, s.topics)
		}
	}
}

// shownOffsets describes the offsets that get per-partition series.
type shownOffsets struct {
	topics      []groupTopic
	omitted     int  // committed offsets that are not in topics
	uncommitted bool // the limit leaves room for the partitions without a committed offset
}

// limitOffsets selects at most limit offsets. It selects all of a group's offsets in a topic or none, so that a sum over
// the partitions is never too low.
func limitOffsets(topics []groupTopic, limit int) (s shownOffsets) {
	s.topics = make([]groupTopic, 0, len(topics))
	room, partitions := limit, 0
	for _, t := range topics {
		partitions += len(t.topic.ends)
		if len(t.offsets) > room {
			s.omitted += len(t.offsets)
			continue
		}
		s.topics, room = append(s.topics, t), room-len(t.offsets)
	}
	s.uncommitted = partitions <= limit
	return s
}

// writeOffsets writes a family that has a sample for each committed offset, unless value returns noSample. With fill, it
// also has one for each other partition of the same topics.
func writeOffsets(w *metrics.Writer, f *metrics.Family, topics []groupTopic, fill bool, value func(*topicEnds, group.Committed) int64) {
	w.Begin(f)
	for _, t := range topics {
		w.Series(t.group, t.topic.Name)
		next := int32(0)
		fillTo := func(end int32) {
			for ; fill && next < end; next++ {
				w.Numbered(next, uncommitted)
			}
			next = end + 1
		}
		for _, o := range t.offsets {
			fillTo(o.Partition)
			if v := value(t.topic, o); v != noSample {
				w.Numbered(o.Partition, v)
			}
		}
		fillTo(int32(len(t.topic.ends)))
	}
}

func committedOffset(_ *topicEnds, o group.Committed) int64 { return o.Offset }

// lag is negative if the group has committed an offset beyond the end of the log.
func lag(t *topicEnds, o group.Committed) int64 {
	if end := t.ends[o.Partition]; end != noSample {
		return end - o.Offset - int64(o.Complete)
	}
	return noSample
}

func writeGroups(w *metrics.Writer, s *lagSnapshot, shown shownOffsets, replicas *replica.Manager) {
	w.Begin(groupSize)
	for _, d := range s.groups {
		w.Int(int64(d.Members), d.Group, d.Type, d.State)
	}
	w.Begin(groupRebalances)
	for _, d := range s.groups {
		w.Int(int64(d.Rebalances), d.Group)
	}
	writeOffsets(w, groupOffset, shown.topics, false, committedOffset)
	writeOffsets(w, groupLag, shown.topics, false, func(t *topicEnds, o group.Committed) int64 {
		end := t.ends[o.Partition]
		if end == noSample {
			var hosted bool
			if end, hosted = replicas.LocalHighWatermark(t.ID, o.Partition); !hosted {
				return noSample
			}
		}
		return max(0, end-o.Offset-int64(o.Complete))
	})
}

// writePastEnd uses only the end offsets of leaders, because a follower's high watermark can be below a valid offset.
func writePastEnd(w *metrics.Writer, topics []groupTopic) {
	w.Begin(groupPastEnd)
	for _, t := range topics {
		var count int64
		for _, o := range t.offsets {
			if t.topic.ends[o.Partition] != noSample && lag(t.topic, o) < 0 {
				count++
			}
		}
		if count > 0 {
			w.Int(count, t.group, t.topic.Name)
		}
	}
}

func writeExportedGroups(w *metrics.Writer, s *lagSnapshot, shown shownOffsets) {
	w.Begin(exporterMembers)
	for _, d := range s.groups {
		w.Int(int64(d.Members), d.Group)
	}
	writeOffsets(w, exporterOffset, shown.topics, shown.uncommitted, committedOffset)
	writeOffsets(w, exporterLag, shown.topics, shown.uncommitted, lag)
	w.Begin(exporterOffsetSum)
	for _, t := range s.topics {
		missing := int64(len(t.topic.ends) - len(t.offsets))
		w.Int(t.sum(committedOffset)+missing*uncommitted, t.group, t.topic.Name)
	}
	w.Begin(exporterLagSum)
	for _, t := range s.topics {
		if sum := t.sum(lag); sum != noSample {
			w.Int(sum, t.group, t.topic.Name)
		}
	}
}

// sum adds up a value of all committed offsets. It returns noSample if one of the values is noSample.
func (t *groupTopic) sum(value func(*topicEnds, group.Committed) int64) (sum int64) {
	for _, o := range t.offsets {
		v := value(t.topic, o)
		if v == noSample {
			return noSample
		}
		sum += v
	}
	return sum
}
