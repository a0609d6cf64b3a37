package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// fetchMetadata handles Fetch on a controller listener. It serves the metadata log to observers (KIP-595).
func (s *Server) fetchMetadata(ctx context.Context, r *Request, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	resp := kmsg.NewPtrFetchResponse()
	switch {
	case s.checkCluster(req.ClusterID) != nil:
		resp.ErrorCode = errcode.Of(quorum.ErrOtherCluster)
		return resp, nil
	case !isMetadataLogFetch(req):
		resp.ErrorCode = kerr.InvalidRequest.Code // a partition-level error would shut down a Kafka broker
		return resp, nil
	}
	requested := &req.Topics[0].Partitions[0]
	replica := req.ReplicaState.ID
	if r.Version < 15 {
		replica = req.ReplicaID
	}
	a, err := s.Quorum.Fetch(ctx, quorum.FetchRequest{
		Replica: quorum.Identity{NodeID: replica, DirectoryID: requested.ReplicaDirectoryID}, Epoch: requested.CurrentLeaderEpoch,
		From: quorum.OffsetAndEpoch{Offset: requested.FetchOffset, Epoch: requested.LastFetchedEpoch}, HighWatermark: requested.HighWatermark,
		MaxBytes: int(req.MaxBytes), MaxWait: time.Duration(req.MaxWaitMillis) * time.Millisecond,
	})
	resp.Topics = []kmsg.FetchResponseTopic{{TopicID: uuid.Metadata, Partitions: []kmsg.FetchResponseTopicPartition{fetchedMetadata(&a, err)}}}
	if len(a.Ancestry) > 0 {
		resp.UnknownTags.Set(extension.AncestryTag, a.Ancestry.Encode())
	}
	if host, port, ok := s.leaderEndpoint(r, a.Leader); ok && r.Version >= 16 {
		resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: a.Leader.ID, Host: host, Port: int32(port)}}
	}
	return resp, nil
}

// leaderEndpoint returns where the sender of a request reaches the active controller.
func (s *Server) leaderEndpoint(r *Request, l quorum.LeaderAndEpoch) (host string, port uint16, ok bool) {
	return quorum.SplitAddress(s.Quorum.AddressOn(r.Listener, quorum.Voter{ID: l.ID, Address: l.Address}))
}

// isMetadataLogFetch reports whether a request is only for the metadata partition, with a plausible offset and epoch.
func isMetadataLogFetch(req *kmsg.FetchRequest) bool {
	if len(req.Topics) != 1 || req.Topics[0].TopicID != uuid.Metadata || len(req.Topics[0].Partitions) != 1 {
		return false
	}
	p := &req.Topics[0].Partitions[0]
	return p.Partition == 0 && p.FetchOffset >= 0 && p.LastFetchedEpoch >= 0 && p.LastFetchedEpoch <= p.CurrentLeaderEpoch
}

func fetchedMetadata(a *quorum.FetchResponse, err error) kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	p.ErrorCode, p.HighWatermark, p.LogStartOffset = errcode.Of(err), a.HighWatermark, a.LogStart
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = a.Leader.ID, a.Leader.Epoch
	p.AbortedTransactions, p.RecordBatches = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}, []byte{} // not null
	switch {
	case a.Diverging != nil:
		p.DivergingEpoch.EndOffset, p.DivergingEpoch.Epoch = a.Diverging.Offset, a.Diverging.Epoch
	case a.Snapshot != nil:
		p.SnapshotID.EndOffset, p.SnapshotID.Epoch = a.Snapshot.Offset, a.Snapshot.Epoch
	case err == nil && a.Batches != nil:
		p.RecordBatches = a.Batches
	}
	return p
}
