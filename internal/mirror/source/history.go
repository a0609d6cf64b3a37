package source

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
)

// HistoryID returns the ID that tells a gregor cluster from its restores, which keep the cluster ID. It is "" for other brokers.
func (c *Cluster) HistoryID(ctx context.Context) (string, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor", "identity"
	req.UnknownTags.Set(extension.HistoryClaimTag, nil)
	resp, err := c.Request(ctx, AnyBroker, req, 3)
	if err != nil {
		return "", err
	}
	var claim lineage.Claim
	encoded, _ := extension.Find(&resp.(*kmsg.ApiVersionsResponse).UnknownTags, extension.HistoryClaimTag)
	if json.Unmarshal(encoded, &claim) != nil {
		return "", nil
	}
	return claim.History.ID, nil
}
