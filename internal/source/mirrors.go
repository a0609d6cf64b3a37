package source

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// A Copy is a topic of the source that is itself a read-only copy of another cluster's.
type Copy struct {
	Mirror  string
	Current bool // it is being copied, and lacks no record
}

// Copies returns the source's read-only copies by their names.
func (c *Cluster) Copies(ctx context.Context) (map[string]Copy, error) {
	listed, err := c.mirrorsFor(ctx, mirroring.Request{Action: mirroring.List})
	copies := map[string]Copy{}
	for _, l := range listed {
		described, err := c.mirrorsFor(ctx, mirroring.Request{Action: mirroring.Describe, Name: l.Name})
		if err != nil {
			return nil, err
		}
		for _, m := range described {
			for _, t := range m.Topics {
				if t.State != mirroring.Promoted {
					stopped := slices.ContainsFunc(t.Partitions, func(p mirroring.Partition) bool { return !p.Verified })
					copies[t.Name] = Copy{m.Name, t.State == mirroring.Mirroring && !stopped && t.Lag.Records != nil && *t.Lag.Records == 0}
				}
			}
		}
	}
	return copies, err
}

func (c *Cluster) mirrorsFor(ctx context.Context, q mirroring.Request) ([]mirroring.Mirror, error) {
	resp, err := c.Mirrors(ctx, q)
	switch {
	case err != nil || resp == nil:
		return nil, err
	case resp.Error != "":
		return nil, errors.New(resp.Error)
	}
	return resp.Mirrors, nil
}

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
