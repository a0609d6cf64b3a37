package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func (c *command) describeGroups(ctx context.Context, names []string) error {
	byName, err := c.describeAll(ctx, names)
	if err != nil {
		return tool.Execution(err)
	}
	for _, name := range tool.HashOrder(names, tool.StringHash) {
		if err := byName[name].err; err != nil {
			return tool.Execution(err)
		}
	}
	groups := each(slices.Sorted(slices.Values(names)), func(name string) *group { return byName[name] })
	switch {
	case c.members.Has():
		for _, g := range groups {
			c.printMembers(g)
		}
	case c.state.Has():
		for _, g := range groups {
			c.printState(g)
		}
	default:
		return c.printOffsets(ctx, groups)
	}
	return nil
}

// announce explains a state other than Stable, and reports whether the group exists.
func (c *command) announce(g *group) bool {
	switch name := human.Printable(g.name); canonical(c.kind.states, g.state) {
	case "Stable":
	case "Dead":
		c.printError("Consumer group '" + name + "' does not exist.")
		return false
	case "Empty":
		c.env.Errorln("\nConsumer group '" + name + "' has no active members.")
	default:
		c.env.Errorln("\nWarning: Consumer group '" + name + "' is rebalancing.")
	}
	return true
}

func (c *command) printState(g *group) {
	if !c.announce(g) {
		return
	}
	brief := !c.verbose.Has()
	c.printTable([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "COORDINATOR (ID)", width: 25, grows: true},
		{title: "ASSIGNMENT-STRATEGY", width: 20}, {title: "STATE", width: 20},
		{title: "GROUP-EPOCH", width: 15, hidden: brief}, {title: "TARGET-ASSIGNMENT-EPOCH", width: 25, hidden: brief}, {title: "#MEMBERS"},
	}, [][]string{{
		g.name, fmt.Sprintf("%s:%d  (%d)", g.coordinator.Host, g.coordinator.Port, g.coordinator.NodeID), cmp.Or(g.assignor, missing),
		cmp.Or(canonical(c.kind.states, g.state), g.state), optional(g.epoch), optional(g.targetEpoch), fmt.Sprint(len(g.members)),
	}})
}

func (c *command) printMembers(g *group) {
	c.announce(g)
	static, protocols := false, map[bool]bool{}
	rows := each(g.members, func(m member) []string {
		static = static || m.instance != ""
		if m.upgraded != nil {
			protocols[*m.upgraded] = true
		}
		return []string{g.name, m.id, m.instance, m.host, m.client, fmt.Sprint(len(m.assigned)), "",
			optional(m.epoch), cmp.Or(formatAssignment(m.assigned), missing), optional(g.targetEpoch), cmp.Or(formatAssignment(m.target), missing), optional(m.upgraded)}
	})
	brief := !c.verbose.Has()
	c.printTable([]column{
		{title: "GROUP", width: 15, grows: true}, {title: "CONSUMER-ID", width: 15, grows: true},
		{title: "GROUP-INSTANCE-ID", grows: true, hidden: !static},
		{title: "HOST", width: 15, grows: true}, {title: "CLIENT-ID", width: 15, grows: true}, {title: "#PARTITIONS", width: 15},
		{hidden: !brief}, // the brief form ends with a separator
		{title: "CURRENT-EPOCH", width: 15, hidden: brief}, {title: "CURRENT-ASSIGNMENT", width: 20, grows: true, hidden: brief},
		{title: "TARGET-EPOCH", width: 15, hidden: brief}, {title: "TARGET-ASSIGNMENT", width: 20, grows: true, hidden: brief},
		{title: "UPGRADED", hidden: brief || len(protocols) < 2},
	}, rows)
}

// formatAssignment returns text such as a:0,1;b:0.
func formatAssignment(partitions []tool.Partition) string {
	numbers := map[string][]int32{}
	for _, p := range slices.SortedFunc(slices.Values(partitions), tool.Partition.Compare) {
		numbers[p.Topic] = append(numbers[p.Topic], p.Number)
	}
	topics := each(topicsOf(partitions), func(topic string) string { return topic + ":" + tool.Join(numbers[topic], ",") })
	slices.Sort(topics)
	return strings.Join(topics, ";")
}

// owners returns the members, those with the most partitions first, and then a placeholder with the partitions that
// have a committed offset but no member.
func owners(g *group, commits map[tool.Partition]commit) []member {
	members, unowned := slices.Clone(g.members), maps.Clone(commits)
	sort.SliceStable(members, func(i, j int) bool { return len(members[i].assigned) > len(members[j].assigned) })
	for _, m := range members {
		for _, p := range m.assigned {
			delete(unowned, p)
		}
	}
	return append(members, member{id: missing, host: missing, client: missing, assigned: slices.Collect(maps.Keys(unowned))})
}

// endOffsets returns the end of each partition that has a leader. A topic that was deleted has no entries.
func (c *command) endOffsets(ctx context.Context, partitions []tool.Partition) (map[tool.Partition]int64, error) {
	metadata, err := c.client.TopicMetadata(ctx, topicsOf(partitions))
	if err != nil {
		return nil, err
	}
	online := map[tool.Partition]bool{}
	for name, t := range metadata {
		for _, p := range t.Partitions {
			online[tool.Partition{Topic: name, Number: p.Partition}] = p.Leader >= 0
		}
	}
	return c.client.OffsetsAt(ctx, slices.DeleteFunc(distinct(partitions), func(p tool.Partition) bool { return !online[p] }), tool.LatestTimestamp, false)
}

func (c *command) printOffsets(ctx context.Context, groups []*group) error {
	commits, err := c.committed(ctx, each(groups, func(g *group) string { return g.name })...)
	if err != nil {
		return err
	}
	var partitions []tool.Partition
	for _, g := range groups {
		for _, m := range owners(g, commits[g.name]) {
			partitions = append(partitions, m.assigned...)
		}
	}
	ends, err := c.endOffsets(ctx, partitions)
	if err != nil {
		return callFailed(err)
	}
	for _, g := range groups {
		var rows [][]string
		for _, m := range owners(g, commits[g.name]) {
			for _, p := range slices.SortedFunc(slices.Values(m.assigned), tool.Partition.Compare) {
				rows = append(rows, slices.Concat([]string{g.name, p.Topic, fmt.Sprint(p.Number)}, lag(p, commits[g.name], ends), []string{m.id, m.host, m.client}))
			}
		}
		if c.announce(g) && len(rows) > 0 {
			c.printTable([]column{
				{title: "GROUP", width: 15, grows: true}, {title: "TOPIC", width: 15, grows: true}, {title: "PARTITION", width: 10},
				{title: "LEADER-EPOCH", width: 15, hidden: !c.verbose.Has()},
				{title: "CURRENT-OFFSET", width: 15}, {title: "LOG-END-OFFSET", width: 15}, {title: "LAG", width: 15},
				{title: "CONSUMER-ID", width: 15, grows: true}, {title: "HOST", width: 15, grows: true}, {title: "CLIENT-ID"},
			}, rows)
		}
	}
	return nil
}

// lag returns the cells for the leader epoch, the committed offset, the end offset and the lag.
func lag(p tool.Partition, commits map[tool.Partition]commit, ends map[tool.Partition]int64) []string {
	at, hasCommit := commits[p]
	end, hasEnd := ends[p]
	return []string{cell(hasCommit && at.epoch >= 0, at.epoch), cell(hasCommit, at.offset), cell(hasEnd, end), cell(hasCommit && hasEnd, end-at.offset)}
}
