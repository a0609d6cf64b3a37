package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/vfs"
)

// restoreFlags are the flags that gregor backup restore and gregor tier restore share.
type restoreFlags struct {
	restore.Options
	output *output
	limit  *timeout
}

func addRestoreFlags(cmd *cobra.Command) *restoreFlags {
	r, f := &restoreFlags{FS: vfs.OS, Random: random.Host("restore"), Now: time.Now}, cmd.Flags()
	f.StringVarP(&r.Dir, "data", "d", "", "new data `directory`")
	f.BoolVar(&r.KeepAll, "keep-all", false, "give the topics that have restored records unlimited retention")
	addWiderAccessFlag(f, &r.AllowWiderAccess)
	f.BoolVar(&r.DryRun, "dry-run", false, "report what would be restored, and write nothing")
	f.Int32SliceVar(&r.Brokers, "nodes", nil, "`IDs` of the new cluster's brokers (default: the nodes in the backup, or 1)")
	f.Int32SliceVar(&r.Controllers, "controllers", nil, "`IDs` of the new cluster's controllers that are not brokers")
	f.Lookup("nodes").DefValue, f.Lookup("controllers").DefValue = "", "" // or the help would add "(default [])"
	f.StringVar(&r.ClusterID, "cluster-id", "", "`ID` of the new cluster (default: that of the backup, or a random ID)")
	f.StringSliceVar(&r.Exclude, "exclude", nil, "names or IDs of `topics` to leave out")
	r.output, r.limit = addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	return r
}

// rejectEmptyFlags rejects a flag with an empty value, which is usually an unset shell variable.
func rejectEmptyFlags(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		f := cmd.Flag(name)
		if f.Changed && (f.Value.String() == "" || f.Value.String() == "[]") {
			return usagef("--%s is empty: give a value, or leave the flag out", name)
		}
	}
	return nil
}

// checkNodes checks the flags that describe the new cluster.
func (r *restoreFlags) checkNodes() error {
	if err := config.CheckClusterID(r.ClusterID); err != nil {
		return usagef("--cluster-id %w", err)
	}
	if slices.ContainsFunc(slices.Concat(r.Brokers, r.Controllers), func(id int32) bool { return id < 0 }) {
		return usagef("--nodes or --controllers has a negative ID")
	}
	return nil
}

// runAndReport runs a restore with the timeout and a progress line, and prints its report.
func (r *restoreFlags) runAndReport(cmd *cobra.Command, run func(context.Context) (*restore.Report, error)) error {
	ctx, deadline := r.limit.start(cmd, "the restore to complete")
	deadline.quiet()
	progress, clearProgress := progressLine(cmd)
	r.Progress = func(step string, done, total int) { progress("%s: %d of %d", step, done, total) }
	report, err := run(ctx)
	clearProgress()
	if err := deadline.finish(err); err != nil {
		return err
	}
	if err := render.Write(cmd.OutOrStdout(), r.output.format, report, restoreText); err != nil {
		return err
	}
	return checkWhole(report.Partial, report.Backup)
}

// checkWhole returns the error of a restore from a partial backup, whose report names the gaps.
func checkWhole(partial bool, backup string) error {
	if !partial {
		return nil
	}
	return finding("the restore is partial, because backup " + backup + " lacks what the warnings name; repeating it changes nothing")
}

// progressLine returns functions that replace and remove the last line of standard error, if that is a terminal.
func progressLine(cmd *cobra.Command) (show func(format string, args ...any), remove func()) {
	out := terminal(cmd.ErrOrStderr())
	show = func(format string, args ...any) {
		if out != nil {
			fmt.Fprint(out, render.ClearLine, fmt.Sprintf(format, args...))
		}
	}
	return show, func() { show("") }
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
		return fmt.Sprintf("expiring: %s-%d offsets %d-%d (%s, %s): %s deletes them within a day in the new cluster, unless you restore with --keep-all",
			e.Topic, e.Partition, e.FirstOffset, e.LastOffset, human.Count(e.Segments, "segment"), human.Bytes(e.Bytes), e.Setting)
	})
	var segments, aborted, interrupted int
	var size int64
	for _, p := range r.Partitions {
		segments, aborted, size = segments+p.Segments, aborted+p.AbortedTransactions, size+p.Bytes
		interrupted += min(p.AbortedTransactions, 1)
	}
	if aborted > 0 && r.Tier == "" {
		fmt.Fprintf(&b, "aborted: the open transactions of %s\n", human.Count(interrupted, "partition"))
	} else if aborted > 0 {
		fmt.Fprintf(&b, "aborted: %s whose end is not in the bucket\n", human.Count(aborted, "transaction"))
	}
	if r.ResumedBytes > 0 {
		fmt.Fprintf(&b, "continued an interrupted restore, which had written %s\n", human.Bytes(r.ResumedBytes))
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
	if !r.DryRun && r.Tier == "" {
		fmt.Fprintf(&b, "start the nodes of cluster %s with their usual configuration; each one, also a dedicated controller (--controllers), needs a restored directory\n", human.Printable(r.ClusterID))
	} else if !r.DryRun {
		fmt.Fprintf(&b, "start the nodes of cluster %s with the tier %s\n", human.Printable(r.ClusterID), human.Printable(r.Tier))
	}
	return b.String()
}
