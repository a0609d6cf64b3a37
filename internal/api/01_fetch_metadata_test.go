package api

import (
	"context"
	"errors"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// sourceOver returns a MetadataSource that sends its requests over a link, in at most the given version.
func sourceOver(to *controllerLink, version int16) *rpc.MetadataSource {
	return &rpc.MetadataSource{ClusterID: to.to.ClusterID, Request: func(ctx context.Context, _ string, req kmsg.Request, max int16) (kmsg.Response, error) {
		return to.Request(ctx, req, min(max, version))
	}}
}

// An observer receives the quorum's responses in every version, and sends no tagged field that its version lacks.
func TestFetchMetadata(t *testing.T) {
	leader, _, to := twoNodes(t)
	for version := int16(13); version <= 18; version++ {
		source := sourceOver(to, version)
		r := quorum.FetchRequest{Replica: quorum.Identity{NodeID: int32(version), DirectoryID: uuid.UUID{1}}}
		a, err := source.Fetch(t.Context(), "", r)
		if !errors.Is(err, kerr.FencedLeaderEpoch) || a.Leader != leader.Quorum.Leader() {
			t.Fatalf("version %d, without an epoch: %+v, %v", version, a, err)
		}
		sent := &kmsg.FetchRequest{Version: version}
		if err := sent.ReadFrom(to.last.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		if p := sent.Topics[0].Partitions[0]; (p.HighWatermark == math.MaxInt64) != (version < 18) ||
			(p.ReplicaDirectoryID == uuid.Zero) != (version < 17) || (sent.ReplicaState.ID == -1) != (version < 15) {
			t.Errorf("version %d: %+v", version, sent)
		}
		r.Epoch = a.Leader.Epoch
		if a, err = source.Fetch(t.Context(), "", r); err != nil || len(a.Batches) == 0 || a.HighWatermark <= 0 || a.Diverging != nil || a.Snapshot != nil {
			t.Errorf("version %d: %+v, %v", version, a, err)
		}
		r.From.Offset = 1
		if a, err = source.Fetch(t.Context(), "", r); err != nil || !cmp.Equal(a.Diverging, &quorum.OffsetAndEpoch{}) {
			t.Errorf("version %d, past the end of epoch 0: %+v, %v", version, a, err)
		}
	}
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic.ClusterMetadata, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	p := roundTrip[kmsg.DescribeQuorumResponse](t, leader, 2, req).Topics[0].Partitions[0]
	if p.LeaderID != leader.NodeID || len(p.CurrentVoters) != 1 || len(p.Observers) != 6 || p.Observers[0].ReplicaID != 13 || p.Observers[0].LastCaughtUpTimestamp != -1 {
		t.Errorf("DescribeQuorum: %+v", p)
	}
	req.Topics[0].Topic = "orders"
	if p := roundTrip[kmsg.DescribeQuorumResponse](t, leader, 2, req).Topics[0].Partitions[0]; p.ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("DescribeQuorum of a topic: %+v", p)
	}
}

func TestInvalidObserverRequests(t *testing.T) {
	leader, _, to := twoNodes(t)
	source, epoch := sourceOver(to, 18), leader.Quorum.Leader().Epoch
	for _, from := range []quorum.OffsetAndEpoch{{Offset: -1}, {Epoch: -1}, {Epoch: epoch + 1}} {
		if _, err := source.Fetch(t.Context(), "", quorum.FetchRequest{Epoch: epoch, From: from}); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("from %v: %v", from, err)
		}
	}
	for _, code := range []int16{
		roundTrip[kmsg.FetchResponse](t, to.to, 18, kmsg.NewPtrFetchRequest()).ErrorCode,
		roundTrip[kmsg.FetchSnapshotResponse](t, to.to, 1, kmsg.NewPtrFetchSnapshotRequest()).ErrorCode,
	} {
		if code != kerr.InvalidRequest.Code {
			t.Errorf("a request without a partition: error %d", code)
		}
	}
	twice := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "t", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 2)}}}
	described := roundTrip[kmsg.DescribeQuorumResponse](t, to.to, 2, twice).Topics[0].Partitions
	if len(described) != 2 || described[1].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("DescribeQuorum with two partitions: %+v", described)
	}
	if _, err := source.FetchSnapshot(t.Context(), "", quorum.SnapshotRequest{Epoch: epoch}); !errors.Is(err, kerr.SnapshotNotFound) {
		t.Errorf("no snapshot: %v", err)
	}
	source.ClusterID = "another"
	if _, err := source.Fetch(t.Context(), "", quorum.FetchRequest{Epoch: epoch}); err != quorum.ErrOtherCluster {
		t.Errorf("Fetch of another cluster: %v", err)
	}
	if _, err := source.FetchSnapshot(t.Context(), "", quorum.SnapshotRequest{Epoch: epoch}); !errors.Is(err, kerr.InconsistentClusterID) {
		t.Errorf("FetchSnapshot of another cluster: %v", err)
	}
	if id, _, err := source.ClusterAt(t.Context(), ""); id != leader.ClusterID || err != nil {
		t.Errorf("got cluster ID %q, %v", id, err)
	}
	to.to = leader
	if _, _, err := source.ClusterAt(t.Context(), ""); !errors.Is(err, rpc.ErrNoControllerListener) {
		t.Errorf("a listener for clients: %v", err)
	}
}
