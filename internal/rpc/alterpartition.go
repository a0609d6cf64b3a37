package rpc

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// AlterPartition requests ISR changes from the active controller for partitions that this broker leads. It returns one
// result per change.
func (c *ClusterController) AlterPartition(ctx context.Context, changes []replica.ISRRequest) ([]replica.ISRResponse, error) {
	if !c.Active.Leads() {
		return c.alterPartitionRemotely(ctx, changes)
	}
	requested := make([]controller.ISRChange, len(changes))
	for i, r := range changes {
		requested[i] = controller.ISRChange{
			TopicID: r.TopicID, Partition: r.Index, LeaderEpoch: r.LeaderEpoch, PartitionEpoch: r.PartitionEpoch, ISR: r.ISR, BrokerEpochs: r.BrokerEpochs,
		}
	}
	states, err := c.Controller.AlterPartition(ctx, c.NodeID, c.BrokerEpoch(), requested)
	if err != nil {
		return nil, err
	}
	results := make([]replica.ISRResponse, len(changes))
	for i, s := range states {
		results[i] = replica.ISRResponse{Err: isrError(errcode.Of(s.Err)), ISR: s.ISR, LeaderEpoch: s.LeaderEpoch, PartitionEpoch: s.PartitionEpoch}
	}
	return results, nil
}

// alterPartitionRemotely sends the changes to the controller on another node. A partition that is missing from the response gets
// ErrOperationNotAttempted, and results for partitions that were not requested are ignored.
func (c *ClusterController) alterPartitionRemotely(ctx context.Context, changes []replica.ISRRequest) ([]replica.ISRResponse, error) {
	received, err := c.Active.Request(ctx, c.isrRequest(changes), 3)
	if err != nil {
		return nil, err
	}
	resp := received.(*kmsg.AlterPartitionResponse)
	if err := errcode.ToController(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	results := make([]replica.ISRResponse, len(changes))
	indexes := make(map[replica.PartitionID]int, len(changes))
	for i, r := range changes {
		results[i].Err, indexes[r.PartitionID] = replica.ErrOperationNotAttempted, i
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if i, ok := indexes[replica.PartitionID{TopicID: uuid.UUID(t.TopidID), Index: p.Partition}]; ok {
				results[i] = replica.ISRResponse{Err: isrError(p.ErrorCode), ISR: p.ISR, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
			}
		}
	}
	return results, nil
}

func (c *ClusterController) isrRequest(changes []replica.ISRRequest) *kmsg.AlterPartitionRequest {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.BrokerID, req.BrokerEpoch = c.NodeID, c.BrokerEpoch()
	for _, r := range changes {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != r.TopicID {
			req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: r.TopicID})
		}
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition, p.LeaderEpoch, p.PartitionEpoch, p.NewISR = r.Index, r.LeaderEpoch, r.PartitionEpoch, r.ISR
		for i, id := range r.ISR {
			m := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
			m.BrokerID, m.BrokerEpoch = id, r.BrokerEpochs[i]
			p.NewEpochISR = append(p.NewEpochISR, m)
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, p)
	}
	return req
}

// isrErrors maps the error codes that a partition leader handles to the errors of package replica.
var isrErrors = []struct {
	code *kerr.Error
	err  error
}{
	{kerr.IneligibleReplica, replica.ErrIneligibleReplica},
	{kerr.OperationNotAttempted, replica.ErrOperationNotAttempted},
	{kerr.FencedLeaderEpoch, replica.ErrFencedLeaderEpoch},
	{kerr.InvalidUpdateVersion, replica.ErrInvalidUpdateVersion},
	{kerr.InvalidRequest, replica.ErrInvalidRequest},
	{kerr.NewLeaderElected, replica.ErrNewLeaderElected},
	{kerr.UnknownTopicOrPartition, replica.ErrUnknownTopicOrPartition},
	{kerr.UnknownTopicID, replica.ErrUnknownTopicID},
}

func isrError(code int16) error {
	for _, e := range isrErrors {
		if e.code.Code == code {
			return e.err
		}
	}
	return errcode.ToController(code, nil)
}
