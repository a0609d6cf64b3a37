package source

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
)

// History returns what tells a gregor cluster from its restores, which keep the cluster ID. It is zero for other brokers.
func (c *Cluster) History(ctx context.Context) (lineage.History, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor", "identity"
	req.UnknownTags.Set(extension.HistorySummaryTag, nil)
	resp, err := c.Request(ctx, AnyBroker, req, 3)
	if err != nil {
		return lineage.History{}, err
	}
	var summary lineage.Summary
	encoded, _ := extension.Find(&resp.(*kmsg.ApiVersionsResponse).UnknownTags, extension.HistorySummaryTag)
	if json.Unmarshal(encoded, &summary) != nil {
		return lineage.History{}, nil
	}
	return summary.History, nil
}
