package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// checkCluster rejects a request that names another cluster.
func (s *Server) checkCluster(id *string) error {
	if id != nil && *id != s.ClusterID {
		return quorum.ErrOtherCluster
	}
	return nil
}

// addRaftVoter adds a controller to the voter set (KIP-853). The response always waits for the commit, even if the
// request does not require that.
func (s *Server) addRaftVoter(ctx context.Context, r *Request, req *kmsg.AddRaftVoterRequest) (*kmsg.AddRaftVoterResponse, error) {
	voter := quorum.VoterInfo{NodeID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	for _, l := range req.Listeners {
		voter.Endpoints = append(voter.Endpoints, metadata.Endpoint{Name: l.Name, Host: l.Host, Port: l.Port})
	}
	ctx, cancel := context.WithTimeout(ctx, s.Config().Milliseconds("controller.quorum.request.timeout.ms"))
	defer cancel()
	err := s.checkCluster(req.ClusterID)
	if err == nil {
		err = s.Quorum.AddVoter(ctx, voter)
	}
	if err == nil {
		s.audit(ctx, r, audit.Change{Action: "voter added", Item: fmt.Sprint("controller ", req.VoterID)})
	}
	return &kmsg.AddRaftVoterResponse{ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}, nil
}

// removeRaftVoter removes a controller from the voter set (KIP-853).
func (s *Server) removeRaftVoter(ctx context.Context, r *Request, req *kmsg.RemoveRaftVoterRequest) (*kmsg.RemoveRaftVoterResponse, error) {
	err := s.checkCluster(req.ClusterID)
	if err == nil {
		err = s.Quorum.RemoveVoter(ctx, quorum.Identity{NodeID: req.VoterID, DirectoryID: req.VoterDirectoryID})
	}
	// This node has resigned, so the new leader must remove it. A broker that has forwarded the request repeats it there
	// by itself, and would get VOTER_NOT_FOUND if this node did the same.
	if errors.Is(err, quorum.ErrNotLeader) && req.VoterID == s.NodeID && !r.Forwarded {
		switch body, failure := s.Active.Forward(ctx, r); {
		case failure == nil:
			resp := kmsg.NewPtrRemoveRaftVoterResponse()
			return resp, resp.ReadFrom(body)
		case errors.Is(failure, rpc.ErrOutcomeUnknown):
			err = errOutcomeUnknown
		}
	}
	if err == nil {
		s.audit(ctx, r, audit.Change{Action: "voter removed", Item: fmt.Sprint("controller ", req.VoterID)})
	}
	return &kmsg.RemoveRaftVoterResponse{ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}, nil
}

// updateRaftVoter records a controller's endpoints and returns the current leader (KIP-853).
func (s *Server) updateRaftVoter(ctx context.Context, r *Request, req *kmsg.UpdateRaftVoterRequest) (*kmsg.UpdateRaftVoterResponse, error) {
	voter := quorum.VoterInfo{NodeID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	for _, l := range req.Listeners {
		voter.Endpoints = append(voter.Endpoints, metadata.Endpoint{Name: l.Name, Host: l.Host, Port: l.Port})
	}
	resp, leader := kmsg.NewPtrUpdateRaftVoterResponse(), s.Quorum.Leader()
	err := s.checkCluster(req.ClusterID)
	switch {
	case err != nil:
	case req.CurrentLeaderEpoch < leader.Epoch:
		err = quorum.ErrFencedEpoch
	case req.CurrentLeaderEpoch > leader.Epoch:
		err = quorum.ErrUnknownEpoch
	default:
		err = s.Quorum.UpdateVoter(ctx, voter)
	}
	host, port, _ := s.leaderEndpoint(r, leader)
	resp.ErrorCode = errcode.Of(err)
	resp.CurrentLeader = kmsg.UpdateRaftVoterResponseCurrentLeader{LeaderID: leader.ID, LeaderEpoch: leader.Epoch, Host: host, Port: int32(port)}
	return resp, nil
}
