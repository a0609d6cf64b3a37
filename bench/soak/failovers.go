//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A state holds the counters of a cluster that a failover advances.
type state struct {
	controller   int32
	quorumEpoch  int32
	offset       int64 // the high watermark of the metadata log
	leaderEpochs int32 // the sum over all partitions
}

type failovers struct{ fencings, leaderEpochs, elections int32 }

func (c *cluster) state(ctx context.Context) (s state, _ error) {
	err := await(ctx, "the state of the quorum", func() error {
		resp, err := c.nodes[0].client.Request(ctx, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
			Topic: topic.ClusterMetadata, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
		}}}, 0)
		if err != nil {
			return err
		}
		described := resp.(*kmsg.DescribeQuorumResponse)
		if err := kerr.ErrorForCode(described.ErrorCode); err != nil {
			return err
		}
		quorum := described.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(quorum.ErrorCode); err != nil {
			return err
		}
		s = state{controller: quorum.LeaderID, quorumEpoch: quorum.LeaderEpoch, offset: quorum.HighWatermark}
		if resp, err = c.nodes[s.controller-1].client.Request(ctx, &kmsg.MetadataRequest{}, 9); err != nil {
			return err
		}
		for _, t := range resp.(*kmsg.MetadataResponse).Topics {
			for _, p := range t.Partitions {
				s.leaderEpochs += p.LeaderEpoch
			}
		}
		return nil
	})
	return s, err
}

func (c *cluster) failoversSince(ctx context.Context, before state) (failovers, error) {
	now, err := c.state(ctx)
	if err != nil {
		return failovers{}, err
	}
	fencings, err := countFencings(filepath.Join(c.nodes[now.controller-1].data, topic.ClusterMetadata+"-0"), before.offset, now.offset)
	return failovers{fencings, now.leaderEpochs - before.leaderEpochs, now.quorumEpoch - before.quorumEpoch}, err
}

// countFencings counts the fencings in the offsets [from, to) of a metadata log. The log shows even those that are too short
// for a poll to see.
func countFencings(dir string, from, to int64) (count int32, _ error) {
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return 0, err
	}
	next := from
	for _, path := range segments {
		data, err := os.ReadFile(path)
		if err != nil {
			return 0, err
		}
		for b, err := range record.Batches(data) {
			if err != nil || b.BaseOffset() > next || next >= to {
				break
			}
			if b.NextOffset() <= next {
				continue
			}
			n, err := fencingsIn(b)
			if err != nil {
				return 0, fmt.Errorf("%s: offset %d: %w", path, b.BaseOffset(), err)
			}
			count, next = count+n, b.NextOffset()
		}
	}
	if next < to {
		return 0, fmt.Errorf("the metadata log in %s lacks offset %d", dir, next)
	}
	return count, nil
}

func fencingsIn(b record.Batch) (count int32, _ error) {
	if b.IsControl() {
		return 0, nil
	}
	for r, readErr := range b.Records() {
		decoded, err := metadata.Decode(r.Value)
		if err := errors.Join(readErr, err); err != nil {
			return 0, err
		}
		switch change := decoded.(type) {
		case *metadata.FenceBrokerRecord:
			count++
		case *metadata.BrokerRegistrationChangeRecord:
			if change.Fenced == 1 {
				count++
			}
		}
	}
	return count, nil
}
