package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// errAssignsHiddenTopic replaces the description of a consumer group or a share group. Kafka has the same text.
var errAssignsHiddenTopic = errcode.New(kerr.TopicAuthorizationFailed,
	"The group has described topic(s) that the client is not authorized to describe.")

// consumerGroupDescribe describes groups that use the consumer protocol (KIP-848). Tools fall back to DescribeGroups
// for groups that it does not find.
func (s *Server) consumerGroupDescribe(ctx context.Context, r *Request, req *kmsg.ConsumerGroupDescribeRequest) (*kmsg.ConsumerGroupDescribeResponse, error) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	groups := groupDescriber[group.ConsumerDescription]{
		checkEnabled: s.checkConsumerProtocol,
		read: func(ctx context.Context, id string) group.ConsumerDescription {
			return s.Groups.DescribeConsumer(ctx, id)
		},
		entries: describedEntries,
		checkTopics: func(d group.ConsumerDescription) error {
			if slices.ContainsFunc(d.Members, func(m *consumer.Member) bool { return s.hasHidden(r, m) }) {
				return errAssignsHiddenTopic
			}
			return nil
		},
		failed: func(err error) group.ConsumerDescription { return group.ConsumerDescription{Err: err} },
	}
	for _, id := range distinct(req.Groups) {
		d, err := groups.describe(ctx, r, id)
		if err != nil {
			return nil, err
		}
		a := kmsg.ConsumerGroupDescribeResponseGroup{
			ErrorCode: errcode.OfGroup(d.Err), ErrorMessage: errcode.Message(d.Err), Group: id, State: d.State, Epoch: d.Epoch, AssignmentEpoch: d.TargetEpoch,
			AssignorName: d.Assignor, AuthorizedOperations: s.authorizedOperations(r, req.IncludeAuthorizedOperations && d.Err == nil, acl.Group, id),
		}
		for _, m := range d.Members {
			a.Members = append(a.Members, describeConsumer(s.Metadata(), m))
		}
		resp.Groups = append(resp.Groups, a)
	}
	return resp, nil
}

// describedEntries estimates the number of entries in a group's description from its members and their partitions.
func describedEntries(d group.ConsumerDescription) (n int) {
	for _, m := range d.Members {
		n += 2 + len(m.Target)
	}
	return n
}

// hasHidden reports whether a member's current or target assignment includes a topic that the caller may not describe.
func (s *Server) hasHidden(r *Request, m *consumer.Member) bool {
	return s.Authorizer != nil && slices.ContainsFunc(slices.Concat(m.Assigned, m.Revoking, m.Target), func(p consumer.AssignedPartition) bool {
		return s.requireTopic(r, acl.Describe, "", p.Topic) == errTopicDenied
	})
}

func describeConsumer(img *metadata.Image, m *consumer.Member) kmsg.ConsumerGroupDescribeResponseGroupMember {
	d := kmsg.ConsumerGroupDescribeResponseGroupMember{
		MemberID: m.ID, InstanceID: m.InstanceID, RackID: m.Rack, MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
		SubscribedTopics: m.Topics, SubscribedTopicRegex: &m.Pattern, Assignment: describeAssignment(img, m.Held()), TargetAssignment: describeAssignment(img, m.Target),
	}
	if m.Classic == nil {
		d.MemberType = 1
	}
	return d
}

func describeAssignment(img *metadata.Image, a consumer.Assignment) (d kmsg.Assignment) {
	for id, part := range a.Topics() {
		if t := img.TopicByID(id); t != nil {
			d.TopicPartitions = append(d.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: id, Topic: t.Name, Partitions: part.Indexes()})
		}
	}
	return d
}
