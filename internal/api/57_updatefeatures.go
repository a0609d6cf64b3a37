package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// The lowest and highest upgrade type of UpdateFeatures. Type 2 is a safe downgrade.
const (
	featureUpgrade         = 1
	featureUnsafeDowngrade = 3
)

// updateFeatures changes finalized feature levels (KIP-584). It applies all updates or none.
func (s *Server) updateFeatures(ctx context.Context, r *Request, req *kmsg.UpdateFeaturesRequest) (*kmsg.UpdateFeaturesResponse, error) {
	err := s.changeFeatures(ctx, r, req)
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
	if err != nil {
		return resp, nil
	}
	for _, u := range req.FeatureUpdates {
		resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature, ErrorMessage: new(successText)})
	}
	return resp, nil
}

func (s *Server) changeFeatures(ctx context.Context, r *Request, req *kmsg.UpdateFeaturesRequest) error {
	voters := controller.Voters{Self: s.NodeID, KRaftVersion: s.Quorum.KRaftVersion()}
	for _, v := range s.Quorum.Voters() {
		if v.ID != s.NodeID {
			voters.IDs = append(voters.IDs, v.ID)
		}
	}
	var updates []controller.FeatureUpdate
	dynamic := false
	for _, u := range req.FeatureUpdates {
		if req.Version > 0 && (u.UpgradeType < featureUpgrade || u.UpgradeType > featureUnsafeDowngrade) {
			return controller.RejectFeatureUpdate(u.Feature, u.MaxVersionLevel,
				"The controller does not support the given upgrade type. Use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade).")
		}
		updates = append(updates, controller.FeatureUpdate{Name: u.Feature, Level: u.MaxVersionLevel, Downgrade: u.AllowDowngrade || u.UpgradeType > featureUpgrade})
		dynamic = dynamic || u.Feature == metadata.KRaftVersion && u.MaxVersionLevel > voters.KRaftVersion
	}
	if dynamic && !s.Mode.Clustered() {
		return errcode.New(kerr.InvalidUpdateVersion, "kraft.version 1 requires a controller listener, and this standalone node has none; restart it with one, as \"Grow one node into three\" in docs/cluster.md shows")
	}
	if err := s.Controller.UpdateFeatures(ctx, updates, voters, req.ValidateOnly); err != nil || !dynamic || req.ValidateOnly {
		return err
	}
	// The quorum stores this feature itself, so the controller has not recorded it.
	err := s.Quorum.UpgradeVoters(ctx)
	upgrade := audit.Change{Action: "feature changed", Item: metadata.KRaftVersion, Old: "0", New: "1"}
	s.audit(ctx, r, appendOutcome(ctx, nil, upgrade, err)...)
	return err
}
