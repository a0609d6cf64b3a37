package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
)

// tierRestoreFlags are the flags of gregor tier restore.
type tierRestoreFlags struct {
	*restoreFlags
	source       *bucketFlags
	to, toConfig string
	before       string
	takeOver     bool
}

func tierRestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore", Short: "Build the data directories of a new cluster from a bucket", Args: cobra.NoArgs,
		Long: `Build the data directories of a new cluster from a bucket, after the disks of a cluster were lost. The new
cluster has the topics, configs, ACLs and group offsets of the bucket's backup, and every uploaded record. The
command reports what is missing. A bucket that Apache Kafka wrote has no backup, and gives only topics and records.
A restore that cannot use the bucket's backup loses its ACLs, so it needs --allow-wider-access.

With --to, the command copies the segments to the new cluster's own tier, and only reads the source. With
--take-over it copies nothing, and the new cluster uploads to the source and deletes from it. That fences the lost
cluster, and is rejected while that cluster is running.

Only settings that the lost cluster had delete records. The command lists the records that they will delete at once.

With several nodes, each gets a subdirectory of --data, as for "gregor serve --cluster". Move each one to its
node. They are small, because the records stay in the tier. --data must be empty. If the command is interrupted,
run it again; it does not copy a segment twice. See docs/rescue.md.`,
		Example: `  gregor tier restore --tier s3://logs/prod --dry-run
  gregor tier restore --tier s3://logs/prod --to s3://logs/drill --data drill --nodes 1
  gregor tier restore --config server.properties --take-over --data restored`,
	}
	r := &tierRestoreFlags{restoreFlags: addRestoreFlags(cmd), source: addBucketFlags(cmd)}
	f := cmd.Flags()
	f.StringVar(&r.to, "to", "", "copy the segments to this `URL`, the new cluster's tier; without parameters it has the source's endpoint and credentials")
	f.StringVar(&r.toConfig, "to-config", "", "like --to, but take the tier from the configuration `file` of a new broker")
	f.BoolVar(&r.takeOver, "take-over", false, "make the source the new cluster's tier")
	f.BoolVar(&r.Force, "force", false, "with --take-over, fence the cluster that owns the source even if it is running")
	f.BoolVar(&r.WithoutBackup, "without-backup", false, "restore only topics and records, if the key of the backup is lost")
	f.StringVar(&r.before, "uploaded-before", "", "leave out the segments that were uploaded at this `time` or later")
	f.StringVar(&r.Backup, "backup", "", "generation or cluster `ID` of the backup, if the bucket has those of several clusters")
	cmd.MarkFlagsMutuallyExclusive("to", "to-config", "take-over")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		source, target, err := r.tiers(cmd)
		if err != nil {
			return err
		}
		r.Waiting = func(atMost time.Duration) {
			fmt.Fprintf(cmd.ErrOrStderr(), "a broker of the source has not shut down; watching for up to %v whether it is running\n", atMost)
		}
		return r.runAndReport(cmd, func(ctx context.Context) (*restore.Report, error) { return r.run(ctx, source, target) })
	}
	setExitCodes(cmd, "0 if the cluster was restored, even with missing records; 1 if the restore was rejected or failed; 2 for misuse or a timeout.")
	return cmd
}

// tiers checks the flags, and returns the source and the target. The target is nil without --to and --to-config.
func (r *tierRestoreFlags) tiers(cmd *cobra.Command) (source, target *config.Tier, _ error) {
	if err := rejectEmptyFlags(cmd, "data", "to", "to-config", "backup", "cluster-id", "uploaded-before"); err != nil {
		return nil, nil, err
	}
	c, err := r.source.load(cmd)
	if err != nil {
		return nil, nil, err
	}
	if r.before != "" {
		r.UploadedBefore, err = admin.ParseTime(r.before, time.Now())
		if err != nil {
			return nil, nil, usagef("--uploaded-before %w", err)
		}
	}
	if err := r.checkNodes(); err != nil {
		return nil, nil, err
	}
	switch {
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

func (r *tierRestoreFlags) run(ctx context.Context, source, target *config.Tier) (*restore.Report, error) {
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
