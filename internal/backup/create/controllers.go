package create

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/source"
)

// readControllers returns the voters that are not brokers. If the cluster does not tell them, a restore needs --controllers.
func (r *run) readControllers(ctx context.Context, brokers []int32) (ids []int32) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := r.Cluster.Request(ctx, source.AnyBroker, req, 1)
	if err != nil {
		return nil
	}
	for _, t := range resp.(*kmsg.DescribeQuorumResponse).Topics {
		for _, p := range t.Partitions {
			for _, voter := range p.CurrentVoters {
				if voter.ReplicaID >= 0 && !slices.Contains(brokers, voter.ReplicaID) {
					ids = append(ids, voter.ReplicaID)
				}
			}
		}
	}
	slices.Sort(ids)
	return ids
}
