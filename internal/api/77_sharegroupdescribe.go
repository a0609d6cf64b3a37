package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// shareGroupDescribe describes the members of share groups.
func (s *Server) shareGroupDescribe(ctx context.Context, r *Request, req *kmsg.ShareGroupDescribeRequest) (*kmsg.ShareGroupDescribeResponse, error) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	groups := groupDescriber[group.ShareDescription]{
		checkEnabled: s.checkShareGroups,
		read:         func(ctx context.Context, id string) group.ShareDescription { return s.Groups.DescribeShare(ctx, id) },
		entries:      describedShareEntries,
		checkTopics: func(d group.ShareDescription) error {
			if slices.ContainsFunc(d.Members, func(m *sharegroup.Member) bool { return s.hasHiddenShare(r, m) }) {
				return errAssignsHiddenTopic
			}
			return nil
		},
		failed: func(err error) group.ShareDescription { return group.ShareDescription{Err: err} },
	}
	for _, id := range distinct(req.GroupIDs) {
		d, err := groups.describe(ctx, r, id)
		if err != nil {
			return nil, err
		}
		a := kmsg.ShareGroupDescribeResponseGroup{
			ErrorCode: errcode.OfGroup(d.Err), ErrorMessage: errcode.Message(d.Err), GroupID: id, GroupState: d.State, GroupEpoch: d.Epoch, AssignmentEpoch: d.TargetEpoch,
			Assignor: d.Assignor, AuthorizedOperations: s.authorizedOperations(r, req.IncludeAuthorizedOperations && d.Err == nil, acl.Group, id),
		}
		for _, m := range d.Members {
			a.Members = append(a.Members, describeShareMember(s.Metadata(), m))
		}
		resp.Groups = append(resp.Groups, a)
	}
	return resp, nil
}

// describedShareEntries estimates the number of entries in a group's description from its members and their partitions.
func describedShareEntries(d group.ShareDescription) (n int) {
	for _, m := range d.Members {
		n += 2 + len(m.Assigned)
	}
	return n
}

// hasHiddenShare reports whether a member's assignment includes a topic that the caller may not describe.
func (s *Server) hasHiddenShare(r *Request, m *sharegroup.Member) bool {
	for id := range m.Assigned.Topics() {
		if s.requireTopic(r, acl.Describe, "", id) == errTopicDenied {
			return true
		}
	}
	return false
}

func describeShareMember(img *metadata.Image, m *sharegroup.Member) kmsg.ShareGroupDescribeResponseGroupMember {
	d := kmsg.ShareGroupDescribeResponseGroupMember{
		MemberID: m.ID, RackID: m.Rack, MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopicNames: m.Topics,
	}
	for _, t := range describeAssignment(img, m.Assigned).TopicPartitions {
		d.Assignment.TopicPartitions = append(d.Assignment.TopicPartitions, kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
			TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions,
		})
	}
	return d
}
