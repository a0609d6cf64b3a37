package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func backupCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "backup", Short: "Back up a running cluster to a folder, S3 or Azure, and restore it"}
	cmd.AddCommand(backupCreateCommand(), backupListCommand(), backupDescribeCommand(), backupVerifyCommand(), backupPruneCommand(), backupRestoreCommand())
	for _, sub := range cmd.Commands() {
		annotate(sub, scheduledKey, "true")
	}
	return cmd
}

// collectEarly makes the garbage collector run before the heap has doubled, until the returned function is called. Most of
// the heap of a backup or restore is a few large buffers, which cost a collection nothing.
func collectEarly() (undo func()) {
	before := debug.SetGCPercent(20)
	return func() { debug.SetGCPercent(before) }
}

// backupKeys is the value of --key.
type backupKeys struct {
	cmd   *cobra.Command
	files []string
}

func addBackupKeyFlag(cmd *cobra.Command) *backupKeys {
	k := &backupKeys{cmd: cmd}
	cmd.Flags().StringArrayVar(&k.files, "key", nil, "PEM `file` with the RSA private key of encrypted backups; can be repeated, and the first one encrypts")
	return k
}

// open returns the repository at a URL. The caller must close it.
func (k *backupKeys) open(url string) (*archive.Repository, error) {
	progress, _ := progressLine(k.cmd)
	waiting := func(err error) { progress("waiting for the store: %s\n", human.ErrorLine(err)) }
	r, err := archive.Open(archive.Options{URL: url, KeyFiles: k.files, Dial: new(net.Dialer).DialContext, Waiting: waiting})
	if err != nil {
		return nil, usageError{err}
	}
	return r, nil
}

// onRepository makes cmd open the repository of its first argument, and print the result of do. If do returns an error
// with a result, the result is printed too.
func onRepository[T any](cmd *cobra.Command, keys *backupKeys, text func(*T) string, do func(context.Context, *archive.Repository, *deadline) (*T, error)) {
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := keys.open(args[0])
		if err != nil {
			return err
		}
		defer r.Close()
		ctx, deadline := limit.start(cmd, r.URL())
		result, err := do(ctx, r, deadline)
		err = deadline.finish(err)
		if result == nil {
			return err
		}
		if err := render.Write(cmd.OutOrStdout(), chosen.format, *result, func(T) string { return text(result) }); err != nil {
			return err
		}
		return err
	}
}

func backupListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list URL", Short: "List the backups in a folder or bucket",
		Long: `List the backups in a folder or bucket, the oldest first. The command needs no key and reads no records; use
"gregor backup verify" to check those.

A backup is complete, partial if it lacks something that could not be read, unfinished if it is running or was
interrupted, or unreadable if its manifest is lost. ADDED is the part of SIZE that no earlier backup had. SCOPE
is "all", or else is the same for backups with the same --topics, --exclude and --skip.`,
		Example: "  gregor backup list /mnt/backups\n  gregor backup list s3://backups/prod -o json",
	}
	onRepository(cmd, addBackupKeyFlag(cmd), backupListText, func(ctx context.Context, r *archive.Repository, _ *deadline) (*[]*archive.Entry, error) {
		list, err := r.List(ctx)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, fmt.Errorf("%s has no backup", r.URL())
		}
		for _, e := range list {
			if e.Problem != "" {
				err = reportedError{finding(e.Problem)}
			}
		}
		return &list, err
	})
	setExitCodes(cmd, "0 on success, 1 if there is no backup or one cannot be read, 2 for misuse or a timeout.")
	return cmd
}

func backupListText(list *[]*archive.Entry) string {
	var problems strings.Builder
	rows := [][]string{{"ID", "TIME", "STATE", "TOPICS", "GROUPS", "SIZE", "ADDED", "KEY", "SCOPE"}}
	for _, e := range *list {
		totals := []string{"-", "-", "-", "-", "-", "-"}
		if e.State == archive.Complete || e.State == archive.Partial {
			key := human.Printable(e.KeyID)
			if key == "" {
				key = "none"
			}
			scope := cmp.Or(human.Printable(e.Series.Scope), "unknown")
			totals = []string{fmt.Sprint(e.Topics), fmt.Sprint(e.Groups), human.Bytes(e.Bytes), human.Bytes(e.AddedBytes), key, scope}
		}
		rows = append(rows, append([]string{e.ID, e.Time.UTC().Format(time.RFC3339), string(e.State)}, totals...))
		if e.Problem != "" {
			fmt.Fprintf(&problems, "problem: %s\n", human.Printable(e.Problem))
		}
		writeLines(&problems, "warning: ", e.Warnings)
	}
	return render.Align(rows) + problems.String()
}

func backupDescribeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "describe URL", Short: "Show the topics of a backup with their time ranges, and its groups",
		Long: `Show the topics and groups of the backup that a restore would choose, or of another one. The command reads no
records.

OLDEST and NEWEST are the timestamps of the batches in a topic's objects. An object can begin with records that
the cluster had already deleted.`,
		Example: "  gregor backup describe /mnt/backups\n  gregor backup describe s3://backups/prod --backup 20260131T120000Z-3fa85f64 -o json",
	}
	id := cmd.Flags().String("backup", "", "`ID` of the backup (default: the latest)")
	onRepository(cmd, addBackupKeyFlag(cmd), backupDescribeText, func(ctx context.Context, r *archive.Repository, _ *deadline) (*archive.Description, error) {
		if err := rejectEmptyFlags(cmd, "backup"); err != nil {
			return nil, err
		}
		return r.Describe(ctx, *id)
	})
	setExitCodes(cmd, "0 on success, 1 if the backup does not exist or cannot be read, 2 for misuse or a timeout.")
	return cmd
}

func backupDescribeText(d *archive.Description) string {
	var b strings.Builder
	fmt.Fprintf(&b, "backup %s of cluster %s is %s, and was taken at %s\n", d.ID, human.Printable(d.ClusterID), d.State, d.Time.UTC().Format(time.RFC3339))
	if d.Scope != nil {
		writeLines(&b, "--topics ", d.Scope.Topics)
		writeLines(&b, "--exclude ", d.Scope.Exclude)
		writeLines(&b, "--skip ", d.Scope.Skip)
	}
	rows := [][]string{{"TOPIC", "PARTITIONS", "OFFSETS", "SIZE", "OLDEST", "NEWEST"}}
	for _, t := range d.Contents {
		oldest, newest := "-", "-"
		if !t.Newest.IsZero() {
			oldest, newest = t.Oldest.Format(time.RFC3339), t.Newest.Format(time.RFC3339)
		}
		rows = append(rows, []string{t.Name, fmt.Sprint(t.Partitions), fmt.Sprint(t.Offsets), human.Bytes(t.Bytes), oldest, newest})
	}
	b.WriteString(render.Align(rows))
	writeLines(&b, "group: ", d.GroupIDs)
	writeLines(&b, "warning: ", d.Warnings)
	writeLines(&b, "not read: ", d.Unread)
	return b.String()
}

func backupVerifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify URL", Short: "Read every object of the backups, and name those that are missing or corrupt",
		Long: `Read every object of all finished backups, or of one, and name those that are missing or corrupt. An object that
several backups share is read once. The command checks the checksums of the objects and of their batches, and
never writes. It also names the objects in an archive storage class, which a restore cannot read.

After a finding, take a new backup with "gregor backup create --full", because an incremental one would share
the corrupt objects.`,
		Example: "  gregor backup verify /mnt/backups\n  gregor backup verify s3://backups/prod --backup 20260131T120000Z-3fa85f64 --key backup.pem",
	}
	id := cmd.Flags().String("backup", "", "verify only the backup with this `ID`")
	onRepository(cmd, addBackupKeyFlag(cmd), backupVerifyText, func(ctx context.Context, r *archive.Repository, d *deadline) (*archive.Verification, error) {
		d.quiet()
		progress, clearProgress := progressLine(cmd)
		defer clearProgress()
		v, err := r.Verify(ctx, *id, func(objects int, bytes int64) {
			progress("read %s (%s)", human.Count(objects, "object"), human.Bytes(bytes))
		})
		if err == nil && len(v.Problems) > 0 {
			err = reportedError{finding("objects are missing or corrupt")}
		}
		return v, err
	})
	setExitCodes(cmd, "0 if every object is intact, 1 if one is missing, corrupt or archived, 2 for misuse or if the check could not be completed.")
	cmd.Annotations[exitPolicyKey] = string(oneIfFound)
	return cmd
}

func backupVerifyText(v *archive.Verification) string {
	var b strings.Builder
	writeLines(&b, "warning: ", v.Warnings)
	for _, p := range v.Problems {
		fmt.Fprintf(&b, "%s: %s\n", human.Printable(p.Object), human.Printable(p.Problem))
	}
	for _, c := range v.Backups {
		switch {
		case !c.Restorable:
			fmt.Fprintf(&b, "backup %s cannot be restored completely\n", c.ID)
		case len(c.Gaps) > 0:
			fmt.Fprintf(&b, "backup %s can be restored, but is partial\n", c.ID)
		default:
			fmt.Fprintf(&b, "backup %s can be restored\n", c.ID)
		}
		writeLines(&b, "  not read: ", c.Gaps)
	}
	fmt.Fprintf(&b, "read %s (%s), and found %s\n", human.Count(v.Objects, "data object"), human.Bytes(v.Bytes), human.Count(len(v.Problems), "problem"))
	return b.String()
}

// writeLines writes a line for each of the first items.
func writeLines[T any](b *strings.Builder, prefix string, items []T) {
	for _, item := range items[:min(len(items), restoreLinesMax)] {
		b.WriteString(prefix + human.Printable(fmt.Sprint(item)) + "\n")
	}
	if len(items) > restoreLinesMax {
		fmt.Fprintf(b, "and %d more, which -o json lists\n", len(items)-restoreLinesMax)
	}
}

// keepWithin is the value of --keep-within.
type keepWithin struct{ policy *archive.Policy }

func (keepWithin) Type() string { return "duration" }

func (k keepWithin) String() string {
	if k.policy.KeepWithin == 0 {
		return "0"
	}
	return k.policy.KeepWithin.String()
}

func (k keepWithin) Set(text string) error {
	age, ok := admin.ParseAge(text)
	if !ok || age == 0 {
		return errors.New("want a duration above 0 in hours, days or weeks, such as 36h, 30d or 8w")
	}
	const monthsMax = 120 // a larger number can only mean minutes
	// Other backup tools read 6m as months. As minutes, it would delete nearly all backups.
	mayBeMonths := strings.TrimLeft(text, "0123456789") == "m" && age <= monthsMax*time.Minute
	if mayBeMonths {
		n := int64(age.Minutes())
		return fmt.Errorf("that can mean months or minutes: write %dd for months, or 0h%dm for minutes", 31*n, n)
	}
	k.policy.KeepWithin = age
	return nil
}

func backupPruneCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "prune URL", Short: "Delete old backups, and the objects that no other backup uses",
		Long: `Delete old backups, and the objects that no other backup uses. A backup stays if any --keep flag keeps it.
Days, weeks and months are those in UTC that have a backup. A backup replaces an earlier one only if it is of
the same cluster and covers as much, so a partial or empty backup, a drill's, or one of some topics never replaces
a complete one. A backup with records or group offsets that a later backup reports as lost also stays, until you
name it with --delete.

The command deletes nothing unless it has read the manifest of every backup that stays. It may run during a
backup, and can be repeated after an interruption.`,
		Example: "  gregor backup prune /mnt/backups --keep 7\n  gregor backup prune s3://backups/prod --keep-within 2d --keep-daily 14 --keep-monthly 6 --dry-run",
	}
	var policy archive.Policy
	f := cmd.Flags()
	f.IntVar(&policy.Keep, "keep", 0, "keep this `number` of the newest backups")
	f.Var(keepWithin{&policy}, "keep-within", "keep the backups of this duration before the newest one, such as 36h or 30d")
	f.IntVar(&policy.KeepDaily, "keep-daily", 0, "keep the last backup of this `number` of days")
	f.IntVar(&policy.KeepWeekly, "keep-weekly", 0, "keep the last backup of this `number` of weeks")
	f.IntVar(&policy.KeepMonthly, "keep-monthly", 0, "keep the last backup of this `number` of months")
	f.StringSliceVar(&policy.Delete, "delete", nil, "delete the backups with these `IDs`")
	cmd.MarkFlagsOneRequired("keep", "keep-within", "keep-daily", "keep-weekly", "keep-monthly", "delete")
	addChangeFlags(cmd)
	onRepository(cmd, addBackupKeyFlag(cmd), backupPruneText, func(ctx context.Context, r *archive.Repository, d *deadline) (*archive.Pruning, error) {
		for _, name := range []string{"keep", "keep-daily", "keep-weekly", "keep-monthly"} {
			if n, _ := f.GetInt(name); f.Changed(name) && n < 1 {
				return nil, usagef("--%s must be above 0", name)
			}
		}
		a := approval{cmd, d}
		if a.interactive() && !a.dryRun() {
			plan, err := r.Prune(ctx, policy, true)
			if err == nil {
				err = a.confirm(backupPruneText(plan))
			}
			if err != nil {
				return nil, err
			}
			policy = archive.Policy{Delete: plan.Deleted} // a backup may have finished meanwhile
		}
		return r.Prune(ctx, policy, a.dryRun())
	})
	setExitCodes(cmd, "0 on success, 1 if the prune was rejected or failed, 2 for misuse or a timeout.")
	return cmd
}

func backupPruneText(p *archive.Pruning) string {
	var b strings.Builder
	verb := "deleted"
	if p.DryRun {
		verb = "would delete"
	}
	writeLines(&b, verb+" backup ", p.Deleted)
	writeLines(&b, "warning: ", p.Warnings)
	if len(p.Uncovered) > 0 {
		fmt.Fprintf(&b, "keeping %s longer, because later ones cover less or are of another cluster; to give them up, prune with --delete %s\n",
			human.Count(len(p.Uncovered), "backup"), strings.Join(p.Uncovered, ","))
	}
	if len(p.Immutable) > 0 {
		fmt.Fprintf(&b, "keeping %s that the store does not permit deleting yet: %s\n",
			human.Count(len(p.Immutable), "backup"), strings.Join(p.Immutable, ","))
	}
	if p.ImmutableObjects > 0 {
		fmt.Fprintf(&b, "keeping %s that the store does not permit deleting yet\n", human.Count(p.ImmutableObjects, "unused data object"))
	}
	for _, h := range p.Held {
		fmt.Fprintf(&b, "warning: keeping backup %[1]s, because it has what backup %[2]s reports as lost; "+
			"restore what you need, and once a later backup is complete, prune with --delete %[1]s\n",
			human.Printable(h.ID), human.Printable(h.ReportedBy))
	}
	fmt.Fprintf(&b, "%s %s and %s (%s), keeping %s\n", verb, human.Count(len(p.Deleted), "backup"), human.Count(p.Objects, "data object"),
		human.Bytes(p.Bytes), human.Count(len(p.Kept), "backup"))
	return b.String()
}
