package rpc

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A GroupView is what one broker knows about a group.
type GroupView struct {
	Coordinator bool
	Group       *group.Explanation // only from the coordinator, if the group exists
	Shares      *share.Explanation // the share partitions that the broker leads
}

// ViewGroup returns this broker's view of a group.
func ViewGroup(ctx context.Context, groups *group.Coordinator, shares *share.Manager, id string) GroupView {
	e, err := groups.Explain(ctx, id)
	return GroupView{Coordinator: err == nil || errors.Is(err, group.ErrGroupIDNotFound), Group: e, Shares: shares.Explain(id)}
}

// explainTimeout limits the wait for a broker's view of a group.
const explainTimeout = 3 * time.Second

// A BrokerView is a broker's view of a group, or the reason why it is missing.
type BrokerView struct {
	Broker int32
	GroupView
	Err error
}

// A GroupExplainer collects what all brokers know about a group.
type GroupExplainer struct {
	NodeID   int32
	Metadata func() *metadata.Image
	Groups   *group.Coordinator
	Shares   *share.Manager
	Peers    *Peers
}

// Views returns the views that the unfenced brokers have of a group. The records of a share group are in flight on the
// leaders of their partitions, which can be any broker. If this broker knows that the group is of another type or does not
// exist, it returns only its own view.
func (e *GroupExplainer) Views(ctx context.Context, id string) []BrokerView {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	own := ViewGroup(ctx, e.Groups, e.Shares, id)
	views := []BrokerView{{Broker: e.NodeID, GroupView: own}}
	if own.Coordinator && (own.Group == nil || own.Group.Type != "share") {
		return views
	}
	for _, b := range e.Metadata().Brokers() {
		if b.ID != e.NodeID && !b.Fenced {
			views = append(views, BrokerView{Broker: b.ID})
		}
	}
	var requests sync.WaitGroup
	for i := 1; i < len(views); i++ {
		requests.Go(func() { views[i].GroupView, views[i].Err = e.Peers.ExplainGroup(ctx, views[i].Broker, id) })
	}
	requests.Wait()
	return views
}

var errNoView = errors.New("it runs Apache Kafka or an earlier release of gregor")

// ExplainGroup returns another broker's view of a group.
func (p *Peers) ExplainGroup(ctx context.Context, broker int32, id string) (GroupView, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.GroupViewTag, []byte(id))
	tags, err := p.clusterCall(ctx, broker, req)
	if err != nil {
		return GroupView{}, err
	}
	value, found := extension.Find(tags, extension.GroupViewTag)
	if !found {
		return GroupView{}, errNoView
	}
	return DecodeGroupView(value)
}

// clusterCall sends a DescribeCluster request to another broker, and returns the tagged fields of the response.
func (p *Peers) clusterCall(ctx context.Context, broker int32, req *kmsg.DescribeClusterRequest) (*kmsg.Tags, error) {
	r, err := p.Request(ctx, broker, req, 1)
	if err != nil {
		return nil, err
	}
	resp := r.(*kmsg.DescribeClusterResponse)
	return &resp.UnknownTags, kerr.ErrorForCode(resp.ErrorCode)
}
