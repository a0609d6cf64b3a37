package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// probeTopic is a name that no ACL is likely to mention, so that only a permission for all topics covers it.
const probeTopic = "gregor-permission-probe"

// partlyChecked is the warning of a check that may not have seen all topics.
const partlyChecked = "only the topics that this user may describe were checked: grant Describe on topic:* to check all"

// visibility tells a check whether its result covers the cluster. Brokers silently leave out the topics that a user may not
// describe. It returns a warning if some may be missing, and an error if the check saw no partition for that reason.
func (c *Client) visibility(ctx context.Context, partitionsSeen int) (warnings []string, _ error) {
	hidden, err := c.hidesTopics(ctx)
	switch {
	case !hidden:
		return nil, err
	case partitionsSeen == 0:
		return nil, fmt.Errorf("cannot check any partition without the permission Describe on topics: %w", kerr.TopicAuthorizationFailed)
	}
	return []string{partlyChecked}, nil
}

// fencedBrokers returns the registered brokers that Metadata leaves out. Kafka lists them since version 4.0.
func (c *Client) fencedBrokers(ctx context.Context) (ids []int32, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, b := range resp.Brokers {
		if b.IsFenced {
			ids = append(ids, b.NodeID)
		}
	}
	return ids, responseError(resp.ErrorCode, resp.ErrorMessage)
}

// uncheckedBrokers returns the offline brokers whose replicas this user may be unable to see.
func (c *Client) uncheckedBrokers(ctx context.Context) ([]int32, error) {
	fenced, err := c.fencedBrokers(ctx)
	if err != nil || len(fenced) == 0 {
		return nil, err
	}
	if hidden, err := c.hidesTopics(ctx); !hidden {
		return nil, err
	}
	return fenced, nil
}

// hidesTopics reports whether the user lacks the permission to describe all topics.
func (c *Client) hidesTopics(ctx context.Context) (bool, error) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(probeTopic)}}}).RequestWith(ctx, c.kafka)
	return err == nil && len(resp.Topics) > 0 && resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code, err
}
