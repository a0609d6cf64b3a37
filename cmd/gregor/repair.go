package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/repair"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/vfs"
)

// errNotWhole makes gregor repair exit with 1. The details are on standard output.
const errNotWhole = finding("offsets are lost, or problems remain that the command cannot repair")

// repairFlags are the flags of gregor repair.
type repairFlags struct {
	repair.Options
	from, keys []string
	backup     string

	repositories []*archive.Repository // those that from names
}

func repairDirsCommand() *cobra.Command {
	r := new(repairFlags)
	cmd := &cobra.Command{
		Use:   "repair DIR...",
		Short: "Repair the corrupt files of a stopped broker's log directories",
		Long: `Repair the log directories of a stopped broker, so that gregor or Apache Kafka starts on them and keeps every
intact record. The command prints its plan, and changes nothing without --execute. Name all of the broker's
log directories, and its metadata.log.dir.

It rebuilds indexes, producer snapshots and checkpoints. It takes corrupt or missing batches from the replica or
backup that --from names. Otherwise it lists their offsets as lost, and never assigns them again. Corrupt
bytes move to .aside files in the partition's directory. If the command is interrupted, run it again.

A running gregor cluster repairs corrupt batches from its other replicas by itself. For the replicas of a lost
broker, see "gregor cluster repair" instead. docs/rescue.md#repair-a-log-directory has the details.`,
		Example: `  gregor repair gregor-data
  gregor repair /disk1/kafka /disk2/kafka --from /mnt/broker2 --execute
  gregor repair gregor-data --from s3://backups/prod --execute`,
		Args: cobra.MinimumNArgs(1),
	}
	f := cmd.Flags()
	f.StringArrayVar(&r.from, "from", nil, "take batches from this `source`: a log directory or partition directory of another replica, or the folder or URL of backups; can be repeated")
	f.StringVar(&r.backup, "backup", "", "`ID` of the backup to use (default: the latest)")
	f.StringArrayVar(&r.keys, "key", nil, "PEM `file` with the RSA private key of encrypted backups; can be repeated")
	f.BoolVar(&r.EndTransactions, "end-transactions", false, "write a marker for each transaction whose marker is lost, as Kafka needs it, and abort those that are undecided")
	addExecuteFlags("carry out the plan", cmd)
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	cmd.RunE = func(cmd *cobra.Command, dirs []string) error {
		if slices.Contains(dirs, "") || slices.Contains(r.from, "") {
			return usagef("a directory or --from is empty: give a path")
		}
		ctx, deadline := limit.start(cmd, "the repair to complete")
		deadline.quiet()
		report, err := r.run(ctx, approval{cmd, deadline}, dirs)
		err = deadline.finish(err)
		if report != nil {
			err = cmp.Or(err, render.Write(cmd.OutOrStdout(), chosen.format, report, repairResultText))
		}
		switch {
		case errors.Is(err, context.Canceled) && report != nil:
			fmt.Fprintln(cmd.ErrOrStderr(), "the repair was interrupted; repeat the command before you start a broker")
		case err == nil && !report.Complete():
			return errNotWhole
		}
		return err
	}
	setExitPolicy(cmd, oneIfFound, "0 if nothing is lost and nothing is left to do after the plan, 1 if offsets are lost or a problem remains, "+
		"2 for misuse, a directory in use, or a repair that could not be completed.")
	return cmd
}

// run returns the plan, or with --execute its result.
func (r *repairFlags) run(ctx context.Context, a approval, dirs []string) (_ *repair.Report, err error) {
	defer func() {
		for _, repository := range r.repositories {
			repository.Close()
		}
	}()
	if err := r.openSources(ctx); err != nil {
		return nil, err
	}
	r.DryRun = !isSet(a.cmd, "execute")
	clearProgress := func() {}
	if out := terminal(a.cmd.ErrOrStderr()); out != nil {
		r.Progress = func(p check.Progress) { showProgress(out, p) }
		clearProgress = func() { fmt.Fprint(out, render.ClearLine) }
	}
	defer clearProgress()
	work, err := repair.New(ctx, dirs, r.Options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, work.Close()) }()
	if r.DryRun {
		return work.Plan, nil
	}
	if len(work.Plan.Steps) > 0 {
		clearProgress()
		err = a.confirm(repairText(work.Plan))
	}
	if err != nil {
		return nil, err
	}
	return work.Execute(ctx)
}

func (r *repairFlags) openSources(ctx context.Context) error {
	for _, from := range r.from {
		sources, err := r.openSource(ctx, from)
		if err != nil {
			return fmt.Errorf("--from: %w", err)
		}
		r.Sources = append(r.Sources, sources...)
	}
	if len(r.repositories) == 0 && (r.backup != "" || len(r.keys) > 0) {
		return usagef("--backup and --key apply only if --from names the folder or URL of backups")
	}
	return nil
}

func (r *repairFlags) openSource(ctx context.Context, from string) ([]repair.Source, error) {
	manifests, _ := vfs.OS.ReadDir(filepath.Join(from, "backups")) // most directories have none
	isURL := strings.Contains(from, "://") || strings.HasPrefix(from, "file:")
	if !isURL && len(manifests) == 0 {
		return repair.DirSources(vfs.OS, from)
	}
	repository, err := archive.Open(archive.Options{URL: from, KeyFiles: r.keys, Dial: new(net.Dialer).DialContext})
	if err != nil {
		return nil, err
	}
	r.repositories = append(r.repositories, repository)
	source, err := repair.BackupSource(ctx, repository, r.backup)
	return []repair.Source{source}, err
}

func repairResultText(r *repair.Report) string {
	if !r.Executed && len(r.Steps) > 0 {
		return repairText(r) + notExecuted + "\n"
	}
	return repairText(r)
}

// repairText returns the steps, their effect on the offsets, what is left to the operator, and a line of totals.
func repairText(r *repair.Report) string {
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(human.Printable(fmt.Sprintf(format, args...)) + "\n") }
	for _, s := range r.Steps {
		line("%s: %s: %s", s.Action, s.File, s.Detail)
	}
	var restored, lost int64
	for _, o := range r.Restored {
		restored += o.Last - o.First + 1
	}
	for _, o := range r.Lost {
		lost += o.Last - o.First + 1
		line("lost: %s: offsets %d-%d", o.Dir, o.First, o.Last)
	}
	for _, w := range r.Warnings {
		line("warning: %s", w)
	}
	for _, p := range r.Unresolved {
		line("unresolved: %s: %s", p.File, p.Message)
		line("  %s", p.Remedy)
	}
	if len(r.Steps) == 0 && r.Complete() {
		line("%s: nothing to repair", human.Count(r.Partitions, "partition"))
		return b.String()
	}
	line("%s: %s, %s restored, %s lost, %s left", human.Count(r.Partitions, "partition"), human.Count(len(r.Steps), "step"),
		human.Count(restored, "offset"), human.Count(lost, "offset"), human.Count(len(r.Unresolved), "problem"))
	return b.String()
}
