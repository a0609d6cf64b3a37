package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// serveEraseKey needs AlterConfigs like `gregor topics clean`, and Read because the report shows whether a key exists.
func (s *Server) serveEraseKey(ctx context.Context, r *Request, order extension.EraseOrder) (none extension.EraseReport, _ error) {
	switch {
	case topic.ValidateName(order.Topic) != nil:
		return none, kerr.InvalidTopicException
	case !s.authorize(r, acl.Read, acl.Topic, order.Topic) || !s.authorize(r, acl.AlterConfigs, acl.Topic, order.Topic):
		return none, kerr.TopicAuthorizationFailed
	case s.EraseKey == nil:
		return none, errNotServed
	case s.ReadOnly:
		return extension.EraseReport{Obstacle: "the broker is read-only"}, nil
	}
	p := topic.Partition{Topic: order.Topic, Partition: order.Partition}
	if err := s.EraseKey(ctx, p, order.Key, order.Until); err != nil {
		return extension.EraseReport{Obstacle: err.Error()}, nil
	}
	if order.Until > 0 { // the key is left out, because the log would keep it
		item := fmt.Sprintf("partition %d, tombstone at offset %d, broker %d", p.Partition, order.Until-1, s.NodeID)
		s.audit(ctx, r, audit.Change{Action: "key erased", Topic: p.Topic, Item: item})
	}
	return extension.EraseReport{Erased: true}, nil
}
