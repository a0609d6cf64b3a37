package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// isInternal also accepts the broker's mark, because other vendors' brokers have further internal topics.
func isInternal(t *kmsg.MetadataResponseTopic) bool {
	return t.IsInternal || !topic.IsRegular(*t.Topic)
}

// ListTopics returns the sorted names of all topics. It includes internal topics only if withInternal is set.
func (c *Client) ListTopics(ctx context.Context, withInternal bool) ([]string, error) {
	source, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, err
	}
	m, err := topicMetadata(ctx, source)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(m.Topics))
	for i := range m.Topics {
		if t := &m.Topics[i]; withInternal || !isInternal(t) {
			names = append(names, *t.Topic)
		}
	}
	return names, nil
}

// A TopicSummary is the size and the health of a topic.
type TopicSummary struct {
	Name              string `json:"name"`
	Internal          bool   `json:"internal"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replicationFactor"`

	// Size is the sum of the largest replica of each partition, in bytes. It is Unknown if no broker reported some partition.
	Size int64 `json:"size"`

	// DiskSize is the sum of all replicas, in bytes. It is Unknown if some replica was not reported.
	DiskSize int64 `json:"diskSize"`

	UnderReplicated int `json:"underReplicated"` // partitions that have a leader and fewer in-sync replicas than their replication factor
	Offline         int `json:"offline"`         // partitions without a leader
	Impaired        int `json:"impaired"`        // partitions with StatusImpaired; they may also be under-replicated
	Unknown         int `json:"unknown"`         // likewise, with StatusUnknown
	Unhealthy       int `json:"unhealthy"`       // partitions that are counted at least once above

	Reason string `json:"reason,omitempty"` // of the first partition that is impaired or unknown
}

// Healthy reports whether all partitions have StatusOK.
func (t *TopicSummary) Healthy() bool { return t.Unhealthy == 0 }

// SummarizeTopics returns all topics, sorted by name. It includes internal topics only if withInternal is set. The number of
// its requests does not depend on the number of topics. A broker that does not report its sizes, for example because the user
// lacks Describe on the cluster, leaves them Unknown, and sizesErr says why.
func (c *Client) SummarizeTopics(ctx context.Context, withInternal bool) (list []TopicSummary, sizesErr, err error) {
	measured, sizesErr, _, err := c.measureTopics(ctx, false)
	if err != nil {
		return nil, nil, err
	}
	list = make([]TopicSummary, 0, len(measured))
	for _, t := range measured {
		if withInternal || !t.Internal {
			list = append(list, t.TopicSummary)
		}
	}
	return list, sizesErr, nil
}

// A TopicMeasurement is a summary with the figures from which skew and rates follow.
type TopicMeasurement struct {
	TopicSummary
	ID               string `json:"id"`
	LargestPartition int64  `json:"largestPartition"` // in bytes; Unknown if Size is
	EndOffsets       int64  `json:"endOffsets"`       // the sum of the high watermarks; Unknown if one of them is

	// Offsets counts the offsets from the log start offsets to the high watermarks, or is Unknown. It is an upper bound of the
	// number of records, because of compaction and transaction markers.
	Offsets int64 `json:"offsets"`
}

// MeasureTopics is SummarizeTopics for all topics, with further figures. offsetsErr says why a leader did not report its
// offsets.
func (c *Client) MeasureTopics(ctx context.Context) (list []TopicMeasurement, sizesErr, offsetsErr, err error) {
	return c.measureTopics(ctx, true)
}

// measureTopics leaves Offsets Unknown unless withStarts is set, which costs a further request to each leader.
func (c *Client) measureTopics(ctx context.Context, withStarts bool) (list []TopicMeasurement, sizesErr, offsetsErr, err error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	defer release()
	m, err := topicMetadata(ctx, c.kafka)
	if err != nil {
		return nil, nil, nil, err
	}
	limited, cancel := c.statusStep(ctx)
	defer cancel()
	var l dirListing
	var sizing sync.WaitGroup
	sizing.Go(func() { l, sizesErr = c.listDirs(limited, slices.Sorted(maps.Keys(brokersOf(m))), nil) })
	var starts offsetTable
	if withStarts {
		sizing.Go(func() {
			starts, offsetsErr = c.offsetsFromLeaders(limited, leaderTableOf(m.Topics), EarliestTimestamp, false)
		})
	}
	reports := c.askReplicas(limited, stateOf(m))
	sizing.Wait()
	replicas := make(map[string][]*Replica, len(m.Topics))
	for i := range l.replicas {
		r := &l.replicas[i]
		replicas[r.Partition.Topic] = append(replicas[r.Partition.Topic], r)
	}
	list = make([]TopicMeasurement, len(m.Topics))
	for i := range m.Topics {
		t := &m.Topics[i]
		list[i].TopicSummary, list[i].LargestPartition = summarize(t, replicas[*t.Topic])
		list[i].ID = uuid.UUID(t.TopicID).String()
		list[i].ReplicationFactor = reports.running.replicationFactor(t)
		list[i].addReports(t, reports)
		list[i].Offsets = countOffsets(t, starts, reports)
	}
	return list, sizesErr, cmp.Or(reports.failures(), offsetsErr), ctx.Err()
}

// countOffsets returns TopicMeasurement.Offsets. A leader that may have been replaced cannot give an upper bound.
func countOffsets(t *kmsg.MetadataResponseTopic, starts offsetTable, reports serviceReports) (count int64) {
	for i := range t.Partitions {
		p := &t.Partitions[i]
		start, end := starts.at(*t.Topic, p.Partition), reports.end(*t.Topic, p)
		if start < 0 || end < 0 || reports.from[p.Leader].doubt != "" {
			return Unknown
		}
		count += max(end-start, 0)
	}
	return count
}

// addReports sets the counts of unhealthy partitions, and the sum of the high watermarks.
func (m *TopicMeasurement) addReports(t *kmsg.MetadataResponseTopic, reports serviceReports) {
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if reports.running.metadataStatus(m.Name, p, 0) == StatusUnderReplicated {
			m.UnderReplicated++
		}
		status, reason := reports.status(m.Name, p, 0)
		m.Reason = cmp.Or(m.Reason, reason)
		switch status {
		case StatusOffline:
			m.Offline++
		case StatusImpaired:
			m.Impaired++
		case StatusUnknown:
			m.Unknown++
		}
		if status != StatusOK {
			m.Unhealthy++
		}
		if end := reports.end(m.Name, p); end == Unknown {
			m.EndOffsets = Unknown
		} else if m.EndOffsets != Unknown {
			m.EndOffsets += end
		}
	}
}

// summarize returns the summary of a topic without its health and its replication factor, and the size of its largest partition.
func summarize(t *kmsg.MetadataResponseTopic, replicas []*Replica) (summary TopicSummary, largest int64) {
	summary = TopicSummary{Name: *t.Topic, Internal: isInternal(t), Partitions: len(t.Partitions)}
	logs := make([]struct {
		largest  int64
		reported int
	}, len(t.Partitions))
	for _, r := range replicas {
		if n := int(r.Partition.Partition); n >= 0 && n < len(logs) {
			summary.DiskSize += r.Size
			if !r.Future && slices.Contains(t.Partitions[n].Replicas, r.Broker) {
				logs[n].largest, logs[n].reported = max(logs[n].largest, r.Size), logs[n].reported+1
			}
		}
	}
	for n, p := range t.Partitions {
		if logs[n].reported < len(p.Replicas) {
			summary.DiskSize = Unknown
		}
		if logs[n].reported == 0 {
			summary.Size, largest = Unknown, Unknown
		} else if summary.Size != Unknown {
			summary.Size, largest = summary.Size+logs[n].largest, max(largest, logs[n].largest)
		}
	}
	return summary, largest
}
