package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// backupResponseMax is the size of the largest batch that a backup can read.
const backupResponseMax = 512 << 20

func backupCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create URL", Short: "Back up a running cluster, gregor or Kafka", Args: cobra.ExactArgs(1),
		Long: `Back up a running cluster, gregor or Apache Kafka, with a client's permissions. URL is a folder,
s3://BUCKET/PREFIX or azure://ACCOUNT/CONTAINER/PREFIX. The backup has the record batches as they are, the topic
configs, group offsets, ACLs, quotas and schemas. It has no passwords.

The command copies only what earlier backups at the URL lack, and continues where an interrupted one stopped.
If it cannot read something, or ACLs may hide it, the command lists that, and the backup is partial. A backup with
--topics, --exclude or --skip never replaces one that covers more. See docs/backup.md.`,
		Example: `  gregor backup create backups
  gregor backup create s3://backups/prod --key backup.pem --throttle 50MiB
  gregor backup create backups --topics 'orders*' --skip acls,quotas`,
	}
	var o create.Options
	var skip []string
	var rate string
	f, keys := cmd.Flags(), addBackupKeyFlag(cmd)
	f.StringSliceVar(&o.Topics, "topics", nil, "back up only the topics that match these `patterns`, in which * matches any text")
	f.StringSliceVar(&o.Exclude, "exclude", nil, "leave out the topics that match these `patterns`")
	f.StringSliceVar(&skip, "skip", nil, "leave out these `parts`: groups, acls or quotas")
	f.BoolVar(&o.Full, "full", false, "copy everything, and share no objects with earlier backups")
	f.StringVar(&rate, "throttle", "", "read at most this `size` per second, such as 50MiB")
	beforeRun(cmd, func() (err error) {
		for _, part := range skip {
			if !slices.Contains([]string{"groups", "acls", "quotas"}, part) {
				return fmt.Errorf("--skip %q: want groups, acls or quotas", part)
			}
		}
		o.SkipGroups, o.SkipACLs, o.SkipQuotas = slices.Contains(skip, "groups"), slices.Contains(skip, "acls"), slices.Contains(skip, "quotas")
		if f.Changed("throttle") {
			o.BytesPerSecond, err = human.ParseBytes(rate)
		}
		if err != nil || f.Changed("throttle") && o.BytesPerSecond <= 0 {
			return fmt.Errorf("--throttle %q: want a size above 0, such as 50MiB", rate)
		}
		return rejectEmptyFlags(cmd, "topics")
	})
	adminCommand(cmd, func(c *call) (err error) {
		if o.Repository, err = keys.open(c.args[0]); err != nil {
			return err
		}
		defer o.Repository.Close()
		from := c.client.SourceOptions()
		from.ClientID, from.ResponseMax = "gregor-backup", backupResponseMax
		o.Cluster = source.New(from)
		defer o.Cluster.Close()
		defer collectEarly()()
		c.unlimited("the backup to complete")
		if isTerminal(cmd.ErrOrStderr()) {
			o.Progress = func(bytes int64) { c.progress("written: " + human.Bytes(bytes)) }
		}
		result, err := create.Run(c.ctx, o)
		if err != nil {
			return err
		}
		if len(result.Unread) == 0 {
			reportBackup(c, &o, result)
		}
		if err := write(c, backupCreateText, result); err != nil || len(result.Unread) == 0 {
			return err
		}
		return reportedError{finding("the backup is partial")}
	})
	setExitCodes(cmd, "0 if the backup is complete, 1 if it is partial or has failed, 2 for misuse, or if the cluster or the store did not respond in time.")
	return cmd
}

// backupReportTimeout limits the report to the cluster, because the backup itself may have no time limit.
const backupReportTimeout = 30 * time.Second

// reportBackup lets the cluster notice when its backups stop. A failure is a warning, because the backup is complete.
func reportBackup(c *call, o *create.Options, result *create.Result) {
	ctx, cancel := context.WithTimeout(c.ctx, backupReportTimeout)
	defer cancel()
	selective := len(o.Topics) > 0 && !slices.Contains(o.Topics, "*")
	err := c.client.ReportBackup(ctx, extension.BackupReport{Selective: selective})
	// A user who backs up only its own topics is not expected to have rights on the cluster.
	isExpected := selective && admin.Denied(err)
	if err != nil && !isExpected {
		result.Warnings = append(result.Warnings,
			"the cluster has not recorded this backup, and may report it as overdue: "+err.Error())
	}
}

func backupCreateText(r *create.Result) string {
	var b strings.Builder
	writeLines(&b, "warning: ", r.Warnings)
	writeLines(&b, "not read: ", r.Unread)
	fmt.Fprintf(&b, "backup %s is %s: %s, %s and %s; %s, of which %s is new\n", r.ID, r.State, human.Count(r.Topics, "topic"),
		human.Count(r.Partitions, "partition"), human.Count(r.Groups, "group"), human.Bytes(r.Bytes), human.Bytes(r.AddedBytes))
	return b.String()
}
