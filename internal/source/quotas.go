package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Quotas returns all client quotas of the source. Kafka can list them since 2.6.
func (c *Cluster) Quotas(ctx context.Context) (list []metadata.ClientQuota, _ error) {
	r, err := c.requestListing(ctx, AnyBroker, kmsg.NewPtrDescribeClientQuotasRequest(), 1)
	if err != nil {
		return nil, err
	}
	resp := r.(*kmsg.DescribeClientQuotasResponse)
	if err := listingError(resp.ErrorCode, "DescribeConfigs on the cluster"); err != nil {
		return nil, err
	}
	for _, e := range resp.Entries {
		q := metadata.ClientQuota{Limits: map[string]float64{}}
		for _, part := range e.Entity {
			q.Entity = append(q.Entity, metadata.EntityData{EntityType: part.Type, EntityName: part.Name})
		}
		for _, v := range e.Values {
			q.Limits[v.Key] = v.Value
		}
		list = append(list, q)
	}
	return list, nil
}
