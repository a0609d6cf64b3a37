package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func addTierRebuild(f *adminFamily) {
	var o admin.TierRebuildOptions
	cmd := f.add(&cobra.Command{
		Use: "rebuild", Short: "Rebuild lost remote log metadata from the bucket", Args: cobra.NoArgs,
		Long: `Rebuild the remote log metadata of a running cluster from its bucket, after __remote_log_metadata was deleted or
truncated, or has a corrupt batch that no replica can repair. The command needs Alter on the cluster.

The leader of each tiered partition adds the complete segments that belong to its log. It skips segments before the
log start offset and those of another history, and leaves their objects in the bucket. The command is safe to
interrupt and to repeat. It has no time limit unless --timeout is given.`,
		Example: "  gregor tier rebuild --dry-run\n  gregor tier rebuild",
	}, func(c *call) error {
		for _, id := range o.Exclude {
			if _, err := uuid.Parse(id); err != nil {
				return usageError{fmt.Errorf("--exclude %q is not a segment ID: %w", id, err)}
			}
		}
		c.unlimited("the rebuild")
		o.Progress = func(done, total int) {
			c.progress(fmt.Sprintf("examined %d of the %d segments found so far", done, total))
		}
		result, err := c.client.RebuildTier(c.ctx, o)
		c.endProgress()
		if err != nil {
			return err
		}
		if err := write(c, render.TierRebuild, result); err != nil || result.Complete() {
			return err
		}
		return reportedError{finding("the remote log metadata is not complete")}
	})
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "show what would be added, and change nothing")
	cmd.Flags().StringSliceVar(&o.Exclude, "exclude", nil, "`IDs` of segments that must not be added, separated by commas")
	setExitCodes(cmd, "0 if the metadata is or would be complete, 1 if a problem remains, 2 for misuse, a missing permission, or no response in time.")
}
