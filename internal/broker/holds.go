package broker

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// isHeld implements hold.Gate.
func (b *Broker) isHeld(code problem.Code, topic string) bool {
	switch code {
	case problem.ReadOnly:
		return b.isReadOnly()
	case problem.MetadataStale:
		return !b.metadataCurrent()
	case problem.MetadataWentBack:
		return b.rollback.Concerns(topic) && b.rollback.AwaitsRecovery()
	case problem.RetentionWentBack:
		return b.rollback.Concerns(topic)
	case problem.StateUnreadable:
		return b.stored.Problems() != nil
	case problem.VotersLostMetadata:
		return b.recovery.Agent.RollbackReported()
	case problem.ClockAhead:
		return b.clocks.Suspect()
	case problem.TierFrozen:
		return b.tier.HasRival()
	}
	return true // a rule that this function does not know must not permit anything
}

// serveHolds implements api.Deps.Holds. It is the only place that collects the holds of the components.
func (b *Broker) serveHolds(ctx context.Context, caller security.Caller, r hold.Request) hold.Response {
	b.logs.ScanSetAside()
	schemas := b.registry.Holds(caller)
	list := slices.Concat(b.rollback.Holds(), b.deleted.Holds(), b.tier.Holds(), schemas, b.replicas.Holds())
	for i := range list {
		h := &list[i]
		h.Nodes = []int32{b.NodeID()}
		losesSchemaIDs := len(schemas) > 0 && h.Topic == topic.Schemas && h.Code != problem.DiskLost
		switch {
		case b.isReadOnly():
			h.Accept, h.Cost, h.Remedy = nil, "", "this broker is read-only (gregor serve --read-only)"
		case losesSchemaIDs && len(r.Accept) > 0:
			h.Accept, h.Remedy = nil, "accept the registry's hold "+schemas[0].ID+" first, so that it skips the lost IDs"
		}
	}
	response := hold.Serve(ctx, r, list, b.logger.With("principal", caller.Principal))
	var accepted []audit.Change
	for _, h := range list {
		if _, failed := response.Failed[h.ID]; !failed && slices.Contains(r.Accept, h.ID) {
			accepted = append(accepted, audit.Change{Action: "loss accepted", Topic: h.Topic, Item: fmt.Sprintf("broker %d, hold %s", b.NodeID(), h.ID)})
		}
	}
	b.changes.Record(ctx, audit.AuthorOf(caller), accepted...)
	return response
}

// needsOperator is replica.Manager.NeedsOperator, and may also be called during startup.
func (b *Broker) needsOperator(e *discard.Entry) bool {
	if web.State(b.state.Load()) != web.Running {
		return e.Unserved()
	}
	return b.replicas.NeedsOperator(e)
}
