package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// assignReplicasToDirs records the log directory of each of a broker's replicas (KIP-858).
func (s *Server) assignReplicasToDirs(ctx context.Context, _ *Request, req *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error) {
	if resp := s.serveControllerCall(ctx, req); resp != nil {
		return resp, nil
	}
	resp := kmsg.NewPtrAssignReplicasToDirsResponse()
	results, err := s.Brokers.AssignDirectories(ctx, req.BrokerID, req.BrokerEpoch, assignmentsOf(req))
	resp.ErrorCode = errcode.Of(err)
	if err != nil {
		return resp, nil
	}
	for _, d := range req.Directories {
		dir := kmsg.NewAssignReplicasToDirsResponseDirectory()
		dir.ID = d.ID
		for _, t := range d.Topics {
			topic := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			topic.TopicID = t.TopicID
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{Partition: p.Partition, ErrorCode: errcode.Of(results[0])})
				results = results[1:]
			}
			dir.Topics = append(dir.Topics, topic)
		}
		resp.Directories = append(resp.Directories, dir)
	}
	return resp, nil
}

func assignmentsOf(req *kmsg.AssignReplicasToDirsRequest) (list []controller.DirectoryAssignment) {
	for _, d := range req.Directories {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				a := controller.DirectoryAssignment{TopicID: uuid.UUID(t.TopicID), Partition: p.Partition, Directory: uuid.UUID(d.ID)}
				cause, _ := extension.Find(&p.UnknownTags, extension.WithdrawalTag)
				if len(cause) > 0 {
					a.Cause = controller.WithdrawalCause(cause[0])
				}
				list = append(list, a)
			}
		}
	}
	return list
}
