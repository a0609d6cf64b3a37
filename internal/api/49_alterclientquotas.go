package api

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// lookupMax limits the total time for resolving the host names of one request.
const lookupMax = 5 * time.Second

// alterClientQuotas sets and removes client quotas. An entity that is listed twice gets a single error.
func (s *Server) alterClientQuotas(ctx context.Context, _ *Request, req *kmsg.AlterClientQuotasRequest) (*kmsg.AlterClientQuotasResponse, error) {
	list := s.quotaChanges(ctx, req)
	errs, err := s.Controller.AlterClientQuotas(ctx, list, req.ValidateOnly)
	if err != nil {
		errs = slices.Repeat([]error{err}, len(list))
	}
	resp, seen := kmsg.NewPtrAlterClientQuotasResponse(), map[metadata.QuotaKey]bool{}
	for i, c := range list {
		entry := kmsg.AlterClientQuotasResponseEntry{ErrorCode: errcode.Of(errs[i]), ErrorMessage: errcode.Message(errs[i])}
		for _, e := range req.Entries[i].Entity {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		// Kafka lists client-id before user, whatever the request's order, and the tests of clients rely on that.
		slices.SortStableFunc(entry.Entity, func(a, b kmsg.AlterClientQuotasResponseEntryEntity) int { return cmp.Compare(a.Type, b.Type) })
		if key := metadata.QuotaKeyOf(c.Entity); !seen[key] {
			seen[key], resp.Entries = true, append(resp.Entries, entry)
		}
	}
	return resp, nil
}

func (s *Server) quotaChanges(ctx context.Context, req *kmsg.AlterClientQuotasRequest) []controller.QuotaChange {
	ctx, cancel := context.WithTimeout(ctx, lookupMax)
	defer cancel()
	list := make([]controller.QuotaChange, len(req.Entries))
	for i, entry := range req.Entries {
		c := &list[i]
		for _, e := range entry.Entity {
			c.Entity = append(c.Entity, metadata.EntityData{EntityType: e.Type, EntityName: e.Name})
		}
		for _, op := range entry.Ops {
			c.Ops = append(c.Ops, controller.QuotaOp{Key: op.Key, Value: op.Value, Remove: op.Remove})
		}
		c.Unresolved = s.isUnresolved(ctx, c.Entity)
	}
	return list
}

// isUnresolved reports whether an ip entity is a host name that cannot be resolved. A host that already has a quota is
// not looked up, so that the quota can be removed after the host is gone.
func (s *Server) isUnresolved(ctx context.Context, e []metadata.EntityData) bool {
	if len(e) != 1 || e[0].EntityType != quota.IP || e[0].EntityName == nil || s.Metadata().ClientQuota(metadata.QuotaKeyOf(e)) != nil {
		return false
	}
	_, err := netip.ParseAddr(*e[0].EntityName)
	if err != nil && s.LookupNetIP != nil && ctx.Err() == nil {
		_, err = s.LookupNetIP(ctx, "ip", *e[0].EntityName)
	}
	return err != nil
}
