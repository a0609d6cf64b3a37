package render

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Cluster returns a table of the nodes, followed by one line per problem and the summary of self-repair.
func Cluster(c *admin.Cluster) string {
	nodes := table("NODE,SERVES AT,RACK,QUORUM,REPLICAS,IN SYNC,LEADS", c.Nodes, func(n admin.Node) []any {
		if c.Unconfirmed {
			last := func(count int) string { return fmt.Sprintf("unknown, last %d", count) }
			return []any{n.ID, n.Address, n.Rack, string(n.Quorum), n.Replicas, last(n.InSync), last(n.Leaders)}
		}
		return []any{n.ID, n.Address, n.Rack, string(n.Quorum), n.Replicas, n.InSync, n.Leaders}
	})
	return fmt.Sprintf("cluster %s, %s\n", c.ID, human.Count(c.Partitions, "partition")) + indent(nodes) + problems(c.Problems) +
		reassignmentCount(c.Reassignments) + repairSummary(c.Repair)
}

// problems returns the message and the code of each problem. Its consequences, its detail, and a remedy that is not part of the
// message follow on indented lines.
func problems(list []admin.Problem) string {
	var text []string
	for _, p := range list {
		if p.CausedBy != "" {
			text = append(text, "  "+withCode(p.AsConsequence(), p))
			continue
		}
		text = append(text, withCode(p.Message, p))
		if !strings.Contains(p.Message, p.Remedy) {
			text = append(text, "  "+p.Remedy)
		}
		if p.Detail != "" {
			text = append(text, "  detail: "+p.Detail)
		}
	}
	return lines(text, func(line string) string { return line })
}

func withCode(text string, p admin.Problem) string { return fmt.Sprintf("%s [%s]", text, p.Code) }

// Health returns one line per problem, or a summary line if there is none, followed by the warnings.
func Health(h *admin.Health) string {
	text := problems(h.Problems)
	if h.Healthy() {
		inSync := " with all replicas in sync"
		if h.Reassignments > 0 {
			inSync = ", none under-replicated"
		}
		text = fmt.Sprintf("healthy: %s, %s, %s%s\n",
			human.Count(h.Brokers, "broker"), human.Count(h.Voters, "voter"), human.Count(h.Partitions, "partition"), inSync)
	}
	text += reassignmentCount(h.Reassignments)
	list := slices.Clone(h.Warnings)
	for _, p := range h.Notices {
		if i := slices.Index(list, p.Message); i >= 0 {
			list[i] = withCode(p.Message, p)
		}
	}
	return text + warnings(list)
}

func warnings(list []string) string {
	return lines(list, func(w string) string { return "warning: " + w })
}

// ReassignmentPlan returns a table of the moves and one of their effect on each broker, followed by their totals.
func ReassignmentPlan(plan *admin.ReassignmentPlan) string {
	if len(plan.Moves) == 0 {
		return warnings(plan.Warnings) + "nothing to move\n"
	}
	text := moveTable(plan.Moves) + brokerChanges(plan.Changes) + throttles(plan.Throttles) + warnings(plan.Warnings) + moveTotals(plan.Moves)
	if plan.Running > 0 {
		text += subject(plan.Running, "move", "is", "are") + " running already\n"
	}
	if slices.ContainsFunc(plan.Moves, func(m admin.Move) bool { return len(m.To) < len(m.From) }) {
		text += "internal topics lose replicas because too few brokers remain; " +
			"to let them grow again later, delete the cluster-wide config " + admin.ManualFactorsKey + "\n"
	}
	return text
}

func brokerChanges(list []admin.BrokerChange) string {
	if len(list) == 0 {
		return ""
	}
	change := func(before, after any) string {
		if before == after {
			return fmt.Sprint(before)
		}
		return fmt.Sprint(before, " -> ", after)
	}
	return "\n" + indent(table("BROKER,RACK,REPLICAS,LEADERS,SIZE,COPIES", list, func(b admin.BrokerChange) []any {
		return []any{
			b.ID, b.Rack, change(b.Before.Replicas, b.After.Replicas), change(b.Before.Leaders, b.After.Leaders),
			change(human.Bytes(b.Before.Bytes), human.Bytes(b.After.Bytes)), human.Bytes(b.Copies),
		}
	}))
}

func moves(list []admin.Move) string { return moveTable(list) + moveTotals(list) }

func moveTable(list []admin.Move) string {
	return indent(table("PARTITION,FROM,TO", list, func(m admin.Move) []any { return []any{m.Partition, m.From, m.To} }))
}

func moveTotals(list []admin.Move) string {
	copies := 0
	for _, m := range list {
		copies += len(m.Added())
	}
	return fmt.Sprintf("%s, %s copied\n", subject(len(list), "partition", "changes", "change"), subject(copies, "replica", "is", "are"))
}

// subject returns a count followed by the verb that agrees with it.
func subject(n int, noun, singular, plural string) string {
	if n == 1 {
		return human.Count(n, noun) + " " + singular
	}
	return human.Count(n, noun) + " " + plural
}

// ReassignProgress returns one line.
func ReassignProgress(p admin.ReassignProgress) string {
	text := fmt.Sprintf("%v: %s being moved", p.Elapsed.Round(time.Second), subject(p.Remaining, "partition", "is", "are"))
	if p.Bytes > 0 {
		text += ", " + human.Bytes(p.Bytes) + " left to copy"
	}
	return text + "\n"
}

// ElectionPlan returns a table of the old and new leaders.
func ElectionPlan(plan *admin.ElectionPlan) string {
	if len(plan.Elections) == 0 {
		return "no leader changes\n"
	}
	text := table("PARTITION,OLD LEADER,NEW LEADER", plan.Elections, func(e admin.Election) []any { return []any{e.Partition, int64(e.Old), e.New} })
	if plan.Unclean {
		text += logChoices(plan.Elections) + "warning: an unclean election loses the records that the new leader lacks\n"
	}
	return text
}

// ElectedLeaders returns the table of ElectionPlan, followed by its total.
func ElectedLeaders(done *admin.ElectionPlan) string {
	if len(done.Elections) == 0 {
		return ElectionPlan(done)
	}
	return ElectionPlan(done) + "elected " + human.Count(len(done.Elections), "leader") + "\n"
}

// UnregistrationPlan returns one line.
func UnregistrationPlan(u *admin.Unregistration) string {
	if u.Controller {
		return fmt.Sprintf("controller %d: registered -> unregistered\n", u.Node)
	}
	state := "offline"
	if u.Online {
		state = "online"
	}
	return fmt.Sprintf("broker %d (%s, %s): registered -> unregistered\n", u.Node, state, human.Count(u.Replicas, "replica"))
}

// Unregistered returns one line.
func Unregistered(u *admin.Unregistration) string {
	if u.Controller {
		return fmt.Sprintf("unregistered controller %d\n", u.Node)
	}
	return fmt.Sprintf("unregistered broker %d\n", u.Node)
}

// VoterPlan returns one line.
func VoterPlan(plan *admin.VoterPlan) string {
	return fmt.Sprintf("voters %v -> %v\n", plan.Old, plan.New)
}

// AddedVoter returns one line.
func AddedVoter(v *admin.VoterChange) string {
	return fmt.Sprintf("node %d is one of %d voters\n", v.Node, v.Voters)
}

// RemovedVoter returns one line.
func RemovedVoter(v *admin.VoterChange) string {
	return fmt.Sprintf("node %d is no longer a voter; voters left: %d\n", v.Node, v.Voters)
}

// StopCheck returns the reasons against a stop, or a line that allows it, followed by the warnings.
func StopCheck(c *admin.StopCheck) string {
	text := lines(c.Reasons, func(reason string) string { return reason })
	if c.CanStop && len(c.Nodes) == 1 {
		text = fmt.Sprintf("node %d can be stopped\n", c.Nodes[0])
	} else if c.CanStop {
		text = fmt.Sprintf("the nodes %v can be stopped\n", c.Nodes)
	}
	return text + warnings(c.Warnings)
}
