package rpc

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/share"
)

// ExplainTag is a tagged field of DescribeCluster for `gregor explain`. In a request it has a group ID, and in the response a
// GroupView as JSON. Kafka ignores the field.
const ExplainTag = 10_001

// A GroupView is what one broker knows about a group.
type GroupView struct {
	Coordinator bool               `json:"coordinator"`
	Group       *group.Explanation `json:"group,omitempty"`  // only from the coordinator, if the group exists
	Shares      *share.Explanation `json:"shares,omitempty"` // the share partitions that the broker leads
}

var errNoView = errors.New("it runs Apache Kafka or an earlier release of gregor")

// ExplainGroup returns another broker's view of a group.
func (p *Peers) ExplainGroup(ctx context.Context, broker int32, id string) (view GroupView, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(ExplainTag, []byte(id))
	r, err := p.Request(ctx, broker, req, 1)
	if err != nil {
		return view, err
	}
	resp := r.(*kmsg.DescribeClusterResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return view, err
	}
	err = errNoView
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == ExplainTag {
			err = json.Unmarshal(value, &view)
		}
	})
	return view, err
}
