package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// quotaEntityTypes are the entity types that can have client quotas.
var quotaEntityTypes = []string{quota.User, quota.ClientID, quota.IP}

const (
	matchExact   = 0
	matchDefault = 1
	matchAny     = 2
)

// describeClientQuotas lists the quotas whose entity matches every component of the filter. In strict mode, the entity
// must have no other components.
func (s *Server) describeClientQuotas(_ context.Context, _ *Request, req *kmsg.DescribeClientQuotasRequest) (*kmsg.DescribeClientQuotasResponse, error) {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	if err := checkQuotaFilter(req.Components); err != nil {
		resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
		resp.Entries = nil
		return resp, nil
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	for q := range s.Metadata().ClientQuotas() {
		if quotaMatches(q, req) {
			resp.Entries = append(resp.Entries, describedQuota(q))
		}
	}
	// Kafka's tools print the entries in an order that depends on this one, so it must not change between requests.
	slices.SortFunc(resp.Entries, func(a, b kmsg.DescribeClientQuotasResponseEntry) int {
		return slices.CompareFunc(a.Entity, b.Entity, compareQuotaEntities)
	})
	return resp, nil
}

// compareQuotaEntities orders by type and name. The default entity, which has no name, is first.
func compareQuotaEntities(a, b kmsg.DescribeClientQuotasResponseEntryEntity) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(*cmp.Or(a.Name, new("")), *cmp.Or(b.Name, new(""))))
}

func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) error {
	seen := make(map[string]bool)
	for _, c := range components {
		switch {
		case c.EntityType == "":
			return errcode.New(kerr.InvalidRequest, "the quota filter has an empty entity type")
		case !slices.Contains(quotaEntityTypes, c.EntityType):
			return errcode.New(kerr.UnsupportedVersion, "Unsupported entity type "+strings.Trim(strconv.Quote(c.EntityType), `"`)+"; expected user, client-id or ip")
		case seen[c.EntityType]:
			return errcode.New(kerr.InvalidRequest, "duplicate entity type "+c.EntityType)
		case c.MatchType < matchExact || c.MatchType > matchAny:
			return errcode.New(kerr.InvalidRequest, "unknown match type "+strconv.Itoa(int(c.MatchType)))
		case c.MatchType == matchExact && c.Match == nil:
			return errcode.New(kerr.InvalidRequest, "an exact match in a quota filter requires an entity name")
		case c.MatchType != matchExact && c.Match != nil:
			return errcode.New(kerr.InvalidRequest, "an entity name in a quota filter is allowed only with an exact match")
		}
		seen[c.EntityType] = true
	}
	if seen[quota.IP] && len(seen) > 1 {
		return errcode.New(kerr.InvalidRequest, "entity type ip cannot be combined with user or client-id")
	}
	return nil
}

func quotaMatches(q *metadata.ClientQuota, req *kmsg.DescribeClientQuotasRequest) bool {
	if req.Strict && len(q.Entity) != len(req.Components) {
		return false
	}
	for _, c := range req.Components {
		i := slices.IndexFunc(q.Entity, func(e metadata.EntityData) bool { return e.EntityType == c.EntityType })
		if i < 0 {
			return false
		}
		name := q.Entity[i].EntityName
		switch {
		case c.MatchType == matchExact && (name == nil || *name != *c.Match),
			c.MatchType == matchDefault && name != nil:
			return false
		}
	}
	return true
}

func describedQuota(q *metadata.ClientQuota) kmsg.DescribeClientQuotasResponseEntry {
	entry := kmsg.NewDescribeClientQuotasResponseEntry()
	for _, e := range q.Entity {
		entity := kmsg.NewDescribeClientQuotasResponseEntryEntity()
		entity.Type, entity.Name = e.EntityType, e.EntityName
		entry.Entity = append(entry.Entity, entity)
	}
	for _, key := range slices.SortedFunc(maps.Keys(q.Limits), cmp.Compare[string]) {
		value := kmsg.NewDescribeClientQuotasResponseEntryValue()
		value.Key, value.Value = key, q.Limits[key]
		entry.Values = append(entry.Values, value)
	}
	return entry
}
