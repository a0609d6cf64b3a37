package source

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// TopicPolicy returns the keys of the topic policy that are set for the whole cluster. Kafka has none, and so does a cluster
// that withholds its configs.
func (c *Cluster) TopicPolicy(ctx context.Context) (policy map[string]string, _ error) {
	brokers, _, err := c.discover(ctx, []string{})
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
	for _, b := range brokers.Brokers {
		var resp kmsg.Response
		if resp, err = c.requestListing(ctx, b.NodeID, req, 4); err == nil {
			return policyIn(resp.(*kmsg.DescribeConfigsResponse)), nil
		}
	}
	return nil, err
}

func policyIn(resp *kmsg.DescribeConfigsResponse) map[string]string {
	policy := map[string]string{}
	for _, r := range resp.Resources {
		for _, entry := range r.Configs {
			if strings.HasPrefix(entry.Name, config.PolicyKeyPrefix) && entry.Value != nil {
				policy[entry.Name] = *entry.Value
			}
		}
	}
	return policy
}
