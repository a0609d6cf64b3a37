package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

// A plannedCleaning is a partition that gregor topics clean is about to compact.
type plannedCleaning struct {
	Partition  string `json:"partition"`
	Bytes      int64  `json:"bytes"`
	DirtyBytes int64  `json:"dirtyBytes"` // not compacted yet
	Roll       bool   `json:"roll"`

	id topic.Partition
}

func topicsClean() *cobra.Command {
	var roll bool
	cmd := &cobra.Command{
		Use:     "clean TOPIC[-PARTITION]...",
		Aliases: []string{"compact"},
		Short:   "Compact partitions now, regardless of their dirty ratio",
		Long: `Compact the replicas on one running broker now, one at a time, regardless of their dirty ratio. If a
partition has no dirty range, it is compacted again in full, which removes expired tombstones and
transaction markers.

Compaction still stops at open transactions, at min.compaction.lag.ms and at the high watermark. It
leaves out the active segment unless you pass --roll. Interrupting the command is safe.

Name the broker by its data directory with --data, or by its HTTP listener with --http. Over HTTP you
need the AlterConfigs permission on the topic, as the principal of your client certificate or as an
anonymous client. The broker accepts either only if one of its Kafka listeners does.`,
		Args: cobra.MinimumNArgs(1),
		Example: `  gregor topics clean orders
  gregor topics clean orders-3 --roll --data /var/lib/gregor
  gregor topics clean orders --http broker1.example:8080 --dry-run`,
	}
	var endpoint *adminEndpoint
	endpoint = nodeCommand(cmd, true, func(c *call, node *web.Client) error {
		plan, skipped := planCleaning(c, node, roll)
		if len(plan) == 0 {
			return skipped
		}
		text := func(plan []plannedCleaning) string { return cleaningPlanText(endpoint, plan) }
		if ok, err := approve(c, text, func(*call) ([]plannedCleaning, error) { return plan, nil }); !ok {
			return errors.Join(skipped, err)
		}
		return errors.Join(skipped, clean(c, node, plan))
	})
	addChangeFlags(cmd)
	cmd.Flags().BoolVar(&roll, "roll", false, "roll the active segment first, so that its records are compacted too")
	cmd.Flag("json").Usage = "print one JSON object per partition"
	return cmd
}

// planCleaning resolves the arguments to partitions. The error is about the arguments that it leaves out.
func planCleaning(c *call, node *web.Client, roll bool) (plan []plannedCleaning, _ error) {
	var errs []error
	for _, arg := range c.args {
		name, partitions, err := node.ExplainTarget(c.ctx, arg)
		if web.Unanswered(err) {
			return nil, err
		}
		if err == nil && !partitions[0].Compacted {
			err = fmt.Errorf("%s: %w", arg, cleaner.ErrNotCompacted)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, p := range partitions {
			id := topic.Partition{Topic: name, Partition: p.Partition}
			plan = append(plan, plannedCleaning{Partition: id.String(), Bytes: p.Bytes, DirtyBytes: p.CleanableBytes + p.HeldBytes, Roll: roll, id: id})
		}
	}
	return plan, errors.Join(errs...)
}

func cleaningPlanText(endpoint *adminEndpoint, plan []plannedCleaning) string {
	var b strings.Builder
	fmt.Fprintf(&b, "compact %s on %v, which removes the records that a later one with the same key replaces:\n", human.Count(len(plan), "partition"), endpoint)
	for _, p := range plan {
		fmt.Fprintf(&b, "  %s  %s, of which %s are dirty\n", p.Partition, human.Bytes(p.Bytes), human.Bytes(p.DirtyBytes))
	}
	return b.String()
}

// clean compacts the partitions of a plan. It prints each outcome at once, unless the format needs a single document.
func clean(c *call, node *web.Client, plan []plannedCleaning) error {
	var outcomes []*explain.Outcome
	var errs []error
	streams := c.jsonFlag || c.format == render.Text || c.format == render.JSONLines
	for _, p := range plan {
		c.unlimited("the compaction of " + p.Partition)
		var progress func(explain.Progress)
		if isTerminal(c.cmd.ErrOrStderr()) {
			progress = func(r explain.Progress) { c.progress(p.Partition + "  " + r.Text()) }
		}
		out, err := node.Clean(c.ctx, p.id, p.Roll, progress)
		switch {
		case err != nil:
			errs = append(errs, err)
		case streams:
			errs = append(errs, write(c, (*explain.Outcome).Text, out))
		default:
			outcomes = append(outcomes, out)
		}
		if web.Unanswered(err) {
			break
		}
	}
	if outcomes != nil {
		errs = append(errs, write(c, nil, outcomes))
	}
	return errors.Join(errs...)
}
