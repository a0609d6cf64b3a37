package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// StoreApplied changes the nodes' lists of applied users and ACLs, and returns the items that they had before. It does
// nothing if the active controller keeps no such lists, or if the user may not add users and ACLs.
func (c *Client) StoreApplied(ctx context.Context, change extension.AppliedRequest) ([]string, error) {
	var req kmsg.AlterUserSCRAMCredentialsRequest
	value, _ := json.Marshal(change) // cannot fail
	req.UnknownTags.Set(extension.AppliedTag, value)
	resp, err := req.RequestWith(ctx, c.kafka)
	if err == nil && len(resp.Results) > 0 {
		err = responseError(resp.Results[0].ErrorCode, resp.Results[0].ErrorMessage)
	}
	if Denied(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the list of applied users and ACLs: %w", err)
	}
	items, _ := extension.Find(&resp.UnknownTags, extension.AppliedTag)
	return strings.Fields(string(items)), nil
}
