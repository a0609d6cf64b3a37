package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// A SchemaLog implements the methods of host.Cluster that concern the records of _schemas.
type SchemaLog struct{ TopicReader }

func queryOf(t host.Topic, offset int64) []catalog.Query {
	return []catalog.Query{{LeaderEpoch: t.Epoch, Offset: offset}}
}

// Start implements host.Cluster.
func (l *SchemaLog) Start(ctx context.Context, t host.Topic) (int64, error) {
	q := queryOf(t, 0)
	l.Starts(ctx, t.Leader, q)
	return q[0].Offset, q[0].Err
}

// End implements host.Cluster.
func (l *SchemaLog) End(ctx context.Context, t host.Topic) (int64, error) {
	q := queryOf(t, 0)
	l.Ends(ctx, t.Leader, q)
	return q[0].Offset, q[0].Err
}

// Fetch implements host.Cluster.
func (l *SchemaLog) Fetch(ctx context.Context, t host.Topic, offset int64, wait time.Duration) ([]byte, error) {
	q := queryOf(t, offset)
	l.TopicReader.Fetch(ctx, t.ID, t.Leader, q, wait)
	switch err := q[0].Err; {
	case err == nil:
		return q[0].Batches, nil
	case errors.Is(err, segment.ErrCorrupt), errcode.Of(err) == kerr.CorruptMessage.Code:
		return nil, fmt.Errorf("%w: %w", host.ErrCorrupt, err)
	case errcode.Of(err) == kerr.OffsetOutOfRange.Code:
		return nil, host.ErrOutOfRange
	default:
		return nil, err
	}
}

// Append implements host.Cluster.
func (l *SchemaLog) Append(ctx context.Context, t host.Topic, at int64, batch []byte) error {
	p, err := l.Local.Partition(topic.Partition{Topic: l.Name})
	if err != nil || p.TopicID() != t.ID {
		return host.ErrNotAppended
	}
	tenure := p.Tenure()
	info, err := p.Append(batch, replica.AppendOptions{Origin: record.Client, AllInSync: true, LeaderEpoch: t.Epoch, At: at})
	switch {
	case errors.Is(err, commitlog.ErrUnexpectedOffset):
		return fmt.Errorf("%w: an earlier write is not committed yet, or another program writes to %s", host.ErrNotAppended, l.Name)
	case errors.Is(err, record.ErrTooLarge), errors.Is(err, commitlog.ErrStorage):
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", host.ErrNotAppended, err)
	}
	return p.AwaitCommitted(ctx, tenure, info.LastOffset+1, time.Now().Add(l.Timeout))
}

// ForwardToRegistry sends a request to the schema registry of another broker.
func (p *Peers) ForwardToRegistry(ctx context.Context, broker int32, r extension.RegistryRequest) (response extension.RegistryResponse, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, _ := json.Marshal(r) // its types cannot fail
	req.UnknownTags.Set(extension.RegistryTag, encoded)
	received, err := p.Request(ctx, broker, req, 1)
	if err != nil {
		return response, fmt.Errorf("broker %d: %w", broker, err)
	}
	resp := received.(*kmsg.DescribeClusterResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return response, fmt.Errorf("broker %d: %w", broker, err)
	}
	encoded, found := extension.Find(&resp.UnknownTags, extension.RegistryTag)
	if !found {
		return response, host.ErrNoRegistry
	}
	err = json.Unmarshal(encoded, &response)
	return response, err
}

// CountMembers returns the protocol type and the number of members of a classic group on another broker.
func (p *Peers) CountMembers(ctx context.Context, coordinator int32, group string) (protocolType string, members int, _ error) {
	received, err := p.Request(ctx, coordinator, &kmsg.DescribeGroupsRequest{Groups: []string{group}}, 5) // later versions fail for a missing group
	if err != nil {
		return "", 0, err
	}
	groups := received.(*kmsg.DescribeGroupsResponse).Groups
	if len(groups) != 1 {
		return "", 0, errUnexpectedResponse
	}
	return groups[0].ProtocolType, len(groups[0].Members), kerr.ErrorForCode(groups[0].ErrorCode)
}
