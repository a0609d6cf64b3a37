package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func tierCheckCommand() *cobra.Command {
	var o check.Options
	var quiet bool
	cmd := &cobra.Command{
		Use:   "check [TOPIC[:PARTITION,...]...]",
		Short: "Check a bucket for corrupt or missing segments, without a broker",
		Long: `Check the segments in a bucket for corrupt or missing data. The command downloads every object. It verifies
checksums, batches, records, indexes, leader epochs and producer snapshots, and that no offsets are missing between
the segments of a partition. Without arguments it also verifies the backups of the cluster's state. An argument can
also be the ID of a segment or the key of an object.

It needs no broker and never writes. It can run while a cluster is using the bucket. It compares each partition with
the offsets in the backup, which shows whether its first, last or all segments are missing. It also reports segments
that have different records at the same offset.

Each finding names an object, a byte position and an offset. The severity "damage" means that bytes are corrupt
or lost. The severity "note" marks objects of an unfinished upload or deletion, and objects that belong to no segment.`,
		Example: `  gregor tier check --tier s3://logs/prod
  gregor tier check --config server.properties orders:0,1 -o json`,
	}
	bucket := addBucketFlags(cmd)
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	cmd.Flag("json").Usage = "print one JSON object per finding and line, like -o jsonl"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.Workers < 1 {
			return usagef("--workers %d: want at least 1", o.Workers)
		}
		ctx, deadline := limit.start(cmd, "the check to complete")
		deadline.quiet()
		storage, closeStorage, err := bucket.openToRead(ctx, cmd)
		if err != nil {
			return deadline.finish(err)
		}
		defer closeStorage()
		if out := terminal(cmd.ErrOrStderr()); out != nil {
			o.Progress = func(p check.Progress) { showProgress(out, p) }
		}
		report, err := check.Bucket(ctx, storage, args, o)
		err = deadline.finish(err)
		if o.Progress != nil {
			fmt.Fprint(cmd.ErrOrStderr(), render.ClearLine)
		}
		if err == nil || report.Segments+len(report.Findings) > 0 {
			result := tierCheckResult{newCheckResult(&report.Report, quiet), report.Segments}
			err = cmp.Or(err, result.write(cmd.OutOrStdout(), *chosen))
		}
		if err == nil && report.Damaged() > 0 {
			return errCorrupt
		}
		return err
	}
	setExitPolicy(cmd, oneIfFound, "0 if nothing is corrupt, 1 if something is, 2 if the command was used incorrectly or could not read everything.")
	f := cmd.Flags()
	f.IntVarP(&o.Workers, "workers", "w", 8, "number of segments to check concurrently")
	f.BoolVar(&o.Shallow, "shallow", false, "do not decode the records of batches whose checksum is correct")
	f.BoolVarP(&quiet, "quiet", "q", false, "leave out findings of severity note")
	return cmd
}

// openToRead opens the bucket for a command that never writes. A folder must exist. It may also be the rsm.config.dir
// of Kafka's LocalTieredStorage.
func (b *bucketFlags) openToRead(ctx context.Context, cmd *cobra.Command) (*remote.Storage, func(), error) {
	c, err := b.load(cmd)
	if err != nil {
		return nil, nil, err
	}
	t := *c.Tier()
	if t.Folder != "" {
		if _, err := os.Stat(t.Folder); err != nil {
			return nil, nil, fmt.Errorf("cannot read the tier %s: %w", t.URL, errors.Unwrap(err))
		}
		if _, err := os.Stat(filepath.Join(t.Folder, remote.LocalRoot)); err == nil && b.url != "" {
			t.LocalLayout = true
		}
	}
	return tiering.Open(ctx, &t, broker.Env{})
}

// A tierCheckResult is the output of gregor tier check.
type tierCheckResult struct {
	checkResult
	Segments int `json:"segments"`
}

func (r tierCheckResult) write(out io.Writer, chosen output) error {
	if chosen.jsonFlag || chosen.format == render.JSONLines {
		return r.checkResult.write(out, chosen)
	}
	return render.Write(out, chosen.format, r, tierCheckResult.text)
}

// text returns one line per finding and a line of totals.
func (r tierCheckResult) text() string {
	var b strings.Builder
	for _, f := range r.Findings {
		fmt.Fprintln(&b, f)
	}
	fmt.Fprintf(&b, "%s, %s, %s in %s: %s, %s\n", human.Count(r.Partitions, "partition"), human.Count(r.Segments, "segment"), human.Bytes(r.Bytes),
		r.elapsed.Round(time.Millisecond), human.Count(r.Damaged, "damaged place"), human.Count(r.Notes, "note"))
	return b.String()
}
