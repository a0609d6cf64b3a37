package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/topic"
)

// Placement is like Metadata for all topics, but also returns the replicas of each partition.
func (c *Cluster) Placement(ctx context.Context) (*Metadata, map[topic.Partition][]int32, error) {
	resp, _, err := c.discover(ctx, nil)
	if err != nil {
		return nil, nil, err
	}
	return metadataOf(resp, nil), replicasOf(resp), nil
}

func replicasOf(resp *kmsg.MetadataResponse) map[topic.Partition][]int32 {
	replicas := map[topic.Partition][]int32{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			replicas[topic.Partition{Topic: text(t.Topic), Partition: p.Partition}] = p.Replicas
		}
	}
	return replicas
}
