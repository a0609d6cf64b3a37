package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// listGroups lists the groups that this broker coordinates. Clients send the request to every broker.
func (s *Server) listGroups(ctx context.Context, r *Request, req *kmsg.ListGroupsRequest) (*kmsg.ListGroupsResponse, error) {
	resp := kmsg.NewPtrListGroupsResponse()
	list, err := gatherAll(ctx, r, s.groupListers, func() ([]group.Listing, error) { return s.Groups.List(ctx) })
	resp.ErrorCode = errcode.OfGroup(err)
	if err != nil && err != coordinator.ErrLoading { // like Kafka up to 3.9, a loading broker lists the groups that it has loaded
		return resp, nil
	}
	states, types := filterMatcher(req.StatesFilter), filterMatcher(req.TypesFilter)
	resp.Groups = slices.Grow(resp.Groups, len(list))
	for _, g := range list {
		// Kafka's filter spells NotReady with an underscore.
		if (states(g.State) || g.State == group.NotReady.String() && states("not_ready")) && types(g.Type) {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
				Group: g.Group, ProtocolType: g.ProtocolType, GroupState: g.State, GroupType: g.Type,
			})
		}
	}
	s.addHiddenGroups(r, req, resp)
	return resp, nil
}

// filterMatcher returns a function that reports whether filter contains a value, ignoring case. An empty filter matches
// everything. Results are cached, so the filter is searched once per distinct value and not once per group.
func filterMatcher(filter []string) func(value string) bool {
	known := map[string]bool{}
	return func(value string) bool {
		passes, ok := known[value]
		if !ok {
			passes = len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(strings.TrimSpace(f), value) })
			known[value] = passes
		}
		return passes
	}
}
