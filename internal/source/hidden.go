package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/visibility"
)

// HidesTopics reports whether ACLs hide users' topics from the principal, or that cannot be ruled out.
func (c *Cluster) HidesTopics(ctx context.Context) bool {
	h, _ := visibility.Topics(ctx, requestor{c, AnyBroker}, visibility.Summary) // an error rules nothing out
	return h.UserTopics
}

// TopicProbes returns the visibility.Probes of topics, and whether the principal could list the ACLs.
func (c *Cluster) TopicProbes(ctx context.Context) (names []string, listed bool) {
	names, listed, _ = visibility.Probes(ctx, requestor{c, AnyBroker}, kmsg.ACLResourceTypeTopic) // an error lists nothing
	return names, listed
}

// HidesGroups is like HidesTopics, for the list of groups.
func (c *Cluster) HidesGroups(ctx context.Context) bool {
	md, err := c.Metadata(ctx, []string{})
	if err != nil {
		return true
	}
	var brokers []kmsg.Requestor
	for id := range md.Brokers {
		brokers = append(brokers, requestor{c, id})
	}
	return visibility.HidesGroups(ctx, requestor{c, AnyBroker}, brokers)
}

// A requestor sends requests to one broker of the source.
type requestor struct {
	cluster *Cluster
	broker  int32
}

func (r requestor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if m, ok := req.(*kmsg.MetadataRequest); ok {
		return r.cluster.Request(ctx, r.broker, metadataRequest{m}, metadataVersion)
	}
	return r.cluster.Request(ctx, r.broker, req, req.MaxVersion())
}
