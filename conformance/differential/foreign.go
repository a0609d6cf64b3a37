package main

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// foreignRequest sends a request of the classic or consumer protocol to the target's group, which must be a share group
// or a streams group with members.
func (s *target) foreignRequest(member string, epoch int32) string {
	type versioned struct {
		version int16
		kmsg.Request
	}
	subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{s.name}}).AppendTo(nil)
	q := pick(s,
		versioned{9, &kmsg.JoinGroupRequest{
			Group: s.name, MemberID: pick(s, "", member), SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}},
		}},
		versioned{5, &kmsg.SyncGroupRequest{Group: s.name, MemberID: member, Generation: epoch}},
		versioned{4, &kmsg.HeartbeatRequest{Group: s.name, MemberID: member, Generation: epoch}},
		versioned{5, &kmsg.LeaveGroupRequest{Group: s.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}}},
		versioned{pick[int16](s, 5, 6), &kmsg.DescribeGroupsRequest{Groups: []string{s.name}}},
		versioned{1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{s.name}}},
		versioned{1, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: s.name, MemberID: member, MemberEpoch: pick(s, 0, epoch, -1), RebalanceTimeoutMillis: 30_000,
			SubscribedTopicNames: []string{s.name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}},
	)
	return kmsg.NameForKey(q.Key()) + ": " + s.render(call[kmsg.Response](s, q.version, q.Request))
}

// offsetRequest commits, fetches or deletes a consumer offset of the target's group.
func (s *target) offsetRequest(member string, epoch, partition int32) string {
	switch s.IntN(4) {
	case 0:
		return "OffsetFetch: " + s.render(s.fetch(nil, -1)) + s.render(s.fetch(&member, epoch))
	case 1:
		return "OffsetDelete: " + s.render(call[kmsg.Response](s, 0, &kmsg.OffsetDeleteRequest{Group: s.name, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: s.name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: partition}}},
		}}))
	}
	req := &kmsg.OffsetCommitRequest{Group: s.name, MemberID: member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: s.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: 1 + s.Int64N(99)}}},
	}}
	return "OffsetCommit " + s.render(req, "Topics") + ": " + s.render(call[kmsg.Response](s, mostly[int16](s, 9, 8), req))
}

// listed returns the ListGroups entry of the target's group, under a random filter.
func (s *target) listed() string {
	req := &kmsg.ListGroupsRequest{
		TypesFilter:  pick(s, nil, []string{"share"}, []string{"Streams"}, []string{"classic", "consumer"}),
		StatesFilter: pick(s, nil, nil, []string{"stable"}, []string{"Empty", "not_ready"}, []string{"NotReady", "Reconciling", "Assigning"}),
	}
	var text strings.Builder
	text.WriteString("list " + s.render(req) + ":")
	for _, g := range call[*kmsg.ListGroupsResponse](s, 5, req).Groups {
		if g.Group == s.name {
			text.WriteString(s.render(g))
		}
	}
	return text.String()
}

func (s *target) deleteGroup() string {
	return "delete: " + s.render(call[kmsg.Response](s, 2, &kmsg.DeleteGroupsRequest{Groups: []string{s.name}}))
}

// configure sets configs of the target's group, each given as KEY=VALUE, and waits until the broker has applied them.
func (s *target) configure(configs ...string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.name}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	call[kmsg.Response](s, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
	await("the group configs "+strings.Join(configs, " "), func() bool {
		set := 0
		for _, c := range call[*kmsg.DescribeConfigsResponse](s, 4, &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: resource.ResourceType, ResourceName: s.name}},
		}).Resources[0].Configs {
			if c.Source == kmsg.ConfigSourceGroupConfig {
				set++
			}
		}
		return set == len(configs)
	})
	time.Sleep(s.patience) // Kafka describes a config before its coordinators have it
}
