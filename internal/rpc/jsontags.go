package rpc

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// This file sends the extensions whose request and response are JSON in one tagged field. The requests' types cannot fail to encode.

// askBroker sends a request in a tagged field of DescribeCluster. It returns unsupported if the broker does not know the tag.
func askBroker[Response any](ctx context.Context, p *Peers, broker int32, tag uint32, request any, unsupported error) (response Response, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, _ := json.Marshal(request)
	req.UnknownTags.Set(tag, encoded)
	received, err := p.Request(ctx, broker, req, 1)
	if err != nil {
		return response, err
	}
	resp := received.(*kmsg.DescribeClusterResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return response, err
	}
	encoded, found := extension.Find(&resp.UnknownTags, tag)
	if !found {
		return response, unsupported
	}
	err = json.Unmarshal(encoded, &response)
	return response, err
}

// askController calls local if this node is the active controller, and otherwise sends the change in a tagged field of
// AssignReplicasToDirs. It retries until ctx is done while no controller responds, and returns unsupported if that does not know the tag.
func askController[Change, Result any](ctx context.Context, c *ClusterController, tag uint32, change Change,
	local func(*controller.Controller, context.Context, Change) (Result, error), unsupported error) (result Result, err error) {
	encoded, _ := json.Marshal(change)
	_ = backoff.Retry(ctx, backoff.Exponential(allocateBackoffMin, 5*allocateBackoffMax), func() bool { // err is more specific
		if c.Active.Leads() {
			result, err = local(c.Controller, ctx, change)
			return controller.KindOf(err) != controller.NotController
		}
		req := assignmentRequest(c.NodeID, c.BrokerEpoch(), nil)
		req.UnknownTags.Set(tag, encoded)
		var resp *kmsg.AssignReplicasToDirsResponse
		if resp, err = exchangeReport(ctx, c.Active, req, unsupported); err == nil {
			response, _ := extension.Find(&resp.UnknownTags, tag)
			err = json.Unmarshal(response, &result)
		}
		return err == nil || err == unsupported || err == kerr.ClusterAuthorizationFailed
	})
	return result, err
}
