package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The streams group has one subtopology, which reads the main topic.
const (
	streamsGroupName = "app"
	subtopology      = "0"
	streamsMembers   = 2
)

// A membership is the time from a streams member's joining until it leaves or is fenced. Its fields are guarded by
// taskChecker.mu.
type membership struct {
	id    string
	epoch int32
	owned map[int32]time.Time // the active tasks that it has not reported as revoked, and when it received them

	// A member may have been fenced without knowing it, and a deposed coordinator may still respond to its heartbeats. So
	// a second owner of one of its tasks is a violation only if the member reaches a higher epoch after that.
	conflict   string
	conflictAt time.Time
}

// A taskChecker checks that no task has two active owners. It is safe for concurrent use.
type taskChecker struct {
	violate func(format string, args ...any)

	mu      sync.Mutex
	members [streamsMembers]*membership
	grants  int
}

// runStreamsMember joins the streams group again and again, each time as a new member.
func (c *client) runStreamsMember(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(retryBackoff) {
		m := &membership{id: fmt.Sprintf("%016x", c.rng.Uint64()), owned: map[int32]time.Time{}}
		c.checker.tasks.replace(c.partition, m)
		c.keepMembership(ctx, m)
	}
}

// keepMembership sends heartbeats until the member leaves, is fenced, or abandons a request that may still arrive.
func (c *client) keepMembership(ctx context.Context, m *membership) {
	none := []kmsg.TaskIDs{}
	beat := &kmsg.StreamsGroupHeartbeatRequest{
		Group: streamsGroupName, MemberID: m.id, ProcessID: &m.id, RebalanceTimeoutMillis: 4000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: subtopology, SourceTopics: []string{topicName}},
		}},
	}
	for ctx.Err() == nil {
		if beat.MemberEpoch > 0 && c.rng.IntN(15) == 0 {
			beat.MemberEpoch, beat.ActiveTasks = -1, none
		}
		c.checker.tasks.report(m, activePartitions(beat.ActiveTasks))
		sent := time.Now()
		response, err := c.nodes[c.at].Request(ctx, beat, 1)
		resp, _ := response.(*kmsg.StreamsGroupHeartbeatResponse)
		if err != nil || kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode)) {
			abandoned := err != nil && time.Since(sent) > 0
			c.nextNode()
			if abandoned {
				return
			}
			continue
		}
		if resp.ErrorCode != 0 || resp.MemberEpoch < 0 {
			return
		}
		beat.MemberEpoch, beat.Topology = resp.MemberEpoch, nil
		if resp.ActiveTasks != nil {
			beat.ActiveTasks = resp.ActiveTasks
		}
		c.checker.tasks.assigned(m, resp.MemberEpoch, activePartitions(beat.ActiveTasks), sent)
		time.Sleep(upTo(c.rng, 4*produceInterval))
	}
}

func activePartitions(tasks []kmsg.TaskIDs) (partitions []int32) {
	for _, t := range tasks {
		partitions = append(partitions, t.Partitions...)
	}
	return partitions
}

func (c *taskChecker) replace(index int32, m *membership) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[index] = m
}

// report records that the member is about to report that it has only these tasks.
func (c *taskChecker) report(m *membership, tasks []int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for task := range m.owned {
		if !slices.Contains(tasks, task) {
			delete(m.owned, task)
		}
	}
}

// assigned records the response to a heartbeat that was sent at the given time.
func (c *taskChecker) assigned(m *membership, epoch int32, tasks []int32, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.conflict != "" && epoch > m.epoch && sent.After(m.conflictAt) {
		c.violate("%s", m.conflict)
	}
	m.epoch = epoch
	for _, task := range tasks {
		if _, has := m.owned[task]; has {
			continue
		}
		for _, other := range c.members {
			if other == nil || other.conflict != "" {
				continue
			}
			if since, has := other.owned[task]; has && since.Before(sent) {
				other.conflict, other.conflictAt = fmt.Sprintf("task %d had two active owners, the streams members %s and %s", task, other.id, m.id), time.Now()
			}
		}
		m.owned[task] = time.Now()
		c.grants++
	}
}

func (c *taskChecker) granted() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.grants
}
