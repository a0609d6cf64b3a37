package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Groups returns a table with one row per group.
func Groups(list []admin.Group) string {
	return table("GROUP,TYPE,STATE,COORDINATOR", list, func(g admin.Group) []any { return []any{g.Group, g.Type, g.State, g.Coordinator} })
}

// GroupLags is like Groups, with the total lag of each group and what that leaves out.
func GroupLags(list []admin.GroupSummary) string {
	return table("GROUP,TYPE,STATE,COORDINATOR,MEMBERS,LAG,SECONDS,NOT COUNTED", list, func(g admin.GroupSummary) []any {
		row := []any{g.Group.Group, g.Type, g.State, g.Coordinator, int64(g.MemberCount)}
		t := g.Totals
		if t == nil {
			return append(row, "", "", "all partitions: "+g.Incomplete)
		}
		var omitted []string
		if t.LagAccuracy != admin.Exact {
			omitted = t.Omissions(g.Type)
		}
		omitted = append(omitted, t.Losses()...)
		return append(row, figure(t.Lag, t.LagAccuracy), figure(t.LagSeconds, t.LagSecondsAccuracy), strings.Join(omitted, "; "))
	})
}

// figure returns the cell of a number that may be a lower bound or unknown.
func figure(n int64, accuracy admin.Accuracy) string {
	switch accuracy {
	case admin.Exact:
		return fmt.Sprint(n)
	case admin.LowerBound:
		return fmt.Sprint(">=", n)
	}
	return ""
}

// Group returns a summary line, the configs that are set, a table of partitions with its totals, the members and the topology.
func Group(g *admin.Group) string {
	text := fmt.Sprintf("group %s: %s, %s, coordinator %d, assignor %s\n", g.Group, g.Type, g.State, g.Coordinator, human.Printable(cmp.Or(g.Assignor, "-")))
	text += lines(slices.Sorted(maps.Keys(g.Configs)), func(key string) string { return "  " + human.Printable(key+"="+g.Configs[key]) })
	return text + "\n" + groupPartitions(g) + groupWarnings(g) + groupMembers(g) + topology(g.Topology)
}

func groupWarnings(g *admin.Group) string {
	list := g.RepairWarnings()
	if pastEnd := g.PastEndWarning(); pastEnd != "" {
		list = append(list, pastEnd)
	}
	if deleted := g.DeletedUnreadWarning(); deleted != "" {
		list = append(list, deleted)
	}
	for failure := range strings.Lines(g.Incomplete) {
		list = append(list, "some values are unknown: "+strings.TrimSpace(failure))
	}
	return lines(list, func(warning string) string { return "warning: " + human.Printable(warning) })
}

func groupPartitions(g *admin.Group) string {
	if g.Type == admin.ShareGroup {
		return table("TOPIC,PARTITION,START,END,LAG,SECONDS,MEMBERS", g.Partitions, func(p *admin.GroupPartition) []any {
			return []any{p.Topic, p.Partition, p.Committed, p.End, p.Lag, p.LagSeconds, len(p.Members)}
		}) + groupTotals(g.Totals, g.Type)
	}
	return table("TOPIC,PARTITION,COMMITTED,END,LAG,SECONDS,MEMBER", g.Partitions, func(p *admin.GroupPartition) []any {
		return []any{p.Topic, p.Partition, p.Committed, p.End, p.Lag, p.LagSeconds, p.Member}
	}) + groupTotals(g.Totals, g.Type)
}

func groupMembers(g *admin.Group) string {
	switch {
	case len(g.Members) == 0:
		return ""
	case g.Type == admin.StreamsGroup:
		return "\n" + streamsMembers(g.Members)
	}
	return "\n" + table("MEMBER,INSTANCE,CLIENT,HOST,ASSIGNED", g.Members, func(m admin.GroupMember) []any {
		return []any{m.ID, *cmp.Or(m.Instance, new("")), m.ClientID, strings.TrimPrefix(m.Host, "/"), partitionsByTopic(m.Assigned, ":")}
	})
}

// groupTotals returns the total lag, and one line for each kind of partition that the total leaves out.
func groupTotals(t *admin.GroupTotals, groupType string) string {
	if t == nil {
		return ""
	}
	lag := map[admin.Accuracy]string{admin.Exact: fmt.Sprint(t.Lag), admin.LowerBound: fmt.Sprint(t.Lag, " or more"), admin.NotKnown: "unknown"}
	text := fmt.Sprintf("\ntotal lag %s in %s", lag[t.LagAccuracy], human.Count(t.Partitions, "partition"))
	switch {
	case t.Lag == 0:
	case t.LagSecondsAccuracy == admin.Exact:
		text += ", at most " + human.Count(t.LagSeconds, "second")
	case t.LagSecondsAccuracy == admin.LowerBound:
		text += ", " + human.Count(t.LagSeconds, "second") + " or more"
	}
	return text + "\n" + lines(t.Omissions(groupType), func(omitted string) string { return "not counted: " + omitted })
}

// partitionsByTopic returns a text such as "a:[0 1] b:[2]", with the given separator in place of the colons.
func partitionsByTopic(partitions map[string][]int32, separator string) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		parts = append(parts, fmt.Sprintf("%s%s%v", name, separator, partitions[name]))
	}
	return strings.Join(parts, " ")
}

// ShareStart returns what a new member of a share group should know about the records that it will not get, or "".
func ShareStart(s admin.ShareStart, group string, topics []string) string {
	reset := func(to string) string {
		return fmt.Sprintf("stop its members and run: gregor groups reset --to %s --execute -- %s %s\n", to, shellQuote(group), strings.Join(topics, " "))
	}
	switch name := human.Printable(group); {
	case s.Skipped > 0:
		return fmt.Sprintf("share group %s starts at the end (share.auto.offset.reset=latest), and skips up to %s\n", name, human.Count(s.Skipped, "existing record")) +
			"--from-beginning prevents that for a new group; for this one, " + reset("beginning")
	case s.Resumed > 0:
		return fmt.Sprintf("share group %s resumes at its start offsets in %s; --from and --from-beginning apply only where it has none\n", name, human.Count(s.Resumed, "partition")) +
			"to move them, " + reset("POSITION")
	}
	return ""
}

// OffsetChanges returns a table of old and new offsets, and a line for each offset that is clamped.
func OffsetChanges(list []admin.OffsetChange) string {
	clamped := slices.DeleteFunc(slices.Clone(list), func(c admin.OffsetChange) bool { return c.Clamped == "" })
	return table("TOPIC,PARTITION,FROM,TO", list, func(c admin.OffsetChange) []any { return []any{c.Topic, c.Partition, c.From, c.To} }) +
		lines(clamped, func(c admin.OffsetChange) string { return human.Printable(c.ClampNote()) })
}

// DeletedGroups returns one line per group.
func DeletedGroups(ids []string) string {
	return lines(ids, func(id string) string { return "deleted group " + id })
}

// DeletedOffsets returns one line per partition.
func DeletedOffsets(list []topic.Partition) string {
	if len(list) == 0 {
		return "the group has no committed offsets for these partitions\n"
	}
	return lines(list, func(p topic.Partition) string { return "deleted the offset of " + p.String() })
}
