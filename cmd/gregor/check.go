package main

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// errCorrupt makes gregor check exit with 1. The findings themselves are on standard output.
const errCorrupt = finding("found corrupt or missing data; for a stopped broker, \"gregor repair DIR\" shows what can be repaired")

// checkWait is the delay before a finding is checked again, because a running broker may have been writing that file.
const checkWait = 2 * time.Second

func checkCommand() *cobra.Command {
	o := check.Options{Workers: runtime.GOMAXPROCS(0), Wait: checkWait}
	var quiet bool
	cmd := &cobra.Command{
		Use:   "check DIR...",
		Short: "Check log directories for corrupt data, without a broker",
		Long: `Check log directories, or single partition directories, for corrupt or missing data. The command verifies
batches, checksums, records, offsets, indexes, leader epochs, snapshots and checkpoints, and that they
are consistent with each other. If a broker has several log directories, name all of them, so that
they can be compared. A directory that holds the log directories of several nodes, as after
"gregor serve --cluster 3", stands for all of them. For a tiered partition, the command checks that
__remote_log_metadata lists the offsets below the first local segment; "gregor tier check" checks the bucket.

It works offline, takes no lock and never writes. It can also run while a broker is using the
directory: files that change during the check are checked again.

Each finding names a file, a byte position and an offset. The severity "damage" means that bytes are
corrupt or lost. The severity "note" marks the remains of an unclean shutdown, such as a partial batch
or a stale index, which the broker will truncate or rebuild at its next startup. "gregor repair" repairs
the directories of a stopped broker.`,
		Example: `  gregor check gregor-data
  gregor check /disk1/kafka /disk2/kafka
  gregor check gregor-data/orders-0 --json`,
		Args: cobra.MinimumNArgs(1),
	}
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	cmd.Flag("json").Usage = "print one JSON object per finding and line, like -o jsonl"
	cmd.RunE = func(cmd *cobra.Command, dirs []string) error {
		ctx, deadline := limit.start(cmd, "the check to complete")
		deadline.quiet()
		if out := terminal(cmd.ErrOrStderr()); out != nil {
			o.Progress = func(p check.Progress) { showProgress(out, p) }
		}
		report, err := check.Dirs(ctx, dirs, o)
		err = deadline.finish(err)
		if o.Progress != nil {
			fmt.Fprint(cmd.ErrOrStderr(), render.ClearLine)
		}
		if err == nil || report.Partitions+len(report.Findings) > 0 {
			err = cmp.Or(err, newCheckResult(report, quiet).write(cmd.OutOrStdout(), *chosen))
		}
		if err == nil && report.Damaged() > 0 {
			return errCorrupt
		}
		return err
	}
	setExitPolicy(cmd, oneIfFound, "0 if nothing is corrupt, 1 if something is, 2 if the command was used incorrectly or could not read everything.")
	f := cmd.Flags()
	f.IntVarP(&o.Workers, "workers", "w", o.Workers, "number of partitions to check concurrently (default: the number of CPUs)")
	f.Lookup("workers").DefValue = "0" // keeps the CPU count of this machine out of the help text
	f.BoolVar(&o.Shallow, "shallow", false, "do not decode the records of batches whose checksum is correct")
	f.BoolVarP(&quiet, "quiet", "q", false, "leave out findings of severity note")
	return cmd
}

// A checkResult is the output of gregor check.
type checkResult struct {
	Partitions int             `json:"partitions"`
	Bytes      int64           `json:"bytes"`
	Damaged    int             `json:"damaged"`
	Notes      int             `json:"notes"`
	Findings   []check.Finding `json:"findings"`
	elapsed    time.Duration
}

func newCheckResult(r *check.Report, quiet bool) checkResult {
	result := checkResult{r.Partitions, r.Bytes, r.Damaged(), len(r.Findings) - r.Damaged(), []check.Finding{}, r.Elapsed}
	for _, f := range r.Findings {
		if !quiet || f.Severity != check.Note {
			result.Findings = append(result.Findings, f)
		}
	}
	return result
}

func (r checkResult) write(out io.Writer, chosen output) error {
	if chosen.jsonFlag || chosen.format == render.JSONLines {
		return render.Write(out, render.JSONLines, r.Findings, nil)
	}
	return render.Write(out, chosen.format, r, checkResult.text)
}

// text returns one line per finding and a line of totals.
func (r checkResult) text() string {
	var b strings.Builder
	for _, f := range r.Findings {
		fmt.Fprintln(&b, f)
	}
	fmt.Fprintf(&b, "%s, %s in %s (%s/s): %s, %s\n", human.Count(r.Partitions, "partition"), human.Bytes(r.Bytes), r.elapsed.Round(time.Millisecond),
		human.Bytes(int64(float64(r.Bytes)/max(r.elapsed.Seconds(), 1e-9))), human.Count(r.Damaged, "damaged place"), human.Count(r.Notes, "note"))
	return b.String()
}

// showProgress rewrites one line of a terminal.
func showProgress(out io.Writer, p check.Progress) {
	fmt.Fprintf(out, "\r%3d%%  %s of %s, %d partitions done, %s/s, %s left\x1b[K", p.Done*100/max(p.Total, 1),
		human.Bytes(p.Done), human.Bytes(p.Total), p.Partitions, human.Bytes(int64(p.Rate())), p.Left().Round(time.Second))
}
