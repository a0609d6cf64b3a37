package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// alterPartition applies the ISR changes that partition leaders request (KIP-497).
func (s *Server) alterPartition(ctx context.Context, r *Request, req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	states, err := s.Partitions.AlterPartition(ctx, req.BrokerID, req.BrokerEpoch, isrChangesOf(req, r.Version))
	resp := kmsg.NewPtrAlterPartitionResponse()
	resp.ErrorCode = errcode.Of(err)
	if err != nil {
		return resp, nil
	}
	for _, t := range req.Topics {
		topic := kmsg.NewAlterPartitionResponseTopic()
		topic.TopidID = t.TopicID
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, isrResult(p.Partition, &states[0]))
			states = states[1:]
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp, nil
}

func isrResult(partition int32, s *controller.ISRState) kmsg.AlterPartitionResponseTopicPartition {
	p := kmsg.NewAlterPartitionResponseTopicPartition()
	p.Partition, p.ErrorCode, p.ISR = partition, errcode.Of(s.Err), []int32{}
	if s.Err == nil {
		p.LeaderID, p.LeaderEpoch, p.PartitionEpoch, p.ISR = s.Leader, s.LeaderEpoch, s.PartitionEpoch, s.ISR
		p.LeaderRecoveryState = recoveryState(s.Recovering)
	}
	return p
}

func recoveryState(recovering bool) int8 {
	if recovering {
		return metadata.Recovering
	}
	return metadata.Recovered
}

func isrChangesOf(req *kmsg.AlterPartitionRequest, version int16) (changes []controller.ISRChange) {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			c := controller.ISRChange{
				TopicID: uuid.UUID(t.TopicID), Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
				ISR: p.NewISR, Recovering: p.LeaderRecoveryState == metadata.Recovering,
			}
			if version >= 3 {
				c.ISR = nil
				for _, m := range p.NewEpochISR {
					c.ISR, c.BrokerEpochs = append(c.ISR, m.BrokerID), append(c.BrokerEpochs, m.BrokerEpoch)
				}
			}
			changes = append(changes, c)
		}
	}
	return changes
}
