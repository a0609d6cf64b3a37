package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
)

// processFlags are the flags of gregor serve for a program that starts it, such as a test.
type processFlags struct {
	ephemeral, exitOnStdinClose bool
	launched                    bool // by gregor launch, which deletes the data directory
	readyFile                   string
}

// temporary reports whether the data is deleted after the test.
func (p *processFlags) temporary() bool { return p.ephemeral || p.launched }

func (p *processFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&p.ephemeral, "ephemeral", false, "for tests: keep the data in a temporary directory that is never synced and is deleted at exit, and listen on a free port unless one is given")
	f.StringVar(&p.readyFile, "ready-file", "", "once clients are served, write the addresses as JSON to this `file`, FIFO or /dev/fd/N, or with - to standard output; a file is removed at exit")
	f.BoolVar(&p.exitOnStdinClose, "exit-on-stdin-close", false, "shut down when standard input ends, so that a broker with a pipe from its parent process never outlives it")
	f.BoolVar(&p.launched, "launched", false, "reserved for gregor launch")
	f.Lookup("launched").Hidden = true
	for _, other := range []string{"data", "take-over-as-only-voter", "accept-metadata-loss", "rename-strays", "put-aside-strays"} {
		cmd.MarkFlagsMutuallyExclusive("ephemeral", other)
	}
}

// A servingProcess is what gregor serve has in addition to its nodes: the temporary directory, the ready file and the
// connection to systemd.
type servingProcess struct {
	logger     *slog.Logger
	dir        *launch.TempDir  // nil without --ephemeral
	readyFile  launch.ReadyFile // nil without --ready-file
	supervisor *launch.Supervisor
	shutDown   context.CancelFunc
	failure    error // of writing the ready file
}

// begin applies the flags to o. It returns the context in which the nodes run. The caller must call end, also after an
// error.
func (p *servingProcess) begin(cmd *cobra.Command, flags processFlags, o *gregor.Options) (ctx context.Context, err error) {
	p.logger = o.Logger
	ctx, p.shutDown = context.WithCancel(cmd.Context())
	p.supervisor = launch.Supervise(ctx, o.Process, os.Getenv, o.Logger)
	if cmd.Flags().Changed("ready-file") {
		if flags.readyFile == "" {
			return nil, usagef("--ready-file is empty: give a value, or leave the flag out")
		}
		if sameFile(flags.readyFile, o.ConfigFile) {
			return nil, usagef("--ready-file %s is the configuration file, which would be deleted", flags.readyFile)
		}
		if p.readyFile, err = launch.OpenReadyFile(flags.readyFile, cmd.OutOrStdout(), cmd.ErrOrStderr()); err != nil {
			return nil, fmt.Errorf("--ready-file %s: %w", flags.readyFile, err)
		}
	}
	if flags.ephemeral {
		if p.dir, err = launch.NewTempDir(os.TempDir()); err != nil {
			return nil, fmt.Errorf("--ephemeral: %w", err)
		}
		if err := makeEphemeral(o, p.dir.Path, cmd.Flags().Changed("cluster")); err != nil {
			return nil, err
		}
	}
	if flags.temporary() {
		addTestDefaults(o, flags.launched)
	}
	if flags.exitOnStdinClose {
		go func() {
			_, _ = io.Copy(io.Discard, cmd.InOrStdin()) // an error also ends the input
			if ctx.Err() == nil {
				p.logger.Info("shutting down because standard input was closed (--exit-on-stdin-close)")
				p.shutDown()
			}
		}()
	}
	return ctx, nil
}

func sameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// makeEphemeral moves all data of a node or a cluster into dir, and lets it listen on a free port.
func makeEphemeral(o *gregor.Options, dir string, cluster bool) error {
	if info, err := os.Stat(o.ConfigFile); err == nil && !info.Mode().IsRegular() && !info.IsDir() { // a pipe can be read only once
		if o.ConfigFile, err = copyPipe(o.ConfigFile, dir); err != nil {
			return err
		}
	}
	set, written := launch.WrittenSettings(gregor.Options{Set: o.Set}), launch.WrittenSettings(*o)
	for _, key := range []string{"log.dirs", "log.dir", "metadata.log.dir"} {
		if set[key] != "" {
			return usagef("%s cannot be combined with --ephemeral, which keeps the data in a temporary directory", key)
		}
		if written[key] != "" {
			o.Logger.Warn("this key has no effect, because --ephemeral keeps the data in a temporary directory", "key", key)
		}
	}
	o.DataDir = filepath.Join(dir, "data")
	if written["metadata.log.dir"] != "" {
		o.Set = append(o.Set, "metadata.log.dir=")
	}
	if _, ok := written["listeners"]; o.Listen == "" && (cluster || !ok) {
		if !cluster && (o.Advertise != "" || written["advertised.listeners"] != "") {
			return usagef("--advertise or advertised.listeners needs --listen or listeners, because --ephemeral would pick another port")
		}
		o.Listen = "127.0.0.1:0"
	}
	return nil
}

// addTestDefaults makes the first group or transaction start at once. A node that joins other processes' cluster keeps the
// usual sizes of the internal topics, because those outlast it.
func addTestDefaults(o *gregor.Options, launched bool) {
	written := launch.WrittenSettings(*o)
	byDefault := func(key, value string) {
		if _, ok := written[key]; !ok {
			o.Set = append(o.Set, key+"="+value)
		}
	}
	byDefault("group.initial.rebalance.delay.ms", "0")
	byDefault("log.flush.interval.ms", config.NoFlushLimit) // nothing is synced, so nothing must wait for that
	if launched || written["controller.quorum.voters"] == "" && written["controller.quorum.bootstrap.servers"] == "" {
		byDefault("offsets.topic.num.partitions", "1")
		byDefault("transaction.state.log.num.partitions", "1")
		byDefault("share.coordinator.state.topic.num.partitions", "1")
	}
}

// pipedConfigMax limits the size of a configuration file that is not a regular file.
const pipedConfigMax = 16 << 20

// copyPipe copies a configuration file into dir, and returns the name of the copy.
func copyPipe(name, dir string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, pipedConfigMax+1))
	if err != nil {
		return "", err
	}
	if len(text) > pipedConfigMax {
		return "", fmt.Errorf("%s is larger than %d bytes", name, pipedConfigMax)
	}
	copied := filepath.Join(dir, "server.properties")
	return copied, os.WriteFile(copied, text, 0o600)
}

// ready announces that the nodes serve. If the ready file cannot be written, it starts the shutdown, because the program
// that waits for the file would wait forever.
func (p *servingProcess) ready(nodes ...*gregor.Broker) {
	if p.readyFile != nil {
		if p.failure = p.readyFile.Write(launch.ReadinessOf(nodes...)); p.failure != nil {
			p.logger.Error("shutting down because --ready-file cannot be written", "err", p.failure)
			p.shutDown()
			return
		}
	}
	p.supervisor.Ready()
}

// end cleans up after the nodes have stopped with the result err, and returns the result of the command. The ready file
// is removed after the data, so that its absence means that nothing is left.
func (p *servingProcess) end(err error) error {
	var left []error
	if p.dir != nil {
		left = append(left, p.dir.Remove())
	}
	if p.readyFile != nil {
		left = append(left, p.readyFile.Close())
	}
	if failed := errors.Join(left...); failed != nil {
		p.logger.Warn("cannot remove temporary files", "err", failed)
	}
	if err == nil {
		err = alreadyLogged(p.failure)
	}
	p.supervisor.Close(err)
	p.shutDown()
	return err
}
