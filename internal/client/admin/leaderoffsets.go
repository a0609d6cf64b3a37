package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// surveyTimeout limits each step of a query that asks all brokers, so that one unresponsive broker does not hide
	// the responses of the others.
	surveyTimeout = 4 * time.Second

	// A leader gets surveyAttempts requests, surveyBackoff apart, while it is still opening its partitions.
	surveyAttempts = 3
	surveyBackoff  = 100 * time.Millisecond
)

// A leaderTable holds the metadata of topics by name. Their partitions are sorted by number.
type leaderTable map[string]*kmsg.MetadataResponseTopic

func leaderTableOf(topics []kmsg.MetadataResponseTopic) leaderTable {
	leaders := make(leaderTable, len(topics))
	for i := range topics {
		leaders[*topics[i].Topic] = &topics[i]
	}
	return leaders
}

// leaderTableFor returns the metadata of the named topics. A topic has no partitions if it does not exist or the user
// may not describe it.
func (c *Client) leaderTableFor(ctx context.Context, names []string) (leaderTable, error) {
	if len(names) == 0 {
		return nil, nil
	}
	m, err := topicMetadata(ctx, c.kafka, names...)
	if err != nil {
		return nil, err
	}
	return leaderTableOf(m.Topics), nil
}

func (t leaderTable) partitions(name string) []kmsg.MetadataResponseTopicPartition {
	if t[name] == nil {
		return nil
	}
	return t[name].Partitions
}

// An offsetTable holds one offset for each partition, by topic and partition number.
type offsetTable map[string][]int64

func (t offsetTable) has(name string, partition int32) bool {
	return partition >= 0 && int(partition) < len(t[name])
}

func (t offsetTable) at(name string, partition int32) int64 {
	if !t.has(name, partition) {
		return Unknown
	}
	return t[name][partition]
}

// offsetsFromLeaders requests the offset at a timestamp for all partitions of the topics, with one request per leader.
// With committed set, the latest offset is the last stable offset. The offsets of offline partitions are Unknown. So are
// those that a leader does not report within surveyTimeout, and the error says why.
func (c *Client) offsetsFromLeaders(ctx context.Context, leaders leaderTable, timestamp int64, committed bool) (offsetTable, error) {
	ctx, cancel := c.step(ctx, surveyTimeout)
	defer cancel()
	offsets, led := make(offsetTable, len(leaders)), map[int32][]topic.Partition{}
	for name, t := range leaders {
		offsets[name] = slices.Repeat([]int64{Unknown}, len(t.Partitions))
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				led[p.Leader] = append(led[p.Leader], topic.Partition{Topic: name, Partition: p.Partition})
			}
		}
	}
	ids, q := slices.Sorted(maps.Keys(led)), OffsetQuery{Timestamp: timestamp, ReadCommitted: committed}
	responses, failures := make([]map[topic.Partition]int64, len(ids)), make([]error, len(ids))
	c.eachBroker(ids, func(i int, broker kmsg.Requestor) {
		if responses[i], failures[i] = listOffsetsWithRetries(ctx, broker, q, led[ids[i]]...); failures[i] != nil {
			failures[i] = fmt.Errorf("offsets from broker %d: %w", ids[i], failures[i])
		}
	})
	for _, listed := range responses {
		for p, offset := range listed {
			if offsets.has(p.Topic, p.Partition) {
				offsets[p.Topic][p.Partition] = offset
			}
		}
	}
	return offsets, errors.Join(failures...)
}
