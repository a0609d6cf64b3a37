package rpc

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Listeners returns the value of a broker's key listeners. This node needs the permission DescribeConfigs on the cluster.
func (p *Peers) Listeners(ctx context.Context, broker int32) (string, error) {
	const key = "listeners"
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(broker)), ConfigNames: []string{key}},
	}}
	resp, err := p.Request(ctx, broker, req, 4)
	if err != nil {
		return "", err
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return "", err
		}
		for _, c := range r.Configs {
			if c.Name == key && c.Value != nil {
				return *c.Value, nil
			}
		}
	}
	return "", errors.New("the DescribeConfigs response has no value for listeners")
}
