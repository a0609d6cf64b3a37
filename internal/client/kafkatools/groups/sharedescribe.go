package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// describeShare returns the description of a located share group. A failure is stored in it.
func (c *command) describeShare(ctx context.Context, g group) *group {
	resp, err := toCoordinator(ctx, c, "describeShareGroups", &g, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{g.name}},
		func(r *kmsg.ShareGroupDescribeResponse) (int16, *string) {
			if len(r.Groups) == 0 {
				return withoutGroup()
			}
			return r.Groups[0].ErrorCode, r.Groups[0].ErrorMessage
		})
	g.err = err
	if err != nil {
		return &g
	}
	d := resp.Groups[0]
	g.state, g.epoch, g.targetEpoch = d.GroupState, &d.GroupEpoch, &d.AssignmentEpoch
	for _, m := range d.Members {
		described := member{id: m.MemberID, host: m.ClientHost, client: m.ClientID, epoch: &m.MemberEpoch}
		for _, t := range m.Assignment.TopicPartitions {
			described.assigned = append(described.assigned, partitionsOf(t.Topic, t.Partitions)...)
		}
		g.members = append(g.members, described)
	}
	sort.Slice(g.members, func(i, j int) bool { return g.members[i].id < g.members[j].id })
	return &g
}

// shareOffsets returns the start offsets of a located share group. It warns of a partition with an error, and omits it.
func (c *command) shareOffsets(ctx context.Context, g *group) (map[tool.Partition]commit, error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.name}}}
	resp, err := toCoordinator(ctx, c, "describeShareGroupOffsets", g, req, func(r *kmsg.DescribeShareGroupOffsetsResponse) (int16, *string) {
		if len(r.Groups) == 0 {
			return withoutGroup()
		}
		return r.Groups[0].ErrorCode, r.Groups[0].ErrorMessage
	})
	if err != nil {
		return nil, err
	}
	starts := map[tool.Partition]commit{}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			switch at := (tool.Partition{Topic: t.Topic, Number: p.Partition}); {
			case p.ErrorCode != 0:
				c.env.Log("WARN", "Skipping return offset for %s due to error %d: %s.", at, p.ErrorCode, human.Printable(tool.OrNull(p.ErrorMessage)))
			case p.StartOffset < 0:
				starts[at] = commit{offset: -1, epoch: -1, lag: -1}
			default:
				starts[at] = commit{offset: p.StartOffset, epoch: p.LeaderEpoch, lag: p.Lag}
			}
		}
	}
	return starts, nil
}

func (c *command) describeShareGroups(ctx context.Context) error {
	names, err := c.selected(ctx)
	if err != nil {
		return err
	}
	groups := c.locate(ctx, names)
	for _, name := range tool.HashOrder(names, tool.StringHash) {
		if groups[name] = c.describeShare(ctx, *groups[name]); groups[name].err != nil {
			return tool.Execution(groups[name].err)
		}
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		switch g := groups[name]; {
		case c.members.Has():
			c.printShareMembers(g)
		case c.state.Has():
			c.printShareState(g)
		default:
			if err := c.printShareOffsets(ctx, g); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *command) announceShare(g *group) {
	switch g.state {
	case "Dead":
		c.printError("Share group '" + human.Printable(g.name) + "' does not exist.")
	case "Empty":
		c.env.Errorln("\nShare group '" + human.Printable(g.name) + "' has no active members.")
	}
}

func (c *command) printShareState(g *group) {
	c.announceShare(g)
	brief := !c.verbose.Has()
	c.printTable([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "COORDINATOR (ID)", width: 25, grows: true}, {title: "STATE", width: 15},
		{title: "GROUP-EPOCH", width: 12, hidden: brief}, {title: "ASSIGNMENT-EPOCH", width: 17, hidden: brief}, {title: "#MEMBERS"},
	}, [][]string{{
		g.name, fmt.Sprintf("%s:%d  (%d)", g.coordinator.Host, g.coordinator.Port, g.coordinator.NodeID), g.state,
		optional(g.epoch), optional(g.targetEpoch), fmt.Sprint(len(g.members)),
	}})
}

func (c *command) printShareMembers(g *group) {
	c.announceShare(g)
	if len(g.members) == 0 {
		return
	}
	c.printTable([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "CONSUMER-ID", width: 15, grows: true}, {title: "HOST", width: 15, grows: true},
		{title: "CLIENT-ID", width: 15, grows: true}, {title: "#PARTITIONS", width: 12},
		{title: "MEMBER-EPOCH", width: 13, hidden: !c.verbose.Has()}, {title: "ASSIGNMENT"},
	}, each(g.members, func(m member) []string {
		return []string{g.name, m.id, m.host, m.client, fmt.Sprint(len(m.assigned)), optional(m.epoch), formatAssignment(m.assigned)}
	}))
}

func (c *command) printShareOffsets(ctx context.Context, g *group) error {
	starts, err := c.shareOffsets(ctx, g)
	if err != nil {
		return err
	}
	if len(starts) == 0 {
		c.env.Println("\nShare group '" + human.Printable(g.name) + "' has no offset information.")
		return nil
	}
	c.printTable([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "TOPIC", width: 15, grows: true}, {title: "PARTITION", width: 10},
		{title: "LEADER-EPOCH", width: 13, hidden: !c.verbose.Has()}, {title: "START-OFFSET", width: 13}, {title: "LAG"},
	}, each(slices.SortedFunc(maps.Keys(starts), tool.Partition.Compare), func(p tool.Partition) []string {
		at := starts[p]
		return []string{g.name, p.Topic, fmt.Sprint(p.Number), cell(at.epoch >= 0, at.epoch), cell(at.offset >= 0, at.offset), cell(at.lag >= 0, at.lag)}
	}))
	return nil
}
