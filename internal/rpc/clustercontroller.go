package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A ClusterController is a broker's view of the controller in a multi-node cluster. The methods declared here carry the
// broker's own requests to the active controller: by a direct call if it runs on this node, and as Kafka requests
// otherwise. The embedded Controller serves client requests on this node only, because Forwarder passes those on
// unchanged.
type ClusterController struct {
	*controller.Controller
	Active      ActiveController
	ClusterID   string
	NodeID      int32
	BrokerEpoch func() int64 // returns this broker's current epoch
}

// CreateTopics creates internal topics and topics for auto.create.topics.enable. The request uses the broker's own
// principal, so the caller must have authorized the client. It makes one attempt, because a client is waiting and will
// retry.
func (c *ClusterController) CreateTopics(ctx context.Context, topics []controller.NewTopic, validateOnly bool) ([]controller.CreatedTopic, error) {
	if c.Active.Leads() {
		return c.Controller.CreateTopics(ctx, topics, validateOnly)
	}
	req := createTopicsOf(topics, validateOnly)
	if by := controller.RequesterOf(ctx); by.Principal != "" {
		client := extension.Requester{Principal: string(by.Principal), ClientID: by.ClientID, Address: by.Address}
		encoded, _ := json.Marshal(client) // its types cannot fail
		req.UnknownTags.Set(extension.RequesterTag, encoded)
	}
	received, err := c.Active.Request(ctx, req, 7)
	if err != nil {
		return nil, unanswered(err)
	}
	resp := received.(*kmsg.CreateTopicsResponse)
	created := make([]controller.CreatedTopic, len(resp.Topics))
	for i, t := range resp.Topics {
		created[i] = controller.CreatedTopic{
			Name: t.Topic, ID: uuid.UUID(t.TopicID), Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor,
			Err: errcode.ToController(t.ErrorCode, t.ErrorMessage),
		}
	}
	return created, nil
}

// unanswered converts an error of an ActiveController to the one that a controller on this node would return.
func unanswered(err error) error {
	if errors.Is(err, ErrNoController) {
		return &controller.Error{Kind: controller.NotController, Message: err.Error()}
	}
	return &controller.Error{Kind: controller.OutcomeUnknown, Message: err.Error()}
}

func createTopicsOf(topics []controller.NewTopic, validateOnly bool) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = validateOnly
	for _, t := range topics {
		requested := kmsg.NewCreateTopicsRequestTopic()
		requested.Topic, requested.NumPartitions, requested.ReplicationFactor = t.Name, t.Partitions, t.ReplicationFactor
		for _, a := range t.Assignments {
			requested.ReplicaAssignment = append(requested.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: a.Partition, Replicas: a.Brokers})
		}
		for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
			requested.Configs = append(requested.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: t.Configs[key]})
		}
		req.Topics = append(req.Topics, requested)
	}
	return req
}

// Retries of AllocateProducerIDs back off exponentially between these limits.
const (
	allocateBackoffMin = 2 * time.Millisecond
	allocateBackoffMax = 20 * time.Millisecond
)

// AllocateProducerIDs requests a block of producer IDs from the active controller. It retries until ctx is done while no
// active controller responds, so that an election costs the waiting producers no backoff. A repetition at worst skips a
// block.
func (c *ClusterController) AllocateProducerIDs(ctx context.Context, broker int32, brokerEpoch int64) (first int64, count int, err error) {
	_ = backoff.Retry(ctx, backoff.Exponential(allocateBackoffMin, allocateBackoffMax), func() bool { // err is more specific
		first, count, err = c.allocateOnce(ctx, broker, brokerEpoch)
		return !controller.IsUnavailable(err)
	})
	return first, count, err
}

func (c *ClusterController) allocateOnce(ctx context.Context, broker int32, brokerEpoch int64) (first int64, count int, err error) {
	if c.Active.Leads() {
		return c.Controller.AllocateProducerIDs(ctx, broker, brokerEpoch)
	}
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = broker, brokerEpoch
	received, err := c.Active.Request(ctx, req, 0)
	if err != nil {
		return 0, 0, unanswered(err)
	}
	resp := received.(*kmsg.AllocateProducerIDsResponse)
	return resp.ProducerIDStart, int(resp.ProducerIDLen), errcode.ToController(resp.ErrorCode, nil)
}
