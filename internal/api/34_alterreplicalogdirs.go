package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// alterReplicaLogDirs starts moving replicas to other log directories of this broker. The response only confirms that
// the moves have started; DescribeLogDirs reports their progress.
func (s *Server) alterReplicaLogDirs(_ context.Context, r *Request, req *kmsg.AlterReplicaLogDirsRequest) (*kmsg.AlterReplicaLogDirsResponse, error) {
	var once merged[string] // the value is the target directory
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				once.add(t.Topic, p, d.Dir)
			}
		}
	}
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	var moves []func()
	for _, t := range once.topics {
		results := make([]kmsg.AlterReplicaLogDirsResponseTopicPartition, len(t.partitions))
		for i, p := range t.partitions {
			results[i].Partition = p.index
			moves = append(moves, func() {
				results[i].ErrorCode = errcode.Of(s.move(topic.Partition{Topic: t.name, Partition: p.index}, p.value))
			})
		}
		resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.name, Partitions: results})
	}
	s.pool.Each(len(moves), func(i int) { moves[i]() }) // each creates a log and syncs it
	s.removeSetAside(r, &req.UnknownTags, &resp.UnknownTags)
	return resp, nil
}

// move starts moving a replica. If the partition does not exist yet, the directory is remembered for when it is
// created.
func (s *Server) move(p topic.Partition, dir string) error {
	err := s.Logs.Move(p, dir)
	if errors.Is(err, logdir.ErrUnknownPartition) {
		if t := s.Metadata().Topic(p.Topic); t == nil || !hasPartition(t, p.Partition) {
			return kerr.UnknownTopicOrPartition
		}
	}
	return err
}
