package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/launch/readonly"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/vfs"
)

// readOnlyFlags are the flags of gregor serve --read-only.
type readOnlyFlags struct {
	enabled, verify bool
	dirs            []string // of every --data; prepare makes them absolute
}

func (r *readOnlyFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&r.enabled, "read-only", false, "serve the data directories of stopped brokers without changing them, and reject records and administrative changes")
	f.BoolVar(&r.verify, "verify-replicas", false, "with --read-only: verify all checksums of the partitions with several replicas before choosing one (default: only up to "+human.Bytes(readonly.VerifiedBytesMax)+")")
	for _, other := range []string{"cluster", "join", "node-id", "ephemeral", "apply", "take-over-as-only-voter", "rename-strays", "put-aside-strays"} {
		cmd.MarkFlagsMutuallyExclusive("read-only", other)
	}
}

// A dataFlag is --data. A broker that writes uses the last value, and a read-only broker uses all.
type dataFlag struct {
	last *string
	all  *[]string
}

func (d dataFlag) String() string { return *d.last }
func (d dataFlag) Type() string   { return "string" }

func (d dataFlag) Set(value string) error {
	*d.last, *d.all = value, append(*d.all, value)
	return nil
}

// prepare resolves the directories, and checks that the process's own files lie outside of them. An error is misuse.
func (r *readOnlyFlags) prepare(o gregor.Options, readyFile string) error {
	if !r.enabled {
		return nil
	}
	if slices.Contains(r.dirs, "") { // usually an unset shell variable
		return errors.New("--data is empty: give a value, or leave the flag out")
	}
	if r.dirs == nil {
		written := launch.WrittenSettings(o)
		r.dirs = []string{cmp.Or(written["log.dirs"], written["log.dir"]), written["metadata.log.dir"]}
	}
	var dirs []string
	for _, dir := range config.SplitList(strings.Join(r.dirs, ",")) {
		if dir == "" {
			continue
		}
		dir = realPath(dir)
		switch {
		case strings.Contains(dir, ","):
			return fmt.Errorf("the path of the data directory %s contains a comma; mount it elsewhere", dir)
		case isWithin(realPath(os.TempDir()), dir):
			return fmt.Errorf("the temporary directory %s is within the data directory %s; set TMPDIR to another", os.TempDir(), dir)
		case readyFile != "" && !launch.IsStdout(readyFile) && isWithin(realPath(filepath.Dir(readyFile)), dir):
			return fmt.Errorf("--ready-file %s is within the data directory %s, which --read-only must not change", readyFile, dir)
		case !slices.Contains(dirs, dir):
			dirs = append(dirs, dir)
		}
	}
	r.dirs = dirs
	if dirs == nil {
		return errors.New("--read-only needs the directories to serve: add --data DIR for each")
	}
	return nil
}

// realPath returns an absolute path without symbolic links, as far as that is possible. Its user reports what is wrong.
func realPath(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return path
}

func isWithin(path, dir string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// open reads the directories, and changes o into the options of a broker that serves them.
func (r *readOnlyFlags) open(ctx context.Context, o *gregor.Options) (*readonly.View, error) {
	view, err := readonly.Open(ctx, readonly.Options{
		FS: vfs.OS, Dirs: r.dirs, TempDir: os.TempDir(), Broker: *o, Written: launch.WrittenSettings(*o), VerifyAll: r.verify,
	})
	if err == nil {
		*o = view.Broker
	}
	return view, err
}

// bannerChoicesMax limits the partitions that the banner lists. The log has all.
const bannerChoicesMax = 20

// readOnlyBanner tells a person what a read-only broker serves from where, and what it lacks.
func readOnlyBanner(out io.Writer, b *gregor.Broker, v *readonly.View, consoleLine string, took time.Duration) {
	var text strings.Builder
	fmt.Fprintf(&text, "gregor %s is ready (%d ms) and read-only\n  cluster  %s\n", version(), took.Milliseconds(), b.ClusterID())
	for _, d := range v.Dirs {
		fmt.Fprintf(&text, "  data     %s   (%v)\n", d.Path, d)
	}
	fmt.Fprintf(&text, "  metadata %s\n  access   %s\n", cmp.Or(v.MetadataDir, "none"), v.Access)
	fmt.Fprintf(&text, "  clients  %s   (listening on %s)\n", b.AdvertisedAddr(), b.Addr())
	if b.TierURL() != "" {
		fmt.Fprintf(&text, "  tier     %s   (read-only)\n", b.TierURL())
	}
	text.WriteString(registryLine(b) + metricsLine(b) + consoleLine)
	if len(v.Choices) > 0 {
		fmt.Fprintf(&text, "partitions whose replicas differ: %d\n", len(v.Choices))
	}
	for _, c := range v.Choices[:min(len(v.Choices), bannerChoicesMax)] {
		fmt.Fprintf(&text, "  %v\n    serving  %v\n", c.Partition, c.Served)
		for _, other := range c.Others {
			fmt.Fprintf(&text, "    not      %v\n", other)
		}
	}
	if len(v.Choices) > bannerChoicesMax {
		text.WriteString("  the log lists the others\n")
	}
	for _, line := range problem.Lines(v.Problems, problem.Warning) {
		fmt.Fprintf(&text, "warning: %s\n", line)
	}
	heading, flags := clientFlags(b)
	fmt.Fprintf(&text, "%s\n  %[2]s topics list%[3]s\n  %[2]s consume TOPIC --from beginning%[3]s\n", heading, invocation(), flags)
	fmt.Fprint(out, human.PrintableLines(text.String()))
}
