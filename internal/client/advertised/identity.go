package advertised

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
)

// queryTimeout limits all requests of a second connection.
const queryTimeout = 10 * time.Second

// An identity says which cluster a node belongs to.
type identity struct {
	clusterID string
	summary   *lineage.Summary // nil for Apache Kafka and earlier releases
	broker    bool             // the address is that of a broker listener, not of a controller
	alone     bool             // the node is known to be the only broker of its cluster
}

// difference says why two nodes belong to different clusters, or returns "".
func (here identity) difference(there identity) string {
	switch {
	case here.clusterID != there.clusterID:
		return fmt.Sprintf("its cluster ID is %q, not %q", there.clusterID, here.clusterID)
	case here.summary != nil && there.summary != nil:
		if lineage.Compare(*here.summary, *there.summary) != nil {
			return fmt.Sprintf("it has the same cluster ID, but the history ID %q, not %q", there.summary.History.ID, here.summary.History.ID)
		}
	case here.broker && there.broker && (here.summary != nil && there.alone || there.summary != nil && here.alone):
		// Several brokers may run different releases during an upgrade, but a single one cannot.
		return "it has the same cluster ID, but runs other software"
	}
	return ""
}

// summaryIn returns the summary in a response. It returns nil if there is none, or if the node has no metadata yet.
func summaryIn(resp *kmsg.ApiVersionsResponse) *lineage.Summary {
	var summary lineage.Summary
	if value, _ := extension.Find(&resp.UnknownTags, extension.HistorySummaryTag); json.Unmarshal(value, &summary) != nil || !summary.Formed {
		return nil
	}
	return &summary
}

func summaryRequest() *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor", "identity"
	req.UnknownTags.Set(extension.HistorySummaryTag, nil)
	return req
}

// HistoryID returns what tells a gregor cluster from all others, including its restores. It is empty for other brokers.
func HistoryID(ctx context.Context, node kmsg.Requestor) (string, error) {
	resp, err := summaryRequest().RequestWith(ctx, node)
	if err != nil {
		return "", err
	}
	if summary := summaryIn(resp); summary != nil {
		return summary.History.ID, nil
	}
	return "", nil
}

func isBroker(resp *kmsg.ApiVersionsResponse) bool {
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.Metadata.Int16() })
}

// queryIdentity identifies a broker or a controller over a new connection.
func queryIdentity(address string, opts []kgo.Opt) (id identity, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	client, err := kgo.NewClient(append(slices.Clip(opts), kgo.WithContext(ctx), kgo.SeedBrokers(address))...)
	if err != nil {
		return id, err
	}
	defer client.Close()
	node := client.SeedBrokers()[0]
	req := summaryRequest()
	versions, err := req.RequestWith(ctx, node)
	if err != nil {
		return id, err
	}
	if isBroker(versions) {
		id, err = identifyBroker(ctx, node)
	} else {
		id, err = identifyController(ctx, node)
	}
	if _, hasSummary := extension.Find(&versions.UnknownTags, extension.HistorySummaryTag); err == nil && hasSummary {
		versions, err = req.RequestWith(ctx, node) // a node that was starting has received its metadata by now
	}
	if err != nil {
		return id, err
	}
	id.summary = summaryIn(versions)
	return id, nil
}

func identifyBroker(ctx context.Context, node kmsg.Requestor) (id identity, _ error) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, node)
	if err != nil {
		return id, err
	}
	if resp.ClusterID != nil { // nil before Kafka 0.10.1
		id.clusterID = *resp.ClusterID
	}
	id.broker, id.alone = true, len(resp.Brokers) == 1
	return id, nil
}

func identifyController(ctx context.Context, node kmsg.Requestor) (identity, error) {
	const controllerEndpoints = 2
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = controllerEndpoints
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return identity{}, err
	}
	return identity{clusterID: resp.ClusterID}, kerr.ErrorForCode(resp.ErrorCode)
}
