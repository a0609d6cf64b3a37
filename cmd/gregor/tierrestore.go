package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/random"
	"github.com/gregor-kafka/gregor/vfs"
)

// restoreFlags are the flags of gregor tier restore.
type restoreFlags struct {
	restore.Options
	source       *bucketFlags
	to, toConfig string
	before       string
	takeOver     bool
}

func tierRestoreCommand() *cobra.Command {
	r := &restoreFlags{Options: restore.Options{FS: vfs.OS, Random: random.Host("restore"), Now: time.Now}}
	cmd := &cobra.Command{
		Use: "restore", Short: "Build the data directories of a new cluster from a bucket", Args: cobra.NoArgs,
		Long: `Build the data directories of a new cluster from a bucket, after the disks of a cluster were lost. The new
cluster has the topics, configs, ACLs and group offsets of the bucket's backup, and every uploaded record. The
command reports what is missing. A bucket that Apache Kafka wrote has no backup, and gives only topics and records.

With --to, the command copies the segments to the new cluster's own tier, and only reads the source. With
--take-over it copies nothing, and the new cluster uploads to the source and deletes from it. That fences the lost
cluster, and is rejected while that cluster is running.

Only settings that the lost cluster had delete records. The command lists the records that they will delete at once.

With several nodes, each gets a subdirectory of --data, as for "gregor serve --cluster". Move each one to its
node. They are small, because the records stay in the tier. --data must be empty. If the command is interrupted,
run it again; it does not copy a segment twice. See docs/tier-recovery.md.`,
		Example: `  gregor tier restore --tier s3://logs/prod --dry-run
  gregor tier restore --tier s3://logs/prod --to s3://logs/drill --data drill --nodes 1
  gregor tier restore --config server.properties --take-over --data restored`,
	}
	r.source = addBucketFlags(cmd)
	f := cmd.Flags()
	f.StringVarP(&r.Dir, "data", "d", "", "new data `directory`")
	f.StringVar(&r.to, "to", "", "copy the segments to this `URL`, the new cluster's tier; without parameters it has the source's endpoint and credentials")
	f.StringVar(&r.toConfig, "to-config", "", "like --to, but take the tier from the configuration `file` of a new broker")
	f.BoolVar(&r.takeOver, "take-over", false, "make the source the new cluster's tier")
	f.BoolVar(&r.Force, "force", false, "with --take-over, fence the cluster that owns the source even if it is running")
	f.BoolVar(&r.KeepAll, "keep-all", false, "give the topics that have restored records unlimited retention")
	f.BoolVar(&r.WithoutBackup, "without-backup", false, "restore only topics and records, if the key of the backup is lost")
	f.StringVar(&r.before, "uploaded-before", "", "leave out the segments that were uploaded at this `time` (RFC 3339) or later")
	f.BoolVar(&r.DryRun, "dry-run", false, "report what would be restored, and write nothing")
	f.Int32SliceVar(&r.Brokers, "nodes", nil, "`IDs` of the new cluster's brokers (default: the nodes in the backup, or 1)")
	f.Lookup("nodes").DefValue = "" // or the help would add "(default [])"
	f.Int32SliceVar(&r.Controllers, "controllers", nil, "`IDs` of the new cluster's controllers that are not brokers")
	f.StringVar(&r.Backup, "backup", "", "generation or cluster `ID` of the backup, if the bucket has those of several clusters")
	f.StringVar(&r.ClusterID, "cluster-id", "", "`ID` of the new cluster (default: that of the backup, or a random ID)")
	f.StringSliceVar(&r.Exclude, "exclude", nil, "names or IDs of `topics` to leave out")
	cmd.MarkFlagsMutuallyExclusive("to", "to-config", "take-over")
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		source, target, err := r.tiers(cmd)
		if err != nil {
			return err
		}
		ctx, deadline := limit.start(cmd, "the restore to complete")
		deadline.quiet()
		r.Waiting = func(atMost time.Duration) {
			fmt.Fprintf(cmd.ErrOrStderr(), "a broker of the source has not shut down; watching for up to %v whether it is running\n", atMost)
		}
		out := terminal(cmd.ErrOrStderr())
		if out != nil {
			r.Progress = func(step string, done, total int) {
				fmt.Fprintf(out, "%s%s: %d of %d", render.ClearLine, step, done, total)
			}
		}
		report, err := r.run(ctx, source, target)
		err = deadline.finish(err)
		if out != nil {
			fmt.Fprint(out, render.ClearLine)
		}
		if err != nil {
			return err
		}
		return render.Write(cmd.OutOrStdout(), chosen.format, report, restoreText)
	}
	setExitCodes(cmd, "0 if the cluster was restored, even with missing records; 1 if the restore was rejected or failed; 2 for misuse or a timeout.")
	return cmd
}

// tiers checks the flags, and returns the source and the target. The target is nil without --to and --to-config.
func (r *restoreFlags) tiers(cmd *cobra.Command) (source, target *config.Tier, _ error) {
	for _, name := range []string{"data", "to", "to-config", "backup", "cluster-id", "uploaded-before"} { // usually an unset shell variable
		if f := cmd.Flag(name); f.Changed && f.Value.String() == "" {
			return nil, nil, usagef("--%s is empty: give a value, or leave the flag out", name)
		}
	}
	c, err := r.source.load(cmd)
	if err != nil {
		return nil, nil, err
	}
	if r.before != "" {
		r.UploadedBefore, err = time.Parse(time.RFC3339, r.before)
		if err != nil {
			return nil, nil, usagef("--uploaded-before %q: want a time such as 2026-01-31T12:00:00Z", r.before)
		}
	}
	switch err := config.CheckClusterID(r.ClusterID); {
	case err != nil:
		return nil, nil, usagef("--cluster-id %w", err)
	case slices.ContainsFunc(slices.Concat(r.Brokers, r.Controllers), func(id int32) bool { return id < 0 }):
		return nil, nil, usagef("--nodes or --controllers has a negative ID")
	case r.Force && !r.takeOver:
		return nil, nil, usagef("--force applies only to --take-over")
	case r.Dir == "" && !r.DryRun:
		return nil, nil, usagef("missing flag: want --data or --dry-run")
	case r.to != "":
		if target, err = c.Tier().MovedTo(r.to); err != nil {
			return nil, nil, usagef("--to: %w", err)
		}
	case r.toConfig != "":
		other, err := (&bucketFlags{file: r.toConfig}).load(cmd)
		if err != nil {
			return nil, nil, err
		}
		target = other.Tier()
	case !r.takeOver && !r.DryRun:
		return nil, nil, usagef("missing flag: want --to URL, to copy the segments to a new tier, or --take-over, to let the new cluster use and change the source")
	}
	return c.Tier(), target, nil
}

func (r *restoreFlags) run(ctx context.Context, source, target *config.Tier) (*restore.Report, error) {
	storage, closeSource, err := tiering.Open(ctx, source, broker.Env{})
	if err != nil {
		return nil, err
	}
	defer closeSource()
	r.Source = restore.Bucket{Config: source, Storage: storage}
	if target != nil {
		storage, closeTarget, err := tiering.Open(ctx, target, broker.Env{})
		if err != nil {
			return nil, err
		}
		defer closeTarget()
		r.Target = &restore.Bucket{Config: target, Storage: storage}
	}
	return restore.Run(ctx, r.Options)
}

// restoreLinesMax limits each list in the text of a report.
const restoreLinesMax = 50

// restoreText returns what is missing, followed by the totals and the next step.
func restoreText(r *restore.Report) string {
	var b strings.Builder
	list := func(count int, line func(i int) string) {
		for i := range min(count, restoreLinesMax) {
			b.WriteString(human.Printable(line(i)) + "\n")
		}
		if count > restoreLinesMax {
			fmt.Fprintf(&b, "and %d more, which -o json lists\n", count-restoreLinesMax)
		}
	}
	list(len(r.Warnings), func(i int) string { return "warning: " + r.Warnings[i] })
	list(len(r.Missing), func(i int) string {
		m := r.Missing[i]
		return fmt.Sprintf("missing: %s-%d offsets %d-%d: %s", m.Topic, m.Partition, m.FirstOffset, m.LastOffset, m.Reason)
	})
	list(len(r.MovedOffsets), func(i int) string {
		m := r.MovedOffsets[i]
		return fmt.Sprintf("moved: group %s resumes %s-%d at offset %d instead of %d", m.Group, m.Topic, m.Partition, m.To, m.From)
	})
	list(len(r.Expiring), func(i int) string {
		e := r.Expiring[i]
		return fmt.Sprintf("expiring: %s-%d offsets %d-%d (%s, %s): %s deletes them when the new cluster starts, unless you restore with --keep-all",
			e.Topic, e.Partition, e.FirstOffset, e.LastOffset, human.Count(e.Segments, "segment"), human.Bytes(e.Bytes), e.Setting)
	})
	var segments, aborted int
	var size int64
	for _, p := range r.Partitions {
		segments, aborted, size = segments+p.Segments, aborted+p.AbortedTransactions, size+p.Bytes
	}
	if aborted > 0 {
		fmt.Fprintf(&b, "aborted: %s whose end is not in the bucket\n", human.Count(aborted, "transaction"))
	}
	verb := "restored"
	if r.DryRun {
		verb = "would restore"
	}
	fmt.Fprintf(&b, "%s %s, %s (%s), %s and %s\n", verb, human.Count(r.Topics, "topic"), human.Count(segments, "segment"), human.Bytes(size),
		human.Count(r.Groups, "group"), human.Count(r.ACLs, "ACL"))
	if r.Backup != "" {
		fmt.Fprintf(&b, "backup %s, with the metadata of %s\n", r.Backup, r.BackupTime.Format(time.RFC3339))
	}
	builtIn := config.Default().Defaults()
	for _, key := range slices.Sorted(maps.Keys(r.Defaults)) {
		if r.Defaults[key] != builtIn[key] {
			fmt.Fprintf(&b, "default: %s=%s\n", key, human.Printable(r.Defaults[key]))
		}
	}
	if len(r.Expiring) == 0 {
		b.WriteString("retention deletes none of the restored records now\n")
	}
	list(len(r.Nodes), func(i int) string {
		if r.DryRun {
			return fmt.Sprintf("node %d", r.Nodes[i].ID)
		}
		return fmt.Sprintf("node %d: %s", r.Nodes[i].ID, r.Nodes[i].Dir)
	})
	if !r.DryRun {
		fmt.Fprintf(&b, "start the nodes of cluster %s with the tier %s\n", human.Printable(r.ClusterID), human.Printable(r.Tier))
	}
	return b.String()
}
