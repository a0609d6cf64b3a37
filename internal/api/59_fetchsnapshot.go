package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// fetchSnapshot returns a chunk of a metadata snapshot to an observer (KIP-630).
func (s *Server) fetchSnapshot(_ context.Context, r *Request, req *kmsg.FetchSnapshotRequest) (*kmsg.FetchSnapshotResponse, error) {
	resp := kmsg.NewPtrFetchSnapshotResponse()
	switch {
	case s.checkCluster(req.ClusterID) != nil:
		resp.ErrorCode = errcode.Of(quorum.ErrOtherCluster)
		return resp, nil
	case len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1:
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp, nil
	}
	name, requested := req.Topics[0].Topic, &req.Topics[0].Partitions[0]
	var a quorum.SnapshotResponse
	err := checkMetadataPartition(name, requested.Partition)
	if err == nil {
		a, err = s.Quorum.FetchSnapshot(quorum.SnapshotRequest{
			Replica: req.ReplicaID, Epoch: requested.CurrentLeaderEpoch, Position: requested.Position, MaxBytes: int(req.MaxBytes),
			Snapshot: quorum.OffsetAndEpoch{Offset: requested.SnapshotID.EndOffset, Epoch: requested.SnapshotID.Epoch},
		})
	}
	p := kmsg.NewFetchSnapshotResponseTopicPartition()
	p.Partition, p.ErrorCode, p.Size, p.Position, p.Bytes = requested.Partition, errcode.Of(err), a.Size, requested.Position, a.Bytes
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = requested.SnapshotID.EndOffset, requested.SnapshotID.Epoch
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = a.Leader.ID, a.Leader.Epoch
	resp.Topics = []kmsg.FetchSnapshotResponseTopic{{Topic: name, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{p}}}
	if host, port, ok := s.leaderEndpoint(r, a.Leader); ok && r.Version >= 1 {
		resp.NodeEndpoints = []kmsg.FetchSnapshotResponseNodeEndpoint{{NodeID: a.Leader.ID, Host: host, Port: port}}
	}
	return resp, nil
}

// checkMetadataPartition rejects every partition except the metadata log.
func checkMetadataPartition(name string, partition int32) error {
	if name != topic.ClusterMetadata || partition != 0 {
		return errcode.New(kerr.UnknownTopicOrPartition, "the metadata quorum serves only partition 0 of "+topic.ClusterMetadata)
	}
	return nil
}
