package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
)

// backupRestoreFlags are the flags of gregor backup restore.
type backupRestoreFlags struct {
	*restoreFlags
	keys *backupKeys
	time string
}

func backupRestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore URL", Short: "Restore a backup as a new cluster, or some of its topics into a running one", Args: cobra.ExactArgs(1),
		Long: `Build the data directories of a new cluster from the latest backup, another one, or up to a time. The records
keep their offsets. gregor and Apache Kafka can open the directories.

The latest backup is the newest one that covers as much as the earlier ones. If no backup clearly does, or the
newest may be that of a drill, the command asks for --backup.

Groups resume at their offsets in the backup. With --time they resume at those of the last backup before that
time, or at the start of the log, and so they repeat records.

With several nodes, each gets a subdirectory of --data, as for "gregor serve --cluster". Move each one to its
node. Or run the command on each node with --only-node, the same --backup and the same other flags.

--data must be empty. If the command is interrupted, run it again: it continues if the backup, time, topics and
nodes are the same, and otherwise starts over. No node starts on an incomplete directory.

With --topics, the command instead creates those topics in a running gregor cluster. It never changes an existing
topic; --suffix gives the restored ones other names. They are read-only until all are complete.

If restored records are past their retention, or will be within an hour, the command needs --keep-all or --allow-expiry.
If they would get more readers than they had, it needs other ACLs or --allow-wider-access. See docs/backup.md.`,
		Example: `  gregor backup restore /mnt/backups --topics orders --suffix .restored
  gregor backup restore /mnt/backups --dry-run
  gregor backup restore /mnt/backups --data restored --nodes 1
  gregor backup restore s3://backups/prod --data /var/lib/gregor --only-node 2
  gregor backup restore s3://backups/prod --data restored --time 2026-01-31T09:00:00Z --keep-all`,
	}
	r, f := &backupRestoreFlags{restoreFlags: addRestoreFlags(cmd), keys: addBackupKeyFlag(cmd)}, cmd.Flags()
	f.StringVar(&r.Backup, "backup", "", "`ID` of the backup (default: the latest, or the first after --time)")
	f.StringVar(&r.time, "time", "", "end each partition before its first batch after this `time`, such as 2026-01-31T09:00:00Z, or 2h for two hours ago")
	f.BoolVar(&r.AllowExpiry, "allow-expiry", false, "restore even if retention will delete restored records")
	onlyNode := f.Int32("only-node", 0, "write only the directory of the node with this `ID`, directly into --data")
	cmd.MarkFlagsMutuallyExclusive("keep-all", "allow-expiry")
	topics := addTopicRestoreFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := cmp.Or(r.checkSelection(cmd), topics.check(cmd)); err != nil {
			return err
		}
		if r.Archive, err = r.keys.open(args[0]); err != nil {
			return err
		}
		defer r.Archive.Close()
		if topics.patterns != nil {
			return r.toCluster(cmd, topics)
		}
		if f.Changed("only-node") {
			r.OnlyNode = onlyNode
		}
		return r.toDirectory(cmd)
	}
	setExitCodes(cmd, "0 if the backup was restored; 1 if the restore is partial, was rejected or failed; 2 for misuse or a timeout.")
	return cmd
}

// checkSelection checks the flags that apply to every target, and sets r.Time.
func (r *backupRestoreFlags) checkSelection(cmd *cobra.Command) (err error) {
	if err := rejectEmptyFlags(cmd, "data", "backup", "cluster-id", "time"); err != nil || r.time == "" {
		return err
	}
	if r.Time, err = admin.ParseTime(r.time, time.Now()); err != nil {
		return usagef("--time %w", err)
	}
	return nil
}

// toDirectory builds a new cluster in --data.
func (r *backupRestoreFlags) toDirectory(cmd *cobra.Command) error {
	if r.Dir == "" && !r.DryRun {
		return usagef("missing flag: want --data for a new cluster, --topics for a running one, or --dry-run")
	}
	if err := r.checkNodes(); err != nil {
		return err
	}
	defer collectEarly()()
	return r.runAndReport(cmd, func(ctx context.Context) (*restore.Report, error) { return restore.Run(ctx, r.Options) })
}
