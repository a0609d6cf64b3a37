package source

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// The node IDs that gregor serve --read-only shows. They lie between the IDs that operators choose and those that brokers generate.
const (
	ReadOnlyBroker = 999_999
	UnknownBroker  = ReadOnlyBroker - 1 // has the partitions that no directory and no metadata describes
)

// IsRescue reports whether the cluster is gregor serve --read-only. What it lacks may be unknown to it instead of deleted, so its
// log start offsets, configs, ACLs and quotas are no reason to remove anything from a copy. md may be nil.
func (md *Metadata) IsRescue() bool { return md != nil && md.Brokers[ReadOnlyBroker] != "" }

// Problems returns what a gregor broker reports about itself. Other brokers report nothing.
func (c *Cluster) Problems(ctx context.Context, broker int32) (list []problem.Problem, _ error) {
	received, err := c.Request(ctx, broker, &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}, 4)
	if isUnsupported(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	resp := received.(*kmsg.DescribeLogDirsResponse)
	encoded, found := extension.Find(&resp.UnknownTags, extension.ProblemsTag)
	if !found {
		return nil, codeError(resp.ErrorCode, describeClusterRight)
	}
	err = json.Unmarshal(encoded, &list)
	if err != nil {
		return nil, fmt.Errorf("%w: the problems of broker %d: %w", rpc.ErrMalformed, broker, err)
	}
	return list, nil
}
