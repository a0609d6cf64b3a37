package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfiguredGroups returns the groups that have configs. A source before Kafka 4.1 cannot list them.
func (c *Cluster) ConfiguredGroups(ctx context.Context) (ids []string, _ error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	r, err := c.requestListing(ctx, AnyBroker, req, 1)
	if err != nil {
		return nil, err
	}
	resp := r.(*kmsg.ListConfigResourcesResponse)
	if resp.Version == 0 { // it lists only client metrics subscriptions
		return nil, ErrCannotList
	}
	for _, resource := range resp.ConfigResources {
		ids = append(ids, resource.Name)
	}
	return ids, listingError(resp.ErrorCode, "DescribeConfigs on the cluster")
}

// GroupConfigs returns an entry for each group. Its Values are only those that are set on the group.
func (c *Cluster) GroupConfigs(ctx context.Context, ids []string) map[string]Configs {
	all := make(map[string]Configs, len(ids))
	for chunk := range slices.Chunk(ids, groupsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, id := range chunk {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: id})
			all[id] = Configs{Err: errGroupOmitted}
		}
		resp, err := c.Request(ctx, AnyBroker, req, 4)
		if err != nil {
			for _, id := range ids {
				all[id] = Configs{Err: err}
			}
			break
		}
		for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
			found := Configs{Values: map[string]string{}, Err: listingError(r.ErrorCode, "DescribeConfigs on the group")}
			for _, entry := range r.Configs {
				if entry.Source == kmsg.ConfigSourceGroupConfig && entry.Value != nil {
					found.Values[entry.Name] = *entry.Value
				}
			}
			if slices.Contains(chunk, r.ResourceName) {
				all[r.ResourceName] = found
			}
		}
	}
	return all
}
