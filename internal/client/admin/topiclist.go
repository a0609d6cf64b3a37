package admin

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/uuid"
)

// ListTopics returns the sorted names of all topics. It includes internal topics only if withInternal is set.
func (c *Client) ListTopics(ctx context.Context, withInternal bool) ([]string, error) {
	m, err := topicMetadata(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(m.Topics))
	for i := range m.Topics {
		if t := &m.Topics[i]; withInternal || !t.IsInternal {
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

	UnderReplicated int `json:"underReplicated"` // partitions that have a leader and a replica outside the ISR
	Offline         int `json:"offline"`         // partitions without a leader
}

// Healthy reports whether all partitions have a leader and all replicas are in sync.
func (t *TopicSummary) Healthy() bool { return t.UnderReplicated+t.Offline == 0 }

// SummarizeTopics returns all topics, sorted by name. It includes internal topics only if withInternal is set. It sends one
// request to each broker, whatever the number of topics. A broker that does not report its sizes, for example because the user
// lacks Describe on the cluster, leaves them Unknown, and sizesErr says why.
func (c *Client) SummarizeTopics(ctx context.Context, withInternal bool) (list []TopicSummary, sizesErr, err error) {
	topics, replicas, sizesErr, err := c.topicsWithReplicas(ctx)
	if err != nil {
		return nil, nil, err
	}
	list = make([]TopicSummary, 0, len(topics))
	for i := range topics {
		if t := &topics[i]; withInternal || !t.IsInternal {
			summary, _ := summarize(t, replicas[*t.Topic])
			list = append(list, summary)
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
}

// MeasureTopics is SummarizeTopics for all topics, with one further request to each broker. offsetsErr says why a leader
// did not report its offsets.
func (c *Client) MeasureTopics(ctx context.Context) (list []TopicMeasurement, sizesErr, offsetsErr, err error) {
	topics, replicas, sizesErr, err := c.topicsWithReplicas(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	ends, offsetsErr := c.offsetsFromLeaders(ctx, leaderTableOf(topics), LatestTimestamp, false)
	list = make([]TopicMeasurement, len(topics))
	for i := range topics {
		t, m := &topics[i], &list[i]
		m.TopicSummary, m.LargestPartition = summarize(t, replicas[*t.Topic])
		m.ID = uuid.UUID(t.TopicID).String()
		for _, end := range ends[m.Name] {
			m.EndOffsets += end
			if end < 0 {
				m.EndOffsets = Unknown
				break
			}
		}
	}
	return list, sizesErr, offsetsErr, ctx.Err()
}

// topicsWithReplicas returns the metadata of all topics, sorted by name, and the replicas that the brokers report, by topic.
func (c *Client) topicsWithReplicas(ctx context.Context) (_ []kmsg.MetadataResponseTopic, replicas map[string][]*Replica, sizesErr, err error) {
	online, err := c.onlineBrokers(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	var l dirListing
	var sizing sync.WaitGroup
	sizing.Go(func() { l, sizesErr = c.listDirs(ctx, online, nil) })
	m, err := topicMetadata(ctx, c.kafka)
	sizing.Wait()
	if err != nil || ctx.Err() != nil {
		return nil, nil, nil, cmp.Or(err, ctx.Err())
	}
	replicas = make(map[string][]*Replica, len(m.Topics))
	for i := range l.replicas {
		r := &l.replicas[i]
		replicas[r.Partition.Topic] = append(replicas[r.Partition.Topic], r)
	}
	return m.Topics, replicas, sizesErr, nil
}

// summarize returns the summary of a topic and the size of its largest partition.
func summarize(t *kmsg.MetadataResponseTopic, replicas []*Replica) (summary TopicSummary, largest int64) {
	summary = TopicSummary{Name: *t.Topic, Internal: t.IsInternal, Partitions: len(t.Partitions), ReplicationFactor: replicationFactor(t)}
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
		switch partitionStatus(p.Leader, p.Replicas, p.ISR, 0) {
		case StatusOffline:
			summary.Offline++
		case StatusUnderReplicated:
			summary.UnderReplicated++
		}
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
