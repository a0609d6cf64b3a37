package source

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Metadata is one broker's view of the source.
type Metadata struct {
	ClusterID string
	Brokers   map[int32]string // host:port of those that are running
	Topics    map[string]*Topic
}

// A Topic is a topic of the source.
type Topic struct {
	Name       string
	ID         uuid.UUID   // zero if the source has none
	Err        error       // nil, ErrUnknownTopic, ErrDenied or another error
	Partitions []Partition // by number; empty if Err is set
}

// A Partition has the leader of a partition and its epoch. Each is -1 if there is none or it is unknown.
type Partition struct{ Leader, Epoch int32 }

const (
	metadataVersion = 12
	// autoCreationFlagVersion is the first version of Metadata that can name a topic without creating it.
	autoCreationFlagVersion = 4
)

// Metadata returns an entry for each of the named topics. If names is nil, it returns all topics that the principal may describe.
// It tries all known brokers and the bootstrap servers, and tries those last that have failed or were slow.
func (c *Cluster) Metadata(ctx context.Context, names []string) (*Metadata, error) {
	resp, _, err := c.discover(ctx, names)
	if err != nil {
		return nil, err
	}
	return metadataOf(resp, names), nil
}

// MetadataFrom is like Metadata, but returns the view of one broker.
func (c *Cluster) MetadataFrom(ctx context.Context, broker int32, names []string) (*Metadata, error) {
	resp, err := c.Request(ctx, broker, newMetadataRequest(names), metadataVersion)
	if err != nil {
		return nil, err
	}
	return metadataOf(resp.(*kmsg.MetadataResponse), names), nil
}

func metadataOf(resp *kmsg.MetadataResponse, names []string) *Metadata {
	md := &Metadata{ClusterID: text(resp.ClusterID), Brokers: brokersOf(resp), Topics: map[string]*Topic{}}
	for _, name := range names {
		md.Topics[name] = &Topic{Name: name, Err: omitted("the topic")}
	}
	for i := range resp.Topics {
		if name := text(resp.Topics[i].Topic); names == nil || md.Topics[name] != nil {
			md.Topics[name] = topicOf(&resp.Topics[i])
		}
	}
	return md
}

func topicOf(from *kmsg.MetadataResponseTopic) *Topic {
	t := &Topic{Name: text(from.Topic), ID: from.TopicID}
	if t.Err = topicError(from.ErrorCode, "Read", t.Name); t.Err != nil {
		return t
	}
	partitions, seen := make([]Partition, len(from.Partitions)), make([]bool, len(from.Partitions))
	for _, p := range from.Partitions {
		if p.Partition < 0 || int(p.Partition) >= len(seen) || seen[p.Partition] {
			t.Err = fmt.Errorf("%w: the partitions are not numbered from 0 to %d", rpc.ErrMalformed, len(seen)-1)
			return t
		}
		partitions[p.Partition], seen[p.Partition] = Partition{Leader: max(p.Leader, -1), Epoch: max(p.LeaderEpoch, -1)}, true
	}
	t.Partitions = partitions
	if len(partitions) == 0 {
		t.Err = omitted("the partitions")
	}
	return t
}

// partition returns the leader of a partition, or why there is none.
func (md *Metadata) partition(name string, index int32) (Partition, error) {
	switch t := md.Topics[name]; {
	case t == nil:
		return Partition{}, ErrUnknownTopic
	case t.Err != nil:
		return Partition{}, t.Err
	case index < 0 || int(index) >= len(t.Partitions):
		return Partition{}, fmt.Errorf("the topic has only %d partitions at the source", len(t.Partitions))
	case t.Partitions[index].Leader < 0:
		return Partition{}, fmt.Errorf("partition %d has no leader at the source", index)
	default:
		return t.Partitions[index], nil
	}
}

// A metadataRequest is a Metadata request that cannot create a topic in any version.
type metadataRequest struct{ *kmsg.MetadataRequest }

func newMetadataRequest(names []string) metadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	if names != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
		for i := range names {
			req.Topics[i].Topic = &names[i]
		}
	}
	return metadataRequest{req}
}

// SetVersion implements kmsg.Request. An old version requests all topics instead of the named ones.
func (r metadataRequest) SetVersion(version int16) {
	r.Version = version
	if version < autoCreationFlagVersion && len(r.Topics) > 0 {
		r.Topics = nil
	}
}
