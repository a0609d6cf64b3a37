package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/console"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// serveFlags are the flags of gregor serve.
type serveFlags struct {
	gregor.Options
	process             processFlags
	env                 envFlags
	apply               startupFile
	readOnly            readOnlyFlags
	level, format, join string
	jaasFile, registry  string
	clusterFile         string
	dev                 bool
	nodes               int
	nodeID              int32
}

func serveCommand() *cobra.Command {
	var s serveFlags
	cmd := &cobra.Command{
		Use:   "serve [FILE]",
		Short: "Run a broker",
		Long: `Run a broker. Without arguments it keeps its data in ./gregor-data, which it creates if needed, and serves
clients on 127.0.0.1:9092. FILE is a server.properties, as for --config. SIGINT, SIGTERM or SIGHUP starts a
clean shutdown, and SIGQUIT prints the goroutines. The log goes to standard error.

--dev adds a schema registry on 127.0.0.1:8081 and a web console that allows changes on 127.0.0.1:9080, and
prints a link that signs in one browser, which stays signed in across restarts. Otherwise it changes only
defaults, so --registry, --http and all configs take precedence. With --ephemeral, all ports are free ones. For
the container image, see docs/container.md.

gregor opens a data directory that Apache Kafka wrote in place. Stop Kafka first.

Startup is rejected, before anything is written, if the directory belongs to a cluster that the
configuration does not match, or if metadata has been lost. The error message explains the cause and
names the flag that overrides the check: --take-over-as-only-voter, --accept-metadata-loss or
--rename-strays. Read docs/recovery.md before you use one of them.

--read-only serves the data directories of stopped brokers, or snapshots of them, and changes no byte in them. It
needs no quorum and no metadata log. With the directories of several brokers, it serves the best replica of each
partition (docs/rescue.md#read-a-dead-brokers-disk).

--cluster N runs a new cluster of N nodes in this process, for testing. Node i keeps its data in the
subdirectory i of the data directory. The nodes listen on consecutive ports. To add nodes to an existing
single node instead, see "Grow one node into three" in docs/cluster.md.

--join adds this broker to a running gregor or Apache Kafka cluster, through a controller listener.
Without --node-id, the broker picks a random ID and keeps it across restarts.

--http serves metrics, health checks and the web console (docs/console.md). Users of the console sign in with
their Kafka credentials. If the broker has no authentication, the banner has a link that signs in one browser.

--registry serves a schema registry for Avro, Protobuf and JSON Schema, whose state is the topic _schemas
(docs/schema-registry.md). Its users and permissions are the broker's.

--tier turns on tiered storage. Topics with remote.storage.enable=true then move their older segments to an S3
bucket, an Azure container or a folder (docs/tiered-storage.md). The credentials of a bucket come from AWS's usual
variables and files. Its URL takes these parameters, after ? and separated by &:

  endpoint=URL        a server other than AWS (default: AWS_ENDPOINT_URL)
  region=NAME         the bucket's region (default: AWS_REGION, or else the one that the store names)
  credentials=chain   also allows the role of the container or the instance
  path-style=BOOL     puts the bucket in the path instead of the host name (default: depends on the endpoint)
  ca-file=FILE        trusts these PEM certificates instead of the system's
  sse=ALGORITHM       asks for server-side encryption: AES256, aws:kms or aws:kms:dsse
  sse-kms-key-id=ARN  the KMS key for that

The credentials of a container come from AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN or a workload identity. Its URL
takes endpoint, ca-file and credentials=managed-identity.

--apply creates and alters topics, users, ACLs and quotas as "gregor apply" does, at each startup, but never
changes the password of an existing user. The node is not ready until that has succeeded
(docs/configuration.md#apply-a-file).

--env reads the KAFKA_* variables of Kafka's container images (docs/container.md#environment-variables), and prints the lines
of Kafka's log that Testcontainers modules wait for to standard output.

For tests in any language, --ephemeral runs a broker that leaves nothing behind, and --ready-file reports
its address (docs/testing-with-gregor.md). Under systemd, use Type=notify (docs/install.md#run-under-systemd).`,
		Args: cobra.MaximumNArgs(1),
		Example: `  gregor serve
  gregor serve --dev
  gregor serve --data /var/lib/gregor --listen 0.0.0.0:9092 --advertise broker.example:9092
  gregor serve server.properties --override num.partitions=4 --log-format json
  gregor serve --registry 127.0.0.1:8081
  gregor serve --tier file:///var/lib/gregor-tier
  gregor serve --tier 's3://logs/prod?endpoint=http://127.0.0.1:9000'
  gregor serve --read-only --data /mnt/broker1 --data /mnt/broker2
  gregor serve --cluster 3
  gregor serve --ephemeral --ready-file ready.json
  gregor serve --join 127.0.0.1:9095 --node-id 4 --listen 127.0.0.1:9098 --data gregor-data/4`,
		RunE: s.run,
	}
	o, f := &s.Options, cmd.Flags()
	f.StringVarP(&o.ConfigFile, "config", "c", "", "configuration `file`, in the format of Kafka's server.properties")
	f.StringArrayVarP(&o.Set, "set", "s", nil, "broker config, as `key=value`; overrides --config and can be repeated (also --override)")
	addFlagAliases(cmd, "set", "override")
	f.VarP(dataFlag{&o.DataDir, &s.readOnly.dirs}, "data", "d", "data `directory`; sets log.dirs, and can be repeated with --read-only (default: ./gregor-data)")
	f.StringVarP(&o.Listen, "listen", "l", "", "`host:port` to listen on, where port 0 picks a free port; sets listeners (default: 127.0.0.1:9092)")
	f.StringVarP(&o.Advertise, "advertise", "a", "", "`host:port` that clients connect to; sets advertised.listeners")
	f.BoolVar(&s.dev, "dev", false, "for development: also serve a schema registry and a web console that allows changes, and start consumer groups without delay")
	f.Int32Var(&s.nodeID, "node-id", 0, "`ID` of this node; sets node.id")
	f.StringVar(&o.ClusterID, "cluster-id", "", "`ID` of a new cluster; startup is rejected if the data directory or a controller has another (default: a random ID)")
	f.StringVar(&s.clusterFile, "cluster-file", "", "for a service: `file` on another disk than the data, in which the node stores its cluster ID and mount point; while it exists, the node forms no new cluster")
	bindEnvironment(cmd, "cluster-file", launch.ClusterFileVariable)
	f.IntVar(&s.nodes, "cluster", 0, "run a test cluster of `N` nodes in this process; each node uses two ports")
	f.StringVar(&s.join, "join", "", "join a cluster as a broker, given a comma-separated list of controllers as `host:port`; sets controller.quorum.bootstrap.servers")
	f.StringArrayVar(&o.AddSCRAM, "add-scram", nil, "SCRAM `credential` to create if the cluster has no user for its mechanism and has not removed it, as SCRAM-SHA-256=[name=alice,password=secret]; @FILE reads one per line and keeps passwords out of the process list")
	f.StringVar(&s.jaasFile, "jaas-file", "", "JAAS `file` with a KafkaServer section; sets "+sasl.JAASFileKey+" (default: -Djava.security.auth.login.config in KAFKA_OPTS)")
	cmd.MarkFlagsMutuallyExclusive("cluster", "join")
	cmd.MarkFlagsMutuallyExclusive("cluster", "node-id")
	cmd.MarkFlagsMutuallyExclusive("add-scram", "join")
	f.StringVar(&o.HTTP, "http", "", "serve /metrics, /health and the web console on this `host:port`; sets gregor.http.listener")
	f.StringVar(&s.registry, "registry", "", "serve a schema registry with Confluent's API on this `host:port`; sets "+config.RegistryListenerKey)
	f.StringVar(&o.Tier, "tier", "", "store of tiered storage, as a `URL`: s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or file:///PATH; sets "+config.TierKey)
	f.BoolVar(&o.TakeOverAsOnlyVoter, "take-over-as-only-voter", false, "make this node the only voter of the controller quorum; the other voters must never start again with their old data")
	f.BoolVar(&o.AcceptMetadataLoss, "accept-metadata-loss", false, "start with an incomplete metadata log; partitions that it does not list stay on disk but are not loaded")
	f.BoolVar(&o.PutAsideStrays, "rename-strays", false, "add the suffix -stray to every partition directory that the metadata does not assign to this broker, however many there are")
	f.BoolVar(&o.PutAsideStrays, "put-aside-strays", false, "same as --rename-strays")
	f.StringVar(&s.level, "log-level", launch.DefaultLogLevel, "minimum `level` of log messages: debug, info, warn or error")
	f.StringVar(&s.format, "log-format", launch.TextLog, "`format` of the log: text, or json for one object per line and no other output")
	f.StringVar(&s.apply.path, "apply", "", "make the cluster's topics, users, ACLs and quotas match this YAML `file`; deletes nothing")
	bindEnvironment(cmd, "apply", "GREGOR_APPLY")
	s.process.register(cmd)
	s.env.register(cmd)
	s.readOnly.register(cmd)
	cmd.MarkFlagsMutuallyExclusive("dev", "read-only")
	for _, other := range []string{"cluster", "ephemeral", "read-only"} {
		cmd.MarkFlagsMutuallyExclusive("cluster-file", other)
	}
	bindEnvironment(cmd, "log-level", launch.LogLevelVariable)
	bindEnvironment(cmd, "log-format", launch.LogFormatVariable)
	setExitPolicy(cmd, oneIfFailed, "0 after a clean shutdown, 1 if the startup or the node failed, 2 for misuse.")
	return cmd
}

func (s *serveFlags) run(cmd *cobra.Command, args []string) (err error) {
	began, stdout := time.Now(), cmd.OutOrStdout()
	log, flush := unblockOutput(cmd, s.format)
	defer flush()
	out, defaults := cmd.OutOrStdout(), s.applyDev(cmd)
	o, err := s.options(cmd, args)
	if err != nil {
		return usageError{err}
	}
	notStarted := withPortRemedy
	if strings.EqualFold(s.format, launch.JSONLog) { // log collectors merge both streams, so neither may have other text
		out, notStarted = io.Discard, func(err error) error {
			if !errors.Is(err, context.Canceled) {
				o.Logger.Error("startup failed", "err", withPortRemedy(err))
			}
			return reportedError{err}
		}
	}
	if _, err := os.Stat(o.ConfigFile); len(args) > 0 && errors.Is(err, fs.ErrNotExist) { // probably not meant as a file
		return notStarted(usagef("the argument must be a configuration file, but %q does not exist", args[0]))
	}
	if o.AddSCRAM, err = withFileLines(o.AddSCRAM); err != nil {
		return notStarted(err)
	}
	if s.env.printConfig {
		return printConfig(stdout, o, defaults)
	}
	announcements := cmd.OutOrStdout()
	if launch.IsStdout(s.process.readyFile) {
		out, announcements = io.Discard, cmd.ErrOrStderr()
	}
	consoles := brokerConsoles{dev: s.dev}
	o.Process = &broker.Process{
		Console: consoles.add, Defaults: defaults, DroppedLogLines: log.Dropped,
		KeepDeletedTopics: !s.process.temporary(), SkipSyncs: s.process.temporary(),
	}
	if s.dev { // other registries may have a proxy with any name
		o.Process.GuardRegistry = console.GuardHosts
	}
	if err := s.apply.prepare(o.Process, o.Logger); err != nil {
		return notStarted(err)
	}
	if err := s.readOnly.prepare(o, s.process.readyFile); err != nil {
		return usageError{err}
	}
	var process servingProcess
	ctx, err := process.begin(cmd, s.process, &o)
	defer func() { err = process.end(err) }()
	if errors.As(err, new(usageError)) {
		return err
	} else if err != nil {
		return notStarted(err)
	}
	if s.readOnly.enabled {
		view, err := s.readOnly.open(ctx, &o)
		if err != nil {
			return notStarted(err)
		}
		defer view.Close()
		launch.Prepare(ctx, o)
		b, err := launch.Start(ctx, o)
		if err != nil {
			return notStarted(err)
		}
		link, _ := consoles.link(b)
		readOnlyBanner(out, b, view, link, time.Since(began))
		if s.env.read {
			launch.Announce(announcements, s.format, b)
		}
		process.ready(b)
		return alreadyLogged(launch.Wait(ctx, b, o))
	}
	if !cmd.Flags().Changed("cluster") {
		if s.clusterFile != "" && !s.process.temporary() {
			o.Process.ClusterFile = launch.NewClusterFile(s.clusterFile)
		}
		launch.Prepare(ctx, o)
		b, err := launch.Start(ctx, o)
		if (s.env.read || process.supervisor != nil) && ctx.Err() != nil && errors.Is(err, context.Canceled) {
			return nil // a container or service that was told to stop has not failed
		} else if err != nil {
			return notStarted(err)
		}
		s.apply.begin(ctx)
		banner(out, b, consoles.line(b), time.Since(began))
		if s.env.read {
			launch.Announce(announcements, s.format, b)
		}
		process.ready(b)
		return alreadyLogged(launch.Wait(ctx, b, o))
	}
	options, err := clusterOptions(o, s.nodes)
	if err != nil {
		return usageError{err}
	}
	launch.Prepare(ctx, o)
	if keys := perNodeKeys(gregor.Options{ConfigFile: o.ConfigFile}); keys != nil {
		o.Logger.Warn("these keys of the configuration file have no effect, because --cluster gives each node its own value", "keys", keys, "file", o.ConfigFile)
	}
	brokers, err := startCluster(ctx, options)
	if err != nil {
		return notStarted(err)
	}
	s.apply.begin(ctx)
	clusterBanner(out, brokers, consoles.line(brokers[0]), time.Since(began))
	process.ready(brokers...)
	for {
		err = waitForCluster(ctx, brokers)
		if !launch.WantsRestart(ctx, err) {
			return alreadyLogged(err)
		}
		brokers, err = startCluster(ctx, options)
		if err != nil {
			return notStarted(err)
		}
	}
}

// withPortRemedy adds the remedy to the error of a startup that has found a port in use.
func withPortRemedy(err error) error {
	if !neterr.InUse(err) {
		return err
	}
	return fmt.Errorf("%w; stop the program that has this port, or choose another: --listen for Kafka clients, --registry for the schema registry, --http for the console and metrics", err)
}

// alreadyLogged marks the result of a shutdown, which the node has written to its log.
func alreadyLogged(err error) error {
	if err == nil {
		return nil
	}
	return reportedError{err}
}

// options returns the options of the node. An error is misuse.
func (s *serveFlags) options(cmd *cobra.Command, args []string) (o gregor.Options, err error) {
	o = s.Options
	o.Environment = environment(s.env.read)
	if err := config.CheckClusterID(o.ClusterID); err != nil {
		return o, fmt.Errorf("--cluster-id %w", err)
	}
	if o.Logger, err = launch.NewLogger(cmd.ErrOrStderr(), s.env.logLevel(cmd, s.level), s.format); err != nil {
		return o, err
	}
	for _, name := range []string{"config", "join", "jaas-file", "cluster-id", "cluster-file", "tier", "apply", "registry"} { // usually an unset shell variable
		if f := cmd.Flag(name); f.Changed && f.Value.String() == "" {
			return o, fmt.Errorf("--%s is empty: give a value, or leave the flag out", name)
		}
	}
	if _, err := config.ParseTierURL(o.Tier); o.Tier != "" && err != nil {
		return o, fmt.Errorf("--tier: %w", err)
	}
	for _, name := range []string{"listen", "advertise"} {
		if value := cmd.Flag(name).Value.String(); value != "" && !strings.Contains(value, ":") {
			return o, fmt.Errorf("--%s %s: want host:port, such as %s", name, value, defaultListen)
		}
	}
	if s.readOnly.verify && !s.readOnly.enabled {
		return o, errors.New("--verify-replicas needs --read-only")
	}
	if len(args) > 0 {
		if o.ConfigFile != "" || args[0] == "" {
			return o, errors.New("want one configuration file, either as the argument or with --config")
		}
		o.ConfigFile = args[0]
	}
	for i, setting := range o.Set {
		if key, _, ok := strings.Cut(setting, "="); !ok || strings.TrimSpace(key) == "" {
			return o, fmt.Errorf("--set or --override number %d: want key=value", i+1) // the text may be a password
		}
	}
	if s.jaasFile != "" {
		o.Set = append(o.Set, sasl.JAASFileKey+"="+s.jaasFile)
	}
	if s.registry != "" {
		o.Set = append(o.Set, config.RegistryListenerKey+"="+s.registry)
	}
	implied := map[string]string{} // by a flag
	if cmd.Flags().Changed("node-id") {
		implied["node.id"] = strconv.Itoa(int(s.nodeID))
	}
	if s.join != "" {
		implied["process.roles"], implied["controller.quorum.bootstrap.servers"] = "broker", s.join
	}
	set := launch.WrittenSettings(gregor.Options{Set: o.Set})
	for key, value := range implied {
		if other, ok := set[key]; ok && other != value {
			return o, fmt.Errorf("--set %s=%s contradicts --join or --node-id, which sets it to %s; to add a controller, see docs/cluster.md", key, other, value)
		}
		o.Set = append(o.Set, key+"="+value)
	}
	return o, nil
}

// withFileLines replaces each @FILE by its lines, without blank lines and comments.
func withFileLines(args []string) (list []string, _ error) {
	for _, arg := range args {
		path, isFile := strings.CutPrefix(arg, "@")
		if isFile {
			text, err := textfile.ReadFile(path)
			if err != nil {
				return nil, err
			}
			arg = string(text)
		}
		before := len(list)
		for line := range strings.Lines(arg) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
				list = append(list, line)
			}
		}
		if isFile && len(list) == before {
			return nil, fmt.Errorf("%s has only blank lines and comments", path)
		}
	}
	return list, nil
}
