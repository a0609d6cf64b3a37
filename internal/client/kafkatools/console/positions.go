package console

import (
	"cmp"
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// offsetsAt returns the offset of each partition at a timestamp, or its end if no record is that recent.
func (s *session) offsetsAt(ctx context.Context, partitions []tool.Partition, timestamp int64) (map[tool.Partition]int64, error) {
	if timestamp == noReset && len(partitions) > 0 {
		return nil, tool.Throw("org.apache.kafka.clients.consumer.NoOffsetForPartitionException",
			"Undefined offset with no reset policy for partitions: %s", tool.List(tool.HashOrder(partitions, tool.Partition.Hash)))
	}
	offsets, err := s.client.OffsetsAt(ctx, partitions, timestamp, s.committed)
	if err != nil {
		return nil, err
	}
	var ended []tool.Partition
	for p, offset := range offsets {
		if offset < 0 {
			ended = append(ended, p)
		}
	}
	ends, err := s.client.OffsetsAt(ctx, ended, tool.LatestTimestamp, s.committed)
	maps.Copy(offsets, ends)
	return offsets, err
}

// seek starts to read one partition without a group. An offset outside the log is subject to auto.offset.reset.
func (s *session) seek(ctx context.Context, p tool.Partition) error {
	offset := s.offset
	if offset < 0 {
		offsets, err := s.offsetsAt(ctx, []tool.Partition{p}, offset)
		if err != nil {
			return err
		}
		offset = offsets[p]
	}
	s.mu.Lock()
	s.positions[p] = kgo.EpochOffset{Epoch: -1, Offset: offset}
	s.mu.Unlock()
	s.client.Kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{p.Topic: {p.Number: kgo.NewOffset().At(offset)}})
	return nil
}

// assigned resolves the start of each partition without a committed offset. Kafka's consumer commits that position
// even if it reads no record, and scripts create groups that way.
func (s *session) assigned(ctx context.Context, starts map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	<-s.ready
	var unknown []tool.Partition
	for topic, partitions := range starts {
		for number := range partitions {
			if p := (tool.Partition{Topic: topic, Number: number}); !s.hasCommit(p) {
				unknown = append(unknown, p)
			}
		}
	}
	offsets, err := s.offsetsAt(ctx, unknown, s.reset())
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err) // franz-go cancels the call for a rebalance, and expects that error
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, offset := range offsets {
		starts[p.Topic][p.Number] = kgo.NewOffset().At(offset)
		s.positions[p] = kgo.EpochOffset{Epoch: -1, Offset: offset}
	}
	return starts, nil
}

// fetched takes the committed offsets as the positions of newly assigned partitions. It runs before assigned.
func (s *session) fetched(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range resp.Groups {
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 {
					s.positions[tool.Partition{Topic: t.Topic, Number: p.Partition}] = kgo.EpochOffset{Epoch: p.LeaderEpoch, Offset: p.Offset}
				}
			}
		}
	}
	return nil
}

func (s *session) hasCommit(p tool.Partition) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.positions[p]
	return ok
}

func (s *session) revoked(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
	<-s.ready
	s.commit(ctx)
	s.lost(ctx, client, partitions)
}

func (s *session) lost(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, numbers := range partitions {
		for _, number := range numbers {
			delete(s.positions, tool.Partition{Topic: topic, Number: number})
		}
	}
}

// commit stores the positions in the group if enable.auto.commit is set. A failure is only logged, as in Kafka.
func (s *session) commit(ctx context.Context) {
	offsets := map[string]map[int32]kgo.EpochOffset{}
	s.mu.Lock()
	for p, position := range s.positions {
		if offsets[p.Topic] == nil {
			offsets[p.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[p.Topic][p.Number] = position
	}
	s.mu.Unlock()
	if s.commitInterval == 0 || len(offsets) == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	s.client.Kafka.CommitOffsetsSync(limited, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		for i := 0; err == nil && i < len(resp.Topics); i++ {
			for _, p := range resp.Topics[i].Partitions {
				if p.ErrorCode != 0 {
					err = kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
		if err != nil && ctx.Err() != context.Canceled {
			s.log.warn("Offset commit failed for group "+s.group, err)
		}
	})
}
