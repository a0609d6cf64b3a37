package render

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
)

// RecoveryPlan returns the surveyed nodes, followed by what a recovery loses and does. It omits the refusal.
func RecoveryPlan(p *recoveryplan.Plan) string {
	text := table("NODE,ROLES,STATE,EPOCH,END-OFFSET,TOPICS,STOPPED-REPLICAS", p.Nodes, func(n recoveryplan.Node) []any {
		roles := "broker,controller"
		switch {
		case !n.Broker:
			roles = "controller"
		case !n.Controller:
			roles = "broker"
		}
		var stopped any = n.StoppedReplicas
		if n.State != recoveryplan.Running || !n.Broker {
			stopped = "-"
		}
		return []any{n.ID, roles, string(n.State), n.Epoch, n.EndOffset, n.Topics, stopped}
	})
	text += lines(p.Missing, func(m recoveryplan.Missing) string {
		if m.ID < 0 {
			return fmt.Sprintf("not surveyed: %s: %s", m.Address, m.Error)
		}
		return fmt.Sprintf("not surveyed: node %d at %s: %s", m.ID, m.Address, m.Error)
	})
	for _, b := range p.Branches {
		switch {
		case len(p.Branches) == 1:
			text += fmt.Sprintf("node %d has the newest metadata, which includes that of all surveyed nodes\n", b.Node)
		case len(b.Loses) == 0:
			text += fmt.Sprintf("continuing from node %d loses no topic or setting of the surveyed nodes\n", b.Node)
		default:
			text += fmt.Sprintf("continuing from node %d loses:\n", b.Node) + indent(lines(b.Loses, func(s string) string { return s }))
		}
		if len(b.Sets) > 0 {
			text += fmt.Sprintf("node %d has configs that another branch has removed or never had:\n", b.Node) + indent(lines(b.Sets, func(s string) string { return s }))
		}
	}
	text += lostMetadata(p.Nodes)
	if p.Refusal != "" {
		return text
	}
	if len(p.Missing) > 0 {
		text += "changes that only the other nodes have are lost; start every node that still has its disk before a recovery\n"
	}
	return text + recoverySteps(p)
}

// lostMetadata describes what the brokers' log directories show of metadata that their logs lack.
func lostMetadata(nodes []recoveryplan.Node) (text string) {
	for _, n := range nodes {
		if n.SawNewerMetadata {
			text += fmt.Sprintf("the log directories of node %d were used with newer metadata than it has; recent changes of configs, ACLs and users may be lost\n", n.ID)
		}
		if n.ShortenedTopics > 0 {
			text += fmt.Sprintf("node %d suspends retention and compaction until lost settings are restored (topics: %d); `gregor cluster health` lists them\n", n.ID, n.ShortenedTopics)
		}
	}
	return text
}

func recoverySteps(p *recoveryplan.Plan) string {
	steps := "the working quorum stays\n"
	if p.Epoch > 0 {
		voters := "the voters are " + cell(p.Voters)
		if p.Static {
			voters = "the voters remain those of controller.quorum.voters, of which a majority must be started"
		}
		steps = fmt.Sprintf("the cluster continues in epoch %d with the metadata of node %d\n%s\neach partition elects its best log\n", p.Epoch, p.Source, voters)
	}
	steps += "nodes that restart: " + cell(p.Restart) + "\n"
	if len(p.SetAside) > 0 {
		steps += "nodes that set their metadata log aside: " + cell(p.SetAside) + "\n"
	}
	if p.Executed {
		return "recovery:\n" + indent(steps) + "the nodes have stored the recovery; `gregor cluster health` shows when the cluster is back\n"
	}
	return "plan:\n" + indent(steps)
}
