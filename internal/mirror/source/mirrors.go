package source

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// Mirrors lists or describes the source's own mirrors. It returns nil and no error if the source has no such feature.
func (c *Cluster) Mirrors(ctx context.Context, q mirroring.Request) (*mirroring.Response, error) {
	if !q.Action.Reads() {
		return nil, fmt.Errorf("a mirror does not send the action %q to its source", q.Action)
	}
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.MirrorTag, body)
	received, err := c.Request(ctx, AnyBroker, req, 1)
	if isUnsupported(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	resp := received.(*kmsg.DescribeClusterResponse)
	if err := codeError(resp.ErrorCode, describeClusterRight); err != nil {
		return nil, err
	}
	body, found := extension.Find(&resp.UnknownTags, extension.MirrorTag)
	if !found {
		return nil, nil
	}
	if bytes.Count(body, []byte(",")) > entriesMax {
		return nil, errTooManyEntries
	}
	result := new(mirroring.Response)
	if err := json.Unmarshal(body, result); err != nil {
		return nil, fmt.Errorf("%w: the mirrors of the source: %w", rpc.ErrMalformed, err)
	}
	return result, nil
}
