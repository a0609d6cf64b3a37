package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func mirrorCommand() *cobra.Command {
	f := newAdminFamily("mirror", "Copy topics and group offsets from another cluster, with equal offsets")
	f.Long = `Copy topics and group offsets from another cluster, with equal offsets. The source can be any cluster that speaks
Kafka's protocol, and is only read. A copy is read-only until promote or failover makes it writable.

All commands go to the cluster that holds the copy; --broker never names the source. docs/mirroring.md has the details.`
	addMirrorCreate(f)
	addMirrorAlter(f)
	addMirrorStatus(f)
	addMirrorPause(f)
	addMirrorVerify(f)
	addMirrorRecover(f)
	addMirrorPromotions(f)
	addMirrorDrill(f)
	addMirrorDelete(f)
	return f.Command
}

// addTopicsPattern gives a command --topics, which selects among the topics of a mirror.
func addTopicsPattern(cmd *cobra.Command, pattern *string) {
	cmd.Flags().StringVar(pattern, "topics", "", "only the mirror's topics whose whole name matches this `regex`")
	beforeRun(cmd, func() error {
		if cmd.Flags().Changed("topics") && *pattern == "" { // an unset variable in a script must not select all topics
			return errors.New("--topics is empty: give a pattern, or leave the flag out")
		}
		_, err := mirroring.Pattern(*pattern)
		return err
	})
}

func addMirrorStatus(f *adminFamily) {
	f.add(&cobra.Command{
		Use: "list", Short: "List the mirrors with their state and lag", Args: cobra.NoArgs, Example: "  gregor mirror list",
	}, show(render.Mirrors, func(c *call) ([]mirroring.Mirror, error) { return c.client.ListMirrors(c.ctx) }))

	var topics string
	describe := f.add(&cobra.Command{
		Use: "describe MIRROR", Short: "Show the lag, progress and problems of a mirror", Args: cobra.ExactArgs(1),
		Long: `Show the lag, progress and problems of a mirror, and whether a failover would work now.

LAG counts the offsets that the copy lacks, and LAG-TIME is how far it is behind in time. Both are unknown while
the source cannot be reached. COPIED is the share of the source's offsets that the copy has. REMAINING estimates
the time until the lag is zero, and is unknown unless the lag is decreasing.`,
		Example: "  gregor mirror describe old\n  gregor mirror describe old --topics orders --partitions",
	}, func(c *call) error {
		text := render.Mirror
		if isSet(c.cmd, "partitions") {
			text = render.MirrorPartitions
		}
		return show(text, func(c *call) (*mirroring.Mirror, error) { return c.client.DescribeMirror(c.ctx, c.args[0], topics) })(c)
	})
	addTopicsPattern(describe, &topics)
	describe.Flags().Bool("partitions", false, "show each partition instead of each topic")
}

func addMirrorPause(f *adminFamily) {
	set := func(paused bool, done string) action {
		return func(c *call) error {
			if err := c.client.PauseMirror(c.ctx, c.args[0], paused); err != nil {
				return err
			}
			return c.done(done + " mirror " + c.args[0])
		}
	}
	f.add(&cobra.Command{
		Use: "pause MIRROR", Short: "Stop copying until resume", Args: cobra.ExactArgs(1),
		Long: `Stop copying until resume. The topics stay readable and read-only, and the source's deletions do not reach them.
The source continues to delete records, so a long pause can make the mirror miss some.`,
		Example: "  gregor mirror pause old",
	}, set(true, "paused"))
	f.add(&cobra.Command{
		Use: "resume MIRROR", Short: "Continue copying after pause", Args: cobra.ExactArgs(1), Example: "  gregor mirror resume old",
	}, set(false, "resumed"))
}

func addMirrorVerify(f *adminFamily) {
	var topics string
	cmd := f.add(&cobra.Command{
		Use: "verify MIRROR", Short: "Read both clusters and compare the copy with the source", Args: cobra.ExactArgs(1),
		Long: `Read both clusters and compare the copy with the source, batch by batch. The brokers do the reading, and it
takes about as long as the first copy. Only offsets that both sides have are compared; describe shows the lag.
COMPACTED counts the batches that compaction has changed or removed on one side, which is no difference.`,
		Example: "  gregor mirror verify old\n  gregor mirror verify old --topics 'orders.*'",
	}, func(c *call) error {
		c.unlimited("the brokers to compare the partitions")
		v, err := c.client.VerifyMirror(c.ctx, c.args[0], topics, func(v *admin.MirrorVerification) { c.progress(render.MirrorVerificationProgress(v)) })
		switch {
		case v == nil:
			return err
		case err != nil:
		case len(v.Partitions) == 0:
			err = reportedError{finding("no partition was compared")}
		case !v.Equal():
			err = reportedError{finding("the copy differs from the source, or could not be compared")}
		}
		return errors.Join(write(c, render.MirrorVerification, v), err)
	})
	addTopicsPattern(cmd, &topics)
	setExitCodes(cmd, "0 if all partitions are equal, 1 if one differs or could not be compared, 2 for misuse, a missing permission, or no response in time.")
}

func addMirrorRecover(f *adminFamily) {
	var topics string
	cmd := f.add(&cobra.Command{
		Use: "recover MIRROR", Short: "Let failed partitions follow the source again", Args: cobra.ExactArgs(1),
		Long: `Let failed partitions follow the source again. A partition fails, and keeps its records, if it is no longer a
prefix of the source's log. A recovery sets aside the records that the source lacks; gregor set-aside lists them.
Without --execute the command only prints its plan.

If the copy is right and the source is wrong, use failover instead.`,
		Example: "  gregor mirror recover old\n  gregor mirror recover old --topics orders --execute",
	}, onSameMirror(func(c *call) error {
		c.unlimited("the brokers to compare the failed partitions with the source")
		execute := isSet(c.cmd, "execute")
		asks := execute && c.interactive()
		r, err := c.client.RecoverMirror(c.ctx, c.args[0], topics, execute && !asks)
		if err == nil && asks && len(r.Partitions) > 0 {
			if err := c.confirm(render.MirrorRecovery(r)); err != nil {
				return err
			}
			r, err = c.client.RecoverMirror(c.ctx, c.args[0], topics, true)
		}
		if r == nil {
			return err
		}
		err = errors.Join(err, write(c, render.MirrorRecovery, r))
		switch {
		case err != nil || len(r.Partitions) == 0:
			return err
		case slices.ContainsFunc(r.Partitions, func(p mirroring.Recovery) bool { return p.Error != "" }):
			return finding("some partitions cannot be recovered")
		case r.Executed:
			return c.say("the partitions follow the source again; `gregor set-aside list` shows what was set aside")
		}
		return c.say(notExecuted)
	}))
	addTopicsPattern(cmd, &topics)
	addExecuteFlags("recover the partitions", cmd)
}

func addMirrorDelete(f *adminFamily) {
	run := func(execute bool) func(*call) (*admin.MirrorDeletion, error) {
		return func(c *call) (*admin.MirrorDeletion, error) {
			return c.client.DeleteMirror(c.ctx, c.args[0], isSet(c.cmd, "delete-topics"), execute)
		}
	}
	cmd := f.add(&cobra.Command{
		Use: "delete MIRROR", Short: "Delete a mirror, and keep its promoted topics", Args: cobra.ExactArgs(1),
		Long: `Delete a mirror, and keep its promoted topics. The command fails if a topic is not promoted, unless
--delete-topics allows it to delete that topic with its records. The source is not changed.`,
		Example: "  gregor mirror delete old\n  gregor mirror delete trial --delete-topics",
	}, onSameMirror(destructive(render.MirrorDeletion, run(false), show(render.MirrorDeletion, run(true)))))
	cmd.Flags().Bool("delete-topics", false, "also delete the topics that are not promoted")
	addChangeFlags(cmd)
}

// onSameMirror returns an action that applies only to the mirror that has the name in the first argument now.
func onSameMirror(run action) action {
	return func(c *call) (err error) {
		c.client, err = c.client.PinMirror(c.ctx, c.args[0])
		if err != nil {
			return err
		}
		return run(c)
	}
}
