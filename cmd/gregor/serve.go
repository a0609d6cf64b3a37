package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/memlimit"
)

// closeTimeout bounds a stop, whatever is going on. What is not written by then the next start
// recovers.
const closeTimeout = 10 * time.Second

func serveCommand() *cobra.Command {
	var o gregor.Options
	var level, join string
	var nodes int
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a broker",
		Long: `Run a broker. It needs no arguments: data goes to ./gregor-data (made if missing) and
clients are served on 127.0.0.1:9092. Interrupt or terminate it for a clean stop.

A data directory that Apache Kafka wrote is opened in place (stop Kafka first). One that is not this
node's alone, or has lost metadata, is refused, before anything is written; the message says what
is wrong and which of the last three flags goes on all the same.

--cluster N runs N brokers of one cluster in this process, for trying out: node 1 to N keep their data in
the folders 1 to N of the data directory and listen on ports that follow each other.

--join makes this broker a further one of a running cluster, gregor's or Apache Kafka's. Without a node.id it
draws one, and keeps it.`,
		Args: cobra.NoArgs,
		Example: `  gregor serve
  gregor serve --data /var/lib/gregor --listen 0.0.0.0:9092 --advertise broker.example:9092
  gregor serve --config server.properties --set num.partitions=4
  gregor serve --cluster 3
  gregor serve --join 127.0.0.1:9095 --listen 127.0.0.1:9098 --data gregor-data/4`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			started := time.Now()
			if err := logTo(cmd.ErrOrStderr(), level, &o); err != nil {
				return err
			}
			if o.AddSCRAM, err = withFileLines(o.AddSCRAM); err != nil {
				return err
			}
			memlimit.Apply()
			if cmd.Flags().Changed("cluster") {
				options, err := clusterOptions(o, nodes)
				if err != nil {
					return err
				}
				return serveCluster(cmd.Context(), cmd.OutOrStdout(), options, started)
			}
			if join != "" {
				o.Set = append(o.Set, "process.roles=broker", "controller.quorum.bootstrap.servers="+join)
			}
			b, err := start(cmd.Context(), o)
			if err != nil {
				return err
			}
			banner(cmd.OutOrStdout(), b, time.Since(started))
			return waitAndClose(cmd.Context(), b)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.ConfigFile, "config", "c", "", "Kafka's server.properties")
	f.StringArrayVarP(&o.Set, "set", "s", nil, "config key=value, wins over the file, may be repeated")
	f.StringVarP(&o.DataDir, "data", "d", "", "data directory (log.dirs); default ./gregor-data")
	f.StringVarP(&o.Listen, "listen", "l", "", "host:port to listen on (listeners); default 127.0.0.1:9092, port 0 for a free one")
	f.StringVarP(&o.Advertise, "advertise", "a", "", "host:port that clients are told to connect to (advertised.listeners)")
	f.IntVar(&nodes, "cluster", 0, "run so many brokers of one cluster, for trying out; they take twice as many ports")
	f.StringVar(&join, "join", "", "host:port of a controller of the cluster to be a broker of, or several with commas (controller.quorum.bootstrap.servers)")
	f.StringArrayVar(&o.AddSCRAM, "add-scram", nil, "a user of a new cluster, as SCRAM-SHA-256=[name=alice,password=secret], or @FILE with one a line, which ps does not show")
	cmd.MarkFlagsMutuallyExclusive("cluster", "join")
	cmd.MarkFlagsMutuallyExclusive("add-scram", "join")
	f.StringVar(&o.HTTP, "http", "", "host:port of /metrics and /health (gregor.http.listener); default none")
	f.BoolVar(&o.TakeOverAsOnlyVoter, "take-over-as-only-voter", false, "decide alone from now on although the cluster has other voters, which must never come back")
	f.BoolVar(&o.AcceptMetadataLoss, "accept-metadata-loss", false, "start with what is left of the metadata log; partitions that it does not know stay where they are, unserved")
	f.BoolVar(&o.PutAsideStrays, "put-aside-strays", false, "rename every partition that the metadata does not know, or has elsewhere, to -stray, however many they are")
	f.StringVar(&level, "log-level", "warn", "debug, info, warn or error")
	return cmd
}

// withFileLines replaces each @FILE by its lines.
func withFileLines(args []string) (list []string, _ error) {
	for _, arg := range args {
		if path, ok := strings.CutPrefix(arg, "@"); ok {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			arg = string(text)
		}
		list = append(list, strings.FieldsFunc(arg, func(r rune) bool { return r == '\n' || r == '\r' })...)
	}
	return list, nil
}

func logTo(out io.Writer, level string, o *gregor.Options) error {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return fmt.Errorf("log level %q: want debug, info, warn or error", level)
	}
	o.Logger = slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: l}))
	return nil
}

// start starts a broker. One that is told to stop meanwhile, and does not, is left to the end of the
// process: a disk that does not answer cannot be waited for.
func start(ctx context.Context, o gregor.Options) (*gregor.Broker, error) {
	type result struct {
		b   *gregor.Broker
		err error
	}
	started := make(chan result, 1)
	go func() {
		b, err := gregor.Start(ctx, o)
		started <- result{b, err}
	}()
	select {
	case r := <-started:
		return r.b, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-started:
		return r.b, r.err
	case <-time.After(closeTimeout):
		return nil, fmt.Errorf("the start did not end: %w", ctx.Err())
	}
}

func waitAndClose(ctx context.Context, b *gregor.Broker) error {
	select {
	case <-ctx.Done():
	case <-b.Done():
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	return b.Close(closing)
}

func banner(out io.Writer, b *gregor.Broker, took time.Duration) {
	if !b.ServesClients() {
		fmt.Fprintf(out, "gregor %s is ready (%d ms)\n  data     %s   (cluster %s, node %d)\n  brokers  %s   (a controller only)\n%s",
			version(), took.Milliseconds(), strings.Join(b.DataDirs(), ", "), b.ClusterID(), b.NodeID(), b.Addr(), metricsLine(b))
		return
	}
	me := invocation()
	at := ""
	if b.AdvertisedAddr() != "127.0.0.1:9092" {
		at = " -b " + b.AdvertisedAddr()
	}
	fmt.Fprintf(out, `gregor %s is ready (%d ms)
  data     %s   (cluster %s, node %d)
  clients  %s   (listening on %s)
%[10]stry
  %[8]s topics create greetings%[9]s
  echo hello | %[8]s produce greetings%[9]s
  %[8]s consume greetings --from beginning%[9]s
`, version(), took.Milliseconds(), strings.Join(b.DataDirs(), ", "), b.ClusterID(), b.NodeID(),
		b.AdvertisedAddr(), b.Addr(), me, at, metricsLine(b))
}

// metricsLine is the banner's line about metrics, if they are served on TCP.
func metricsLine(b *gregor.Broker) string {
	if b.HTTPAddr() == "" {
		return ""
	}
	return fmt.Sprintf("  metrics  %s/metrics\n", b.HTTPURL())
}

// invocation is how the user would call this program again.
func invocation() string {
	exe, err := os.Executable()
	if err != nil || strings.Contains(exe, string(filepath.Separator)+"go-build") {
		return "go run ./cmd/gregor"
	}
	return os.Args[0]
}
