package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// describeAllStreams describes streams groups. The failure of a group is stored in it.
func (c *command) describeAllStreams(ctx context.Context, names []string) map[string]*group {
	groups := c.locate(ctx, names)
	var timeout error // so that an unavailable cluster does not cost one timeout for each group
	for _, name := range located(names, groups) {
		g := groups[name]
		g.err = timeout
		if timeout == nil {
			g.err = c.describeStreams(ctx, g)
		}
		if g.err != nil && tool.AsException(g.err).Code == kerr.RequestTimedOut.Code {
			timeout = g.err
		}
	}
	return groups
}

func (c *command) describeStreams(ctx context.Context, g *group) error {
	req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{g.name}, IncludeTopologyDescription: c.topology.Has()}
	resp, err := toCoordinator(ctx, c, "describeStreamsGroups", g, req, func(r *kmsg.StreamsGroupDescribeResponse) (int16, *string) {
		if len(r.Groups) == 0 {
			return withoutGroup()
		}
		return r.Groups[0].ErrorCode, r.Groups[0].ErrorMessage
	})
	if err != nil {
		return err
	}
	if g.streams, g.state = &resp.Groups[0], resp.Groups[0].State; g.streams.Topology == nil {
		return tool.Throw(illegalState, "Topology information is missing")
	}
	return nil
}

func topicNames(topics []kmsg.TopicInfo) []string {
	return tool.HashOrder(each(topics, func(t kmsg.TopicInfo) string { return t.Topic }), tool.StringHash)
}

// sourceTopics returns the input topics of a subtopology, and optionally the repartition topics that it reads.
func sourceTopics(s kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology, withRepartition bool) []string {
	if withRepartition {
		return slices.Concat(s.SourceTopics, topicNames(s.RepartitionSourceTopics))
	}
	return s.SourceTopics
}

func (c *command) printStreamsGroups(ctx context.Context, groups []*group) (result error) {
	for _, g := range groups {
		switch {
		case g.err != nil:
			return tool.Execution(g.err)
		case c.topology.Has():
			if err := c.printTopology(g); err == errReported {
				result = err
			} else if err != nil {
				return tool.Execution(err)
			}
		case c.state.Has():
			c.printStreamsState(g)
		case len(g.streams.Members) == 0: // Kafka prints nothing
			c.env.Log("WARN", "Streams group '%s' has no active members.", human.Printable(g.name))
		case c.members.Has():
			c.printStreamsMembers(g.streams)
		default:
			if err := c.printStreamsOffsets(ctx, g); err != nil {
				return err
			}
		}
	}
	return result
}

func (c *command) printStreamsState(g *group) {
	switch g.state {
	case "Dead":
		c.printError("Streams group '" + human.Printable(g.name) + "' does not exist.")
	case "Empty":
		c.printError("Streams group '" + human.Printable(g.name) + "' has no active members.")
	}
	d, brief := g.streams, !c.verbose.Has()
	c.printRows([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "COORDINATOR (ID)", width: 25, grows: true},
		{title: "ASSIGNOR", width: 15, grows: true}, {title: "STATE", width: 25},
		{title: "GROUP-EPOCH", width: 15, hidden: brief}, {title: "TARGET-ASSIGNMENT-EPOCH", width: 25, hidden: brief}, {title: "#MEMBERS"},
	}, [][]string{{
		g.name, fmt.Sprintf("%s:%d (%d)", g.coordinator.Host, g.coordinator.Port, g.coordinator.NodeID), orEmpty(d.AssignorName), g.state,
		fmt.Sprint(d.Epoch), fmt.Sprint(d.AssignmentEpoch), fmt.Sprint(len(d.Members)),
	}})
}

func (c *command) printStreamsMembers(d *kmsg.StreamsGroupDescribeResponseGroup) {
	brief := !c.verbose.Has()
	c.printRows([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "TARGET-ASSIGNMENT-EPOCH", width: 25, hidden: brief},
		{title: "TOPOLOGY-EPOCH", width: 14, hidden: brief}, {title: "MEMBER", width: 15, grows: true},
		{title: "MEMBER-PROTOCOL", width: 15, hidden: brief}, {title: "MEMBER-EPOCH", width: 15, hidden: brief},
		{title: "PROCESS", width: 15, grows: true}, {title: "CLIENT-ID", width: 15, grows: true}, {title: "ASSIGNMENTS"},
	}, each(d.Members, func(m kmsg.StreamsGroupDescribeResponseGroupMember) []string {
		protocol, tasks := "streams", formatTasks("", m.Assignment)
		if m.IsClassic {
			protocol = "classic"
		}
		if !brief {
			tasks += formatTasks("TARGET-", m.TargetAssignment)
		}
		return []string{d.Group, fmt.Sprint(d.AssignmentEpoch), fmt.Sprint(d.Topology.Epoch), m.MemberID, protocol, fmt.Sprint(m.MemberEpoch), m.ProcessID, m.ClientID, tasks}
	}))
}

// formatTasks returns text such as "ACTIVE: 0:[0,1]; 1:[0]; STANDBY: 1:[1]; ".
func formatTasks(prefix string, a kmsg.StreamsAssignment) string {
	var b strings.Builder
	for i, tasks := range [][]kmsg.TaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		if len(tasks) > 0 {
			b.WriteString(prefix + [...]string{"ACTIVE", "STANDBY", "WARMUP"}[i] + ": ")
		}
		for _, t := range tasks {
			b.WriteString(t.SubtopologyID + ":[" + tool.Join(t.Partitions, ",") + "]; ")
		}
	}
	return b.String()
}

// activePartitions returns the partitions that the active tasks of a group read.
func activePartitions(d *kmsg.StreamsGroupDescribeResponseGroup) (partitions []tool.Partition, _ error) {
	sources := map[string][]string{}
	for _, s := range d.Topology.Subtopologies {
		sources[s.SubtopologyID] = sourceTopics(s, true)
	}
	for _, m := range d.Members {
		for _, t := range m.Assignment.ActiveTasks {
			topics, ok := sources[t.SubtopologyID]
			if !ok {
				return nil, tool.IllegalArgument("Subtopology %s not found in group description!", human.Printable(t.SubtopologyID))
			}
			for _, topic := range topics {
				partitions = append(partitions, partitionsOf(topic, t.Partitions)...)
			}
		}
	}
	return tool.HashOrder(distinct(partitions), tool.Partition.Hash), nil
}

func (c *command) printStreamsOffsets(ctx context.Context, g *group) error {
	partitions, err := activePartitions(g.streams)
	if err != nil {
		return err
	}
	// A partition can be missing, because the topics of a subtopology can have different sizes.
	ends, err := c.endOffsets(ctx, partitions)
	if err != nil {
		return tool.Execution(err)
	}
	starts, err := c.client.OffsetsAt(ctx, partitionsIn(ends), tool.EarliestTimestamp, false)
	if err != nil {
		return tool.Execution(err)
	}
	commits, err := c.sourceOffsets(ctx, g, true)
	if err != nil {
		return err
	}
	brief, lagWidth := !c.verbose.Has(), 15
	if brief {
		lagWidth = 0
	}
	c.printRows([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "TOPIC", width: 15, grows: true}, {title: "PARTITION", width: 10},
		{title: "CURRENT-OFFSET", width: 15, hidden: brief}, {title: "LEADER-EPOCH", width: 15, hidden: brief},
		{title: "LOG-END-OFFSET", width: 15, hidden: brief}, {title: "OFFSET-LAG", width: lagWidth},
	}, each(partitions, func(p tool.Partition) []string {
		at, hasCommit := commits[p]
		end, hasEnd := ends[p]
		if !hasCommit {
			at = commit{offset: starts[p], epoch: -1}
		}
		return []string{g.name, p.Topic, fmt.Sprint(p.Number), cell(hasCommit, at.offset), cell(at.epoch >= 0, at.epoch), cell(hasEnd, end), cell(hasEnd, end-at.offset)}
	}))
	return nil
}
