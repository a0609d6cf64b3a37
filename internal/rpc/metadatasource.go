package rpc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A MetadataSource sends the requests of the metadata quorum to a given controller. It implements quorum.Source.
type MetadataSource struct {
	ClusterID string
	// Request sends req to an address, in the highest version up to max that both nodes support.
	Request func(ctx context.Context, address string, req kmsg.Request, max int16) (kmsg.Response, error)
}

var errUnexpectedResponse = errors.New("the response does not match the request")

// Fetch implements quorum.Source.
func (m *MetadataSource) Fetch(ctx context.Context, address string, r quorum.FetchRequest) (quorum.FetchResponse, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch = r.Epoch, r.From.Offset, r.From.Epoch
	p.ReplicaDirectoryID, p.HighWatermark = r.Replica.DirectoryID, r.HighWatermark
	req := kmsg.NewPtrFetchRequest()
	req.ClusterID, req.ReplicaID, req.ReplicaState.ID = &m.ClusterID, r.Replica.NodeID, r.Replica.NodeID
	req.MaxWaitMillis, req.MaxBytes = int32(r.MaxWait.Milliseconds()), int32(r.MaxBytes)
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: uuid.Metadata, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	received, err := m.Request(ctx, address, observerFetch{req}, 18)
	if err != nil {
		return quorum.FetchResponse{}, err
	}
	return metadataIn(received.(*kmsg.FetchResponse))
}

// An observerFetch is a Fetch request that resets the tagged fields that its version does not have. kmsg would encode
// them regardless, and Kafka would then close the connection.
type observerFetch struct{ *kmsg.FetchRequest }

// SetVersion implements kmsg.Request.
func (f observerFetch) SetVersion(version int16) {
	f.Version = version
	p := &f.Topics[0].Partitions[0]
	if version < 18 {
		p.HighWatermark = math.MaxInt64
	}
	if version < 17 {
		p.ReplicaDirectoryID = uuid.Zero
	}
	if version < 15 {
		f.ReplicaState.Default()
	}
}

// metadataIn converts the response to an observer's Fetch request.
func metadataIn(resp *kmsg.FetchResponse) (a quorum.FetchResponse, err error) {
	switch {
	case resp.ErrorCode == errcode.Of(quorum.ErrOtherCluster):
		return a, quorum.ErrOtherCluster
	case resp.ErrorCode != 0:
		return a, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return a, errUnexpectedResponse
	}
	p := &resp.Topics[0].Partitions[0]
	a.HighWatermark, a.LogStart, a.Batches = p.HighWatermark, p.LogStartOffset, p.RecordBatches
	a.Leader = quorum.LeaderAndEpoch{ID: max(p.CurrentLeader.LeaderID, -1), Epoch: p.CurrentLeader.LeaderEpoch}
	ancestry, _ := extension.Find(&resp.UnknownTags, extension.AncestryTag)
	a.Ancestry = metalog.DecodeAncestry(ancestry)
	for _, b := range resp.Brokers {
		if b.NodeID == a.Leader.ID {
			a.Leader.Address = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	if d := p.DivergingEpoch; d.Epoch >= 0 {
		a.Diverging = &quorum.OffsetAndEpoch{Offset: d.EndOffset, Epoch: d.Epoch}
	}
	if id := p.SnapshotID; id.Epoch >= 0 {
		a.Snapshot = &quorum.OffsetAndEpoch{Offset: id.EndOffset, Epoch: id.Epoch}
	}
	return a, kerr.ErrorForCode(p.ErrorCode)
}

// FetchSnapshot implements quorum.Source. It does not return the current leader, because Kafka cannot report that
// together with an error; the next Fetch finds the leader.
func (m *MetadataSource) FetchSnapshot(ctx context.Context, address string, r quorum.SnapshotRequest) (a quorum.SnapshotResponse, err error) {
	requested := kmsg.NewFetchSnapshotRequestTopicPartition()
	requested.CurrentLeaderEpoch, requested.Position = r.Epoch, r.Position
	requested.SnapshotID.EndOffset, requested.SnapshotID.Epoch = r.Snapshot.Offset, r.Snapshot.Epoch
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.ClusterID, req.ReplicaID, req.MaxBytes = &m.ClusterID, r.Replica, int32(r.MaxBytes)
	req.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: topic.ClusterMetadata, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{requested}}}
	received, err := m.Request(ctx, address, req, 1)
	if err != nil {
		return a, err
	}
	resp := received.(*kmsg.FetchSnapshotResponse)
	switch {
	case resp.ErrorCode != 0:
		return a, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return a, errUnexpectedResponse
	}
	p := &resp.Topics[0].Partitions[0]
	switch {
	case p.ErrorCode != 0:
		return a, kerr.ErrorForCode(p.ErrorCode)
	case p.Position != r.Position || p.SnapshotID.EndOffset != r.Snapshot.Offset || p.SnapshotID.Epoch != r.Snapshot.Epoch:
		return a, errUnexpectedResponse
	}
	return quorum.SnapshotResponse{Size: p.Size, Bytes: p.Bytes}, nil
}

// ErrNoControllerListener means that an address belongs to a broker listener, although a controller listener was
// expected.
var ErrNoControllerListener = errors.New("the address belongs to a broker listener, but a node joins through a controller listener")

// findControllers requests the addresses of the controllers from a broker, and returns advice for the operator.
func (m *MetadataSource) findControllers(ctx context.Context, broker string) string {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic.ClusterMetadata, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	received, err := m.Request(ctx, broker, req, 2)
	resp, _ := received.(*kmsg.DescribeQuorumResponse)
	if err != nil || resp.ErrorCode != 0 || resp.Version < 2 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return "use the addresses in that broker's controller.quorum.bootstrap.servers or controller.quorum.voters"
	}
	var addresses []string
	for _, node := range resp.Nodes {
		if len(node.Listeners) > 0 {
			addresses = append(addresses, net.JoinHostPort(node.Listeners[0].Host, strconv.Itoa(int(node.Listeners[0].Port))))
		}
	}
	if addresses == nil {
		return `that broker is a single node without one, so first restart it as "Grow one node into three" in docs/cluster.md shows`
	}
	return "the controllers of that cluster are at " + strings.Join(addresses, ",")
}

// ClusterAt returns the cluster ID and the IDs of the controllers, according to the controller at address.
func (m *MetadataSource) ClusterAt(ctx context.Context, address string) (id string, controllers []int32, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = 2 // controllers (KIP-919)
	received, err := m.Request(ctx, address, req, 2)
	if err != nil {
		return "", nil, err
	}
	resp := received.(*kmsg.DescribeClusterResponse)
	if resp.ErrorCode == kerr.MismatchedEndpointType.Code {
		return "", nil, fmt.Errorf("%w; %s", ErrNoControllerListener, m.findControllers(ctx, address))
	}
	for _, c := range resp.Brokers {
		controllers = append(controllers, c.NodeID)
	}
	return resp.ClusterID, controllers, kerr.ErrorForCode(resp.ErrorCode)
}
