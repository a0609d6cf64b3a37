package peer

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// An Identity names a node of a cluster.
type Identity struct {
	ClusterID string
	NodeID    int32
}

// identityVersion is the first version of ApiVersions with which a node checks that it is the expected one (KIP-1242).
const identityVersion = 5

// rebootstrapRequired is the error code with which a node reports that it is another one.
const rebootstrapRequired = 129

// checkIdentity closes a new connection if it has reached another node than Options.Expect. That happens while DNS still
// has a node's old address, and the address has been given to another node. If the connection stayed open, every request
// would be rejected for ever, because only a new connection resolves the name again.
// It also applies Options.Verify.
func (c *Client) checkIdentity(ctx context.Context) error {
	want := c.o.Expect
	if want.ClusterID == "" && c.o.Verify == nil || c.versions[int16(kmsg.ApiVersions)].max < identityVersion {
		return nil
	}
	req := &kmsg.ApiVersionsRequest{Version: identityVersion, ClientSoftwareName: "gregor", ClientSoftwareVersion: "node", NodeID: -1}
	if want.ClusterID != "" {
		req.ClusterID, req.NodeID = &want.ClusterID, want.NodeID
	}
	if c.o.Verify != nil {
		req.UnknownTags.Set(extension.HistorySummaryTag, nil)
	}
	received, err := c.roundTrip(ctx, req)
	if err != nil {
		return fmt.Errorf("ApiVersions: %w", err)
	}
	resp := received.(*kmsg.ApiVersionsResponse)
	summary, hasSummary := extension.Find(&resp.UnknownTags, extension.HistorySummaryTag)
	switch {
	case resp.ErrorCode == rebootstrapRequired:
		err = fmt.Errorf("the node at %v is not node %d of cluster %s; check DNS and advertised.listeners", c.nc.RemoteAddr(), want.NodeID, want.ClusterID)
	case hasSummary && c.o.Verify != nil:
		err = c.o.Verify(c.nc.RemoteAddr().String(), summary)
	}
	if err != nil {
		c.disconnect()
	}
	return err
}
