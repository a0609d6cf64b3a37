package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/undelete/state"
)

// ErrNoUndelete means that another node does not know about deleted topics.
var ErrNoUndelete = errors.New("it runs Apache Kafka or a gregor release that cannot undelete topics; upgrade all nodes")

// AskDeleted sends a request about a deleted topic to another broker.
func (p *Peers) AskDeleted(ctx context.Context, broker int32, r undeletion.Request) (response undeletion.Response, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, _ := json.Marshal(r) // its types cannot fail
	req.UnknownTags.Set(extension.UndeleteTag, encoded)
	received, err := p.Request(ctx, broker, req, 1)
	if err != nil {
		return response, err
	}
	resp := received.(*kmsg.DescribeClusterResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return response, err
	}
	encoded, found := extension.Find(&resp.UnknownTags, extension.UndeleteTag)
	if !found {
		return response, ErrNoUndelete
	}
	err = json.Unmarshal(encoded, &response)
	return response, err
}

// ChangeDeleted sends a change to the active controller. It retries until ctx is done while none responds.
func (c *ClusterController) ChangeDeleted(ctx context.Context, change state.Change) (result state.Result, err error) {
	encoded, _ := json.Marshal(change)                                                                  // its types cannot fail
	_ = backoff.Retry(ctx, backoff.Exponential(allocateBackoffMin, 5*allocateBackoffMax), func() bool { // err is more specific
		if c.Active.Leads() {
			result, err = c.Controller.ChangeDeleted(ctx, change)
			return controller.KindOf(err) != controller.NotController
		}
		req := assignmentRequest(c.NodeID, c.BrokerEpoch(), nil)
		req.UnknownTags.Set(extension.UndeleteChangeTag, encoded)
		var resp *kmsg.AssignReplicasToDirsResponse
		if resp, err = exchangeReport(ctx, c.Active, req, ErrNoUndelete); err == nil {
			response, _ := extension.Find(&resp.UnknownTags, extension.UndeleteChangeTag)
			err = json.Unmarshal(response, &result)
		}
		return err == nil || err == ErrNoUndelete || err == kerr.ClusterAuthorizationFailed
	})
	if err != nil {
		err = fmt.Errorf("the active controller: %w", err)
	}
	return result, err
}
