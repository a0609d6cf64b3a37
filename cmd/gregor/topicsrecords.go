package main

import (
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func addTopicsDeleteRecords(f *adminFamily) {
	var selected []admin.Selection
	var before admin.Position
	var fromFile func(*call) (*admin.DeletionPlan, error)
	cmd := f.add(&cobra.Command{
		Use: "delete-records [TOPIC[:PARTITION,...]...]", Short: "Delete the oldest records of partitions",
		Long: `Delete the records before a position, by advancing the log start offset of each partition. The records
cannot be restored. The topic's cleanup.policy must include delete.

--before end deletes all records, --before 7d those older than a week, and --before -100 all but the last 100
offsets of each partition.`,
		Example: "  gregor topics delete-records orders --before 7d\n  gregor topics delete-records orders:0,1 --before 4711 --dry-run",
		Args: cobra.MatchAll(selections(0, &selected), func(cmd *cobra.Command, args []string) error {
			switch hasFile := cmd.Flags().Changed("file"); {
			case hasFile && len(args) > 0:
				return errors.New("topic arguments cannot be combined with --file, which already names the partitions")
			case !hasFile && len(args) == 0:
				return errors.New("missing argument: name a topic, or give --file")
			}
			return nil
		}),
	}, plannedChange[*admin.DeletionPlan]{
		plan: func(c *call) (*admin.DeletionPlan, error) {
			if fromFile != nil {
				return fromFile(c)
			}
			noteZones(c.cmd, &before)
			plan, err := c.client.PlanDeleteRecords(c.ctx, before, selected...)
			if err == nil {
				c.warn(plan.Warning)
			}
			return plan, err
		},
		apply:    func(c *call, plan *admin.DeletionPlan) error { return c.client.DeleteRecords(c.ctx, plan) },
		planText: render.DeletionPlan, doneText: render.DeletedRecords, partial: true,
		empty: func(plan *admin.DeletionPlan) bool { return plan.Offsets() == 0 },
	}.run)
	cmd.Flags().Func("before", "delete the records before this `position`: "+positionHelp, func(text string) (err error) {
		before, err = admin.ParsePosition(text, time.Now())
		return err
	})
	cmd.Flags().Func("file", "read the new log start offsets from this `path`, as lines of topic,partition,offset", func(path string) error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		offsets, err := admin.ReadOffsets(file)
		fromFile = func(c *call) (*admin.DeletionPlan, error) { return c.client.PlanDeleteRecordsAt(c.ctx, offsets) }
		return err
	})
	addFlagAliases(cmd, "before", "to", "offset")
	addChangeFlags(cmd)
	cmd.MarkFlagsOneRequired("before", "file")
	cmd.MarkFlagsMutuallyExclusive("before", "file")
}

func addTopicsProducers(f *adminFamily) {
	var selected []admin.Selection
	f.add(&cobra.Command{
		Use: "producers TOPIC[:PARTITION,...]...", Short: "Show the idempotent and transactional producers of partitions",
		Long: `Show the idempotent and transactional producers that each partition's leader remembers, and the first offset
of each open transaction. A producer is remembered for producer.id.expiration.ms after its last write.`,
		Example: "  gregor topics producers orders\n  gregor topics producers orders:3",
		Args:    cobra.MatchAll(cobra.MinimumNArgs(1), selections(0, &selected)),
	}, show(render.Producers, func(c *call) ([]admin.Producer, error) { return c.client.DescribeProducers(c.ctx, selected...) }))
}
