package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/durability"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// createTopics creates the topics that a command names. It warns of their unsafe settings.
func createTopics(c *call, o admin.CreateOptions) ([]admin.CreatedTopic, error) {
	created, err := c.client.CreateTopics(c.ctx, o, c.args...)
	var names []string
	for _, t := range created {
		if !t.Existed {
			names = append(names, t.Topic)
		}
	}
	c.advise(c.client.DurabilityWarnings(c.ctx, names...))
	return created, err
}

// advise prints warnings on standard error, because scripts parse standard output. It prints none with the machine-readable
// formats, whose readers may merge both streams.
func (c *call) advise(warnings []string) {
	if c.format != render.Text {
		return
	}
	for _, warning := range warnings {
		c.deadline.quiet()
		fmt.Fprintln(c.cmd.ErrOrStderr(), "warning:", human.Printable(warning))
	}
}

// checkDurability reports the topic defaults in a file with which one failure loses records. They are not warnings, which
// --strict rejects, because topics and cluster-wide configs can override them. The file shows the cluster's size only by its controllers.
func checkDurability(c *config.Broker, report *config.Report) {
	voters, _ := c.QuorumVoters() // the report already has the error
	nodes := max(len(voters), len(c.List("controller.quorum.bootstrap.servers")))
	withReplicas := func(replicas int) durability.Settings {
		return durability.Settings{
			Replicas: replicas,
			MinISR:   cmp.Or(c.InFile("min.insync.replicas"), config.DefaultMinISR(replicas)),
			Unclean:  c.Bool("unclean.leader.election.enable"),
		}
	}
	replicas := cmp.Or(c.InFile("default.replication.factor"), config.DefaultFactor(nodes))
	risks := durability.Risks(nodes, withReplicas(replicas))
	if replicas == 1 { // the other defaults apply to topics that are created with more replicas
		risks = slices.Concat(risks, durability.Risks(nodes, withReplicas(durability.NodesMin)))
	}
	for _, r := range risks {
		report.Add(config.SeverityInfo, fmt.Sprintf("topics have %s by default, so %s; set %s", r.Setting, r.Effect, r.Defaults))
	}
}
