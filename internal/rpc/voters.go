package rpc

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// RegisterController registers the controller s with the active controller at address (KIP-919). protocols has the
// security protocol of each of its endpoints.
func (m *MetadataSource) RegisterController(ctx context.Context, address string, s quorum.VoterInfo, protocols []int16, incarnation uuid.UUID, own []metadata.BrokerFeature) error {
	req := &kmsg.ControllerRegistrationRequest{ControllerID: s.NodeID, IncarnationID: incarnation}
	for i, e := range s.Endpoints {
		req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{Name: e.Name, Host: e.Host, Port: e.Port, SecurityProtocol: protocols[i]})
	}
	for _, f := range append(metadata.BrokerFeatures(), own...) {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
	}
	received, err := m.Request(ctx, address, req, 0)
	if err != nil {
		return err
	}
	resp := received.(*kmsg.ControllerRegistrationResponse)
	return errcode.ToController(resp.ErrorCode, resp.ErrorMessage)
}

// UpdateVoter sends the endpoints of the controller s to the presumed leader (KIP-853). It returns the leader according
// to that node, and whether s is a voter. It is no error if s is not a voter.
func (m *MetadataSource) UpdateVoter(ctx context.Context, to quorum.LeaderAndEpoch, s quorum.VoterInfo) (leader quorum.LeaderAndEpoch, votes bool, err error) {
	req := &kmsg.UpdateRaftVoterRequest{ClusterID: &m.ClusterID, CurrentLeaderEpoch: to.Epoch, VoterID: s.NodeID, VoterDirectoryID: s.DirectoryID}
	req.KRaftVersionFeature.MaxSupportedVersion = 1
	for _, e := range s.Endpoints {
		req.Listeners = append(req.Listeners, kmsg.UpdateRaftVoterRequestListener{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	received, err := m.Request(ctx, to.Address, req, 0)
	if err != nil {
		return leader, false, err
	}
	resp := received.(*kmsg.UpdateRaftVoterResponse)
	if l := resp.CurrentLeader; l.Host != "" {
		leader = quorum.LeaderAndEpoch{ID: l.LeaderID, Epoch: l.LeaderEpoch, Address: net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))}
	}
	switch resp.ErrorCode {
	case errcode.Of(quorum.ErrOtherCluster):
		return leader, false, quorum.ErrOtherCluster
	case errcode.Of(quorum.ErrVoterNotFound):
		return leader, false, nil
	case errcode.Of(quorum.ErrVotersNotReady): // the response has no message
		return leader, false, fmt.Errorf("%w; check that the active controller can reach the advertised address %s",
			kerr.RequestTimedOut, s.Address())
	}
	return leader, resp.ErrorCode == 0, kerr.ErrorForCode(resp.ErrorCode)
}

// AddVoter requests that the leader at address add a controller to the voter set. The leader must already know that
// controller's endpoints.
func (m *MetadataSource) AddVoter(ctx context.Context, address string, identity quorum.Identity) error {
	received, err := m.Request(ctx, address, &kmsg.AddRaftVoterRequest{ClusterID: &m.ClusterID, VoterID: identity.NodeID, VoterDirectoryID: identity.DirectoryID}, 0)
	if err != nil {
		return err
	}
	resp := received.(*kmsg.AddRaftVoterResponse)
	return errcode.ToController(resp.ErrorCode, resp.ErrorMessage)
}

// RemoveVoter requests that the leader at address remove a controller from the voter set.
func (m *MetadataSource) RemoveVoter(ctx context.Context, address string, identity quorum.Identity) error {
	received, err := m.Request(ctx, address, &kmsg.RemoveRaftVoterRequest{ClusterID: &m.ClusterID, VoterID: identity.NodeID, VoterDirectoryID: identity.DirectoryID}, 0)
	if err != nil {
		return err
	}
	resp := received.(*kmsg.RemoveRaftVoterResponse)
	return errcode.ToController(resp.ErrorCode, resp.ErrorMessage)
}
