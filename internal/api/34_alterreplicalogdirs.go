package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// alterReplicaLogDirs starts moving replicas to other log directories of this broker. The response only confirms that
// the moves have started; DescribeLogDirs reports their progress.
func (s *Server) alterReplicaLogDirs(ctx context.Context, r *Request, req *kmsg.AlterReplicaLogDirsRequest) (*kmsg.AlterReplicaLogDirsResponse, error) {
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
	var changes []audit.Change // one for each move; its action is empty if it has failed
	for _, t := range once.topics {
		results := make([]kmsg.AlterReplicaLogDirsResponseTopicPartition, len(t.partitions))
		for i, p := range t.partitions {
			results[i].Partition = p.index
			id, n := topic.Partition{Topic: t.name, Partition: p.index}, len(changes)
			changes = append(changes, audit.Change{})
			moves = append(moves, func() {
				change := s.describeMove(id, p.value)
				err := s.move(id, p.value)
				results[i].ErrorCode = errcode.Of(err)
				if err == nil {
					changes[n] = change
				}
			})
		}
		resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.name, Partitions: results})
	}
	s.pool.Each(len(moves), func(i int) { moves[i]() }) // each creates a log and syncs it
	s.audit(ctx, r, slices.DeleteFunc(changes, func(c audit.Change) bool { return c.Action == "" })...)
	s.removeSetAside(ctx, r, &req.UnknownTags, &resp.UnknownTags)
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

func (s *Server) describeMove(p topic.Partition, dir string) audit.Change {
	c := audit.Change{
		Action: "log directory chosen",
		Topic:  p.Topic,
		Item:   fmt.Sprintf("partition %d, broker %d", p.Partition, s.NodeID),
		New:    dir,
	}
	if l := s.Logs.Log(p); l != nil {
		c.Old = s.Logs.DirOf(l)
	}
	return c
}
