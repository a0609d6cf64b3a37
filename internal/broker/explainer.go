package broker

import (
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/web"
)

// newExplainer returns the component that explains topics and groups.
func (b *Broker) newExplainer() *web.Explainer {
	e := &web.Explainer{
		Cleaner: b.cleaner,
		Groups:  &rpc.GroupExplainer{NodeID: b.logs.NodeID(), Metadata: b.image, Groups: b.groups, Shares: b.shares, Peers: b.peers},
	}
	if b.tier != nil {
		e.Tier = b.tier.manager
	}
	return e
}
