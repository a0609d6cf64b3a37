package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Group is a group of the source.
type Group struct {
	ID           string
	Coordinator  int32
	Share        bool
	Running      bool // it is known to have members
	Configurable bool // it is known to have a type to which group configs apply
}

// groupsPerRequest limits the size of a request about groups, and of its response.
const groupsPerRequest = 100

// ListGroups returns the groups that the source lets this client see, sorted by ID. If a broker does not list its groups, it
// returns those of the others together with the error.
func (c *Cluster) ListGroups(ctx context.Context) ([]Group, error) {
	m, err := c.Metadata(ctx, []string{})
	if err != nil {
		return nil, err
	}
	return c.ListGroupsOn(ctx, m)
}

// ListGroupsOn is like ListGroups, for the brokers in m.
func (c *Cluster) ListGroupsOn(ctx context.Context, m *Metadata) ([]Group, error) {
	brokers := slices.Sorted(maps.Keys(m.Brokers))
	if len(brokers) == 0 {
		return nil, errors.New("cannot list the groups of the source, because it reports no brokers")
	}
	lists, errs := make([][]Group, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, broker := range brokers {
		wg.Go(func() {
			if lists[i], errs[i] = c.listGroupsOf(ctx, broker); errs[i] != nil {
				errs[i] = fmt.Errorf("cannot list the groups of source broker %d: %w", broker, errs[i])
			}
		})
	}
	wg.Wait()
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b Group) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(all, func(a, b Group) bool { return a.ID == b.ID }), cmp.Or(errs...)
}

func (c *Cluster) listGroupsOf(ctx context.Context, broker int32) (list []Group, _ error) {
	r, err := c.Request(ctx, broker, kmsg.NewPtrListGroupsRequest(), 5)
	if err != nil {
		return nil, err
	}
	resp := r.(*kmsg.ListGroupsResponse)
	for _, g := range resp.Groups {
		list = append(list, Group{
			ID: g.Group, Coordinator: broker, Share: g.ProtocolType == "share", Running: !slices.Contains([]string{"", "Empty", "Dead"}, g.GroupState),
			Configurable: g.GroupType != "" && !strings.EqualFold(g.GroupType, "classic"),
		})
	}
	return list, groupError(resp.ErrorCode)
}

// groupError returns the error of a code in a response about groups, or nil.
func groupError(code int16) error {
	switch {
	case code == kerr.TopicAuthorizationFailed.Code:
		return denied(readRight)
	case isDenial(code):
		return denied("Describe on the group")
	}
	return kerr.ErrorForCode(code)
}

// A groupRead is the progress of reading one group's offsets.
type groupRead struct {
	Group
	GroupOffsets
	open    map[GroupPartition]bool // the partitions without a stable offset; nil before the first response
	located bool                    // Coordinator is believed to be right
}

// locateGroups looks up the coordinators of groups. It sets the error of each group that it cannot locate.
func (c *Cluster) locateGroups(ctx context.Context, reads []*groupRead) {
	for len(reads) > 0 {
		batch := reads[:min(len(reads), groupsPerRequest)]
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorKey = batch[0].ID
		for _, g := range batch {
			req.CoordinatorKeys = append(req.CoordinatorKeys, g.ID)
		}
		r, err := c.Request(ctx, AnyBroker, req, 4)
		if err != nil {
			failGroups(reads, err)
			return
		}
		resp := r.(*kmsg.FindCoordinatorResponse)
		if resp.Version < 4 { // these versions look up one group
			batch = batch[:1]
			resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: batch[0].ID, NodeID: resp.NodeID, ErrorCode: resp.ErrorCode}}
		}
		failGroups(batch, errGroupOmitted)
		for _, found := range resp.Coordinators {
			if g := findGroup(batch, found.Key); g != nil {
				g.Coordinator, g.located, g.Err = found.NodeID, found.ErrorCode == 0, groupError(found.ErrorCode)
			}
		}
		reads = reads[len(batch):]
	}
}

var errGroupOmitted = omitted("the group")

func failGroups(reads []*groupRead, err error) {
	for _, g := range reads {
		g.Err = err
	}
}

func findGroup(reads []*groupRead, id string) *groupRead {
	if i := slices.IndexFunc(reads, func(g *groupRead) bool { return g.ID == id }); i >= 0 {
		return reads[i]
	}
	return nil
}
