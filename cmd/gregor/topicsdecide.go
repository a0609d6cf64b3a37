package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A decision is the result of gregor topics decide, or its plan.
type decision struct {
	Partition   string `json:"partition"`
	ProducerID  int64  `json:"producerId"`
	FirstOffset int64  `json:"firstOffset"`
	Old         string `json:"old"`
	New         string `json:"new"` // committed or aborted
}

func (d decision) subject() string {
	return fmt.Sprintf("%s: the transaction of producer %d that starts at offset %d", d.Partition, d.ProducerID, d.FirstOffset)
}

func topicsDecide() *cobra.Command {
	var q web.DecideRequest
	var abort bool
	cmd := &cobra.Command{
		Use:     "decide TOPIC-PARTITION --producer ID --first OFFSET {--commit|--abort}",
		Aliases: []string{"resolve-transaction"},
		Short:   "Commit or abort a transaction whose marker was lost to corruption",
		Long: `Record the outcome of an undecided transaction: one whose commit or abort marker is corrupt, so that the
broker cannot tell how it ended. Until then, read_committed consumers get CORRUPT_MESSAGE for its
records. "gregor explain TOPIC" lists such transactions.

With --commit, the broker serves the records from now on. With --abort, read_committed consumers skip
them, also if Apache Kafka opens the directory later.

The decision applies to the replica on one broker. Run the command on that broker's machine.`,
		Args: cobra.ExactArgs(1),
		Example: `  gregor explain orders
  gregor topics decide orders-3 --producer 4000 --first 209 --commit`,
	}
	nodeCommand(cmd, false, func(c *call, node *web.Client) error {
		p, err := topic.ParsePartition(c.args[0])
		if err != nil {
			return usagef("%s: want TOPIC-PARTITION, such as orders-3", c.args[0])
		}
		if q.Commit == abort { // --commit=false
			return usagef("missing flag: want --commit or --abort")
		}
		q.Partition = c.args[0]
		d := decision{Partition: q.Partition, ProducerID: q.ProducerID, FirstOffset: q.FirstOffset, Old: "undecided", New: "aborted"}
		if q.Commit {
			d.New = "committed"
		}
		planText := func(d decision) string { return fmt.Sprintf("%s: %s -> %s\n", d.subject(), d.Old, d.New) }
		if ok, err := approve(c, planText, func(c *call) (decision, error) { return planDecision(c, node, p, d) }); !ok {
			return err
		}
		if err := node.Decide(c.ctx, q); err != nil {
			return err
		}
		return write(c, func(d decision) string { return d.subject() + " is now " + d.New + "\n" }, d)
	})
	addChangeFlags(cmd)
	f := cmd.Flags()
	f.Int64Var(&q.ProducerID, "producer", 0, "producer `ID` of the transaction (required)")
	f.Int64Var(&q.FirstOffset, "first", 0, "first `offset` of the transaction (required)")
	f.BoolVar(&q.Commit, "commit", false, "treat the transaction as committed")
	f.BoolVar(&abort, "abort", false, "treat the transaction as aborted")
	cmd.MarkFlagsOneRequired("commit", "abort")
	cmd.MarkFlagsMutuallyExclusive("commit", "abort")
	_ = cmd.MarkFlagRequired("producer")
	_ = cmd.MarkFlagRequired("first")
	return cmd
}

// planDecision returns d if the broker has that undecided transaction.
func planDecision(c *call, node *web.Client, p topic.Partition, d decision) (decision, error) {
	state, err := node.ExplainPartition(c.ctx, p)
	if err != nil {
		return decision{}, err
	}
	for _, u := range state.Undecided {
		if u.ProducerID == d.ProducerID && u.FirstOffset == d.FirstOffset {
			return d, nil
		}
	}
	return decision{}, fmt.Errorf("%s is not undecided; \"gregor explain %s\" lists those that are", d.subject(), p.Topic)
}
