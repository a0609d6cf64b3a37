package admin

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A VoterChange is the result of adding or removing a voter.
type VoterChange struct {
	Node   int32 `json:"node"`
	Voters int   `json:"voters"` // the size of the quorum after the change
}

// A VoterPlan is the addition or removal of one voter.
type VoterPlan struct {
	Node      int32   `json:"node"`
	Old       []int32 `json:"old"` // the IDs of the voters, in ascending order
	New       []int32 `json:"new"`
	directory [16]byte
}

// PlanVoter checks that a node can be added to the voters or, unless add is set, removed from them.
func (c *Client) PlanVoter(ctx context.Context, id int32, add bool) (*VoterPlan, error) {
	q, err := c.describeQuorum(ctx)
	if err != nil {
		return nil, err
	}
	plan := &VoterPlan{Node: id}
	for _, v := range q.CurrentVoters {
		plan.Old = append(plan.Old, v.ReplicaID)
	}
	slices.Sort(plan.Old)
	asVoter, isVoter := directoryOf(q.CurrentVoters, id)
	asObserver, isObserver := directoryOf(q.Observers, id)
	switch {
	case add && isVoter:
		return nil, fmt.Errorf("node %d is already a voter", id)
	case add && !isObserver:
		return nil, fmt.Errorf("node %d is not an observer of the metadata log: start it with the controller role and controller.quorum.bootstrap.servers", id)
	case add:
		plan.New, plan.directory = slices.Sorted(slices.Values(append(slices.Clone(plan.Old), id))), asObserver
	case !isVoter:
		return nil, fmt.Errorf("node %d is not a voter: want one of %v", id, plan.Old)
	case len(plan.Old) == 1:
		return nil, fmt.Errorf("node %d is the only voter: add another voter first", id)
	default:
		plan.New, plan.directory = slices.DeleteFunc(slices.Clone(plan.Old), func(other int32) bool { return other == id }), asVoter
	}
	return plan, nil
}

// AddVoter promotes a running controller from observer to voter (KIP-853). listener is its controller listener, as
// NAME://host:port. It may be "" if the controllers run gregor, because they already know it.
func (c *Client) AddVoter(ctx context.Context, id int32, listener string) (*VoterChange, error) {
	req := kmsg.NewPtrAddRaftVoterRequest()
	if listener != "" {
		parsed, err := ParseVoterListener(listener)
		if err != nil {
			return nil, err
		}
		req.Listeners = append(req.Listeners, parsed)
	}
	plan, err := c.PlanVoter(ctx, id, true)
	if err != nil {
		return nil, err
	}
	req.VoterID, req.VoterDirectoryID, req.TimeoutMillis = id, plan.directory, int32(controllerTimeout.Milliseconds())
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	return &VoterChange{id, len(plan.New)}, nil
}

// ParseVoterListener parses NAME://host:port.
func ParseVoterListener(listener string) (l kmsg.AddRaftVoterRequestListener, _ error) {
	name, address, _ := strings.Cut(listener, "://")
	host, text, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return l, fmt.Errorf("listener %q: want NAME://host:port", listener)
	}
	return kmsg.AddRaftVoterRequestListener{Name: name, Host: host, Port: uint16(port)}, nil
}

// RemoveVoter removes a controller from the quorum. The controller may be down.
func (c *Client) RemoveVoter(ctx context.Context, id int32) (*VoterChange, error) {
	plan, err := c.PlanVoter(ctx, id, false)
	if err != nil {
		return nil, err
	}
	resp, err := (&kmsg.RemoveRaftVoterRequest{VoterID: id, VoterDirectoryID: plan.directory}).RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	return &VoterChange{id, len(plan.New)}, nil
}

// directoryOf returns the directory ID that a node used in its most recent fetch.
func directoryOf(list []kmsg.DescribeQuorumResponseTopicPartitionReplicaState, id int32) (directory [16]byte, found bool) {
	var last int64
	for _, r := range list {
		if r.ReplicaID == id && (!found || r.LastFetchTimestamp > last) {
			directory, found, last = r.ReplicaDirectoryID, true, r.LastFetchTimestamp
		}
	}
	return directory, found
}

// PlanDynamicVoters plans the upgrade of kraft.version to 1, after which the metadata log defines the voters. The upgrade
// cannot be undone.
func (c *Client) PlanDynamicVoters(ctx context.Context) (*FeaturePlan, error) {
	return c.PlanFeatures(ctx, FeatureOptions{Levels: map[string]int16{kraftFeature: 1}})
}
