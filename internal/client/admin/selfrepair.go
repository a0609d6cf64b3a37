package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
)

// ErrNoSelfRepair means that the cluster cannot repair itself, whatever its configuration says.
var ErrNoSelfRepair = errors.New("this cluster has no self-repair, so the gregor.self.repair.* keys have no effect: " +
	"it is a single node, or its active controller is Apache Kafka or an earlier gregor release")

// RepairStatus returns what self-repair is doing. It needs the permission Describe on the cluster.
func (c *Client) RepairStatus(ctx context.Context) (*selfrepair.Status, error) {
	return requestRepairStatus(ctx, c.kafka)
}

func requestRepairStatus(ctx context.Context, from kmsg.Requestor) (*selfrepair.Status, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{} // no topics; nil would mean all
	req.UnknownTags.Set(extension.SelfRepairTag, nil)
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	status, err := repairResponse[selfrepair.Status](&resp.UnknownTags, responseError(resp.ErrorCode, resp.ErrorMessage))
	if err != nil {
		return nil, err
	}
	return &status, nil
}

// activeRepair returns the status of self-repair, or nil if it is off or the status is not available.
func activeRepair(ctx context.Context, from kmsg.Requestor) *selfrepair.Status {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	if s, _ := requestRepairStatus(ctx, from); s != nil && s.Enabled {
		return s
	}
	return nil
}

// A RepairChange lists the work of self-repair that was cancelled or resumed.
type RepairChange struct {
	Causes []selfrepair.Cause `json:"causes"`
}

// CancelRepair stops the current plan of self-repair and removes its throttles. The same work does not start again until
// ResumeRepair is called or its cause has ended. It needs the permission Alter on the cluster.
func (c *Client) CancelRepair(ctx context.Context) (*RepairChange, error) {
	return c.commandRepair(ctx, selfrepair.Cancel)
}

// PreviewCancelRepair returns the plan that CancelRepair would stop.
func (c *Client) PreviewCancelRepair(ctx context.Context) ([]Change, error) {
	s, err := c.RepairStatus(ctx)
	if err != nil || s.Plan == nil {
		return nil, err
	}
	return []Change{deletion("self-repair plan", s.Plan.Cause.String())}, nil
}

// ResumeRepair lets the cancelled work of self-repair start again. It needs the permission Alter on the cluster.
func (c *Client) ResumeRepair(ctx context.Context) (*RepairChange, error) {
	return c.commandRepair(ctx, selfrepair.Resume)
}

func (c *Client) commandRepair(ctx context.Context, command string) (*RepairChange, error) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.UnknownTags.Set(extension.SelfRepairTag, []byte(command))
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	causes, err := repairResponse[[]selfrepair.Cause](&resp.UnknownTags, responseError(resp.ErrorCode, resp.ErrorMessage))
	if err != nil {
		return nil, err
	}
	return &RepairChange{append([]selfrepair.Cause{}, causes...)}, nil
}

// repairResponse decodes the tagged field of a response, unless the response has an error.
func repairResponse[M any](tags *kmsg.Tags, failure error) (message M, _ error) {
	text, found := extension.Find(tags, extension.SelfRepairTag)
	switch {
	case failure != nil:
		return message, failure
	case !found:
		return message, ErrNoSelfRepair
	}
	if err := json.Unmarshal(text, &message); err != nil {
		return message, fmt.Errorf("cannot decode the controller's response about self-repair: %w", err)
	}
	return message, nil
}

// blockedRepairs returns a warning for each piece of work that self-repair cannot do without an operator.
func (s *clusterState) blockedRepairs() (warnings []string) {
	if s.repair == nil {
		return nil
	}
	for _, reason := range s.repair.Blocked {
		warnings = append(warnings, "self-repair is blocked: "+reason)
	}
	return warnings
}
