// Package groupstest stands in for a Kafka Streams application in tests of the tools.
package groupstest

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const memberID = "member-of-the-application"

// Join adds the only member to a streams group, and returns once the member owns all tasks. The member sends no further
// heartbeats. It reads the topic input, and has the internal topics GROUP-words-repartition, GROUP-counts-changelog and
// shared-store. broker must be the coordinator.
func Join(ctx context.Context, broker kmsg.Requestor, group, input string) error {
	repartition := group + "-words-repartition"
	req := heartbeat(group, 0)
	req.RebalanceTimeoutMillis, req.ProcessID = 60_000, new("process-1")
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{input}, RepartitionSinkTopics: []string{repartition}},
		{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: repartition}},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-counts-changelog"}, {Topic: "shared-store"}}},
	}}
	for {
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return err
		}
		switch err := kerr.ErrorForCode(resp.ErrorCode); {
		case err == nil && len(resp.ActiveTasks) == 2:
			return nil
		case err == nil:
			req = heartbeat(group, resp.MemberEpoch)
		case !kerr.IsRetriable(err):
			return fmt.Errorf("joining %s: %w: %s", group, err, *cmp.Or(resp.ErrorMessage, new("")))
		}
		// A new member needs the coordinator's topic, which FindCoordinator creates.
		if _, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}).RequestWith(ctx, broker); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// Leave removes the member that Join has added.
func Leave(ctx context.Context, broker kmsg.Requestor, group string) error {
	resp, err := heartbeat(group, -1).RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func heartbeat(group string, epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = group, memberID, epoch
	return req
}
