package api

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// explainTimeout limits the wait for a broker's view of a group.
const explainTimeout = 3 * time.Second

// A BrokerView is a broker's view of a group, or the reason why it is missing.
type BrokerView struct {
	Broker int32
	rpc.GroupView
	Err error
}

// ExplainGroup returns the views that the unfenced brokers have of a group. The records of a share group are in flight on the
// leaders of their partitions, which can be any broker. If this broker knows that the group is of another type or does not
// exist, it returns only its own view.
func (s *Server) ExplainGroup(ctx context.Context, id string) []BrokerView {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	own := s.viewGroup(ctx, id)
	views := []BrokerView{{Broker: s.NodeID, GroupView: own}}
	if own.Coordinator && (own.Group == nil || own.Group.Type != "share") {
		return views
	}
	for _, b := range s.Metadata().Brokers() {
		if b.ID != s.NodeID && !b.Fenced {
			views = append(views, BrokerView{Broker: b.ID})
		}
	}
	var requests sync.WaitGroup
	for i := 1; i < len(views); i++ {
		requests.Go(func() { views[i].GroupView, views[i].Err = s.Peers.ExplainGroup(ctx, views[i].Broker, id) })
	}
	requests.Wait()
	return views
}

func (s *Server) viewGroup(ctx context.Context, id string) rpc.GroupView {
	e, err := s.Groups.Explain(ctx, id)
	return rpc.GroupView{Coordinator: err == nil || errors.Is(err, group.ErrGroupIDNotFound), Group: e, Shares: s.Shares.Explain(id)}
}

// addGroupView adds rpc.ExplainTag to the response if the request has it. Only other brokers may request it.
func (s *Server) addGroupView(ctx context.Context, r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	req.UnknownTags.Each(func(tag uint32, id []byte) {
		switch {
		case tag != rpc.ExplainTag:
		case !s.authorizeSilently(r, acl.ClusterAction, acl.Cluster, acl.ClusterName):
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		default:
			view, _ := json.Marshal(s.viewGroup(ctx, string(id))) // its types cannot fail
			resp.UnknownTags.Set(tag, view)
		}
	})
}
