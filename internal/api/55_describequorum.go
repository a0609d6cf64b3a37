package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// describeQuorum returns the leader of the metadata quorum and the replication progress of voters and observers
// (KIP-595, KIP-836).
func (s *Server) describeQuorum(_ context.Context, _ *Request, req *kmsg.DescribeQuorumRequest) (*kmsg.DescribeQuorumResponse, error) {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	if len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		for _, requested := range req.Topics {
			t := kmsg.DescribeQuorumResponseTopic{Topic: requested.Topic}
			for _, p := range requested.Partitions {
				t.Partitions = append(t.Partitions, kmsg.DescribeQuorumResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.UnknownTopicOrPartition.Code})
			}
			resp.Topics = append(resp.Topics, t)
		}
		return resp, nil
	}
	p := kmsg.NewDescribeQuorumResponseTopicPartition()
	p.Partition = req.Topics[0].Partitions[0].Partition
	var d quorum.Description
	err := checkMetadataPartition(req.Topics[0].Topic, p.Partition)
	if err == nil {
		d, err = s.Quorum.Describe()
	}
	p.ErrorCode, p.ErrorMessage = errcode.Of(err), errcode.Message(err)
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = d.Leader.ID, d.Leader.Epoch, d.HighWatermark
	p.CurrentVoters, p.Observers = replicaStates(d.Voters), replicaStates(d.Observers)
	if err == nil && s.NodeProblems != nil {
		addNodeProblems(&p.UnknownTags, s.NodeProblems())
	}
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: req.Topics[0].Topic, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
	for _, v := range s.Quorum.Voters() {
		node := kmsg.DescribeQuorumResponseNode{NodeID: v.ID}
		for _, name := range s.Config().ControllerListeners() {
			if host, port, ok := quorum.SplitAddress(s.Quorum.AddressOn(name, v)); ok {
				node.Listeners = append(node.Listeners, kmsg.DescribeQuorumResponseNodeListener{Name: name, Host: host, Port: port})
			}
		}
		if len(node.Listeners) > 0 {
			resp.Nodes = append(resp.Nodes, node)
		}
	}
	return resp, nil
}

func addNodeProblems(tags *kmsg.Tags, list []extension.NodeProblem) {
	if len(list) > 0 {
		encoded, _ := json.Marshal(list) // cannot fail for this type
		tags.Set(extension.NodeProblemsTag, encoded)
	}
}

func replicaStates(list []quorum.ReplicaState) (states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
	ms := func(t time.Time) int64 { return max(t.UnixMilli(), -1) } // the zero time becomes -1
	for _, r := range list {
		states = append(states, kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID: r.NodeID, ReplicaDirectoryID: r.DirectoryID, LogEndOffset: r.LogEndOffset,
			LastFetchTimestamp: ms(r.LastFetch), LastCaughtUpTimestamp: ms(r.LastCaughtUp),
		})
	}
	return states
}
