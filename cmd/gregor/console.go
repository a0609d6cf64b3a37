package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/console"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/web"
)

// defaultConsoleListen is the address of gregor console, unless another program has it.
const defaultConsoleListen = "127.0.0.1:9080"

// consoleFlags are the flags of gregor console.
type consoleFlags struct {
	options  console.Options
	schemas  decode.Sources
	profiles []string
	listen   string
	link     bool
	node     adminEndpoint
	limit    *timeout
}

func consoleCommand() *cobra.Command {
	var c consoleFlags
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Look into a cluster with a web browser",
		Long: `Serve the web console for a gregor or Apache Kafka cluster, until SIGINT or SIGTERM. Without arguments it shows
the local broker, or the cluster of the current profile.

The command prints a link. It signs in one browser, within 15 minutes, with the command's credentials.
For a further link, use the button on the sign-in page. The console is read-only without --allow-changes.
Sign-ins and changes are logged to standard error.

The browser can switch to the clusters of --profiles, with their credentials. Without that flag, it can switch
to all profiles, but only to read, and only if no flag or environment variable selects a cluster and the
console is not opened to other machines with --listen or --allowed-host.

The console speaks plain HTTP, so it signs in only browsers that use a loopback address or come through a proxy
with HTTPS. Listen on another address only for such a proxy, or for the published port of a container.

A broker that runs with --http has its own console at /console/, where users sign in with their Kafka
credentials. If that broker has a listener without authentication, --link prints a link to its console.
See docs/console.md.`,
		Args: cobra.NoArgs,
		Example: `  gregor console
  gregor console -b broker.example:9093 --command-config client.properties
  gregor console --profile staging --profiles dev,prod
  gregor console --allow-changes --schema order.proto --schema-registry http://127.0.0.1:8081
  gregor console --link --data /var/lib/gregor`,
		RunE: c.run,
	}
	f := cmd.Flags()
	addOptionalBrokerFlags(cmd, &c.options.Brokers, func() bool { return c.link })
	f.StringVarP(&c.listen, "listen", "l", "", "`host:port` to listen on, where port 0 picks a free port (default: "+defaultConsoleListen+", or else a free port)")
	f.BoolVar(&c.options.Changes, "allow-changes", false, "let users change topics, groups, broker configs, users, ACLs and quotas, and produce records")
	f.StringSliceVar(&c.profiles, "profiles", nil, "comma-separated `names` of further profiles that the browser can switch to; empty for none")
	f.StringArrayVar(&c.schemas.Files, "schema", nil, "Avro or Protobuf schema `file`, descriptor set, or folder of them; can be repeated")
	addRegistryFlags(cmd, &c.schemas.RegistryURL, &c.schemas.RegistryConfig)
	f.StringArrayVar(&c.options.AllowedHosts, "allowed-host", nil, "host `name` that browsers may use, in addition to localhost and IP addresses; can be repeated")
	f.BoolVar(&c.link, "link", false, "print a link to the console of a broker that runs on this machine with --http, and exit")
	c.limit = addTimeoutFlag(cmd, defaultTimeout)
	cmd.Flag("timeout").Usage = strings.Replace(cmd.Flag("timeout").Usage, "give up", "give up on the first connection", 1)
	c.node.addDataFlag(cmd, gregor.DefaultDataDir)
	for _, name := range []string{"broker", "command-config", "profile", "profiles", "listen", "allow-changes", "schema", "schema-registry", "allowed-host"} {
		cmd.MarkFlagsMutuallyExclusive("link", name)
	}
	setExitPolicy(cmd, oneIfFailed, "0 after SIGINT or SIGTERM, 1 if the console could not start, 2 for misuse.")
	return cmd
}

func (c *consoleFlags) run(cmd *cobra.Command, _ []string) (err error) {
	switch {
	case c.link:
		return c.printBrokersLink(cmd)
	case cmd.Flags().Changed("data"):
		return usagef("--data needs --link; name the cluster to show with --broker")
	}
	for _, name := range c.options.AllowedHosts {
		if err := console.CheckAllowedHost(name); err != nil {
			return usagef("--allowed-host %w", err)
		}
	}
	if _, _, err := splitPort(c.listen); err != nil && cmd.Flags().Changed("listen") {
		return usagef("--listen: %w; want host:port, such as %s", err, defaultConsoleListen)
	}
	if c.options.Schemas, err = decode.Open(c.schemas); err != nil {
		return err
	}
	if err := c.loadProfiles(cmd); err != nil {
		return err
	}
	ctx, deadline := c.limit.start(cmd, "a response from "+strings.Join(c.options.Brokers.Addresses, ", "))
	client, err := admin.Connect(ctx, c.options.Brokers)
	if err = deadline.finish(err); err != nil {
		return err
	}
	client.Close()
	l, err := c.bind(cmd.Context())
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	return c.serve(cmd, l)
}

func (c *consoleFlags) bind(ctx context.Context) (net.Listener, error) {
	network := hostenv.DefaultNetwork()
	if c.listen != "" {
		return network.Listen(ctx, "tcp", c.listen)
	}
	if l, err := network.Listen(ctx, "tcp", defaultConsoleListen); err == nil {
		return l, nil
	}
	return network.Listen(ctx, "tcp", "127.0.0.1:0")
}

// serve runs the console on l, which it closes, until the command's context ends.
func (c *consoleFlags) serve(cmd *cobra.Command, l net.Listener) error {
	o, ctx := c.options, cmd.Context()
	log, flush := unblockOutput(cmd, launch.TextLog)
	defer flush()
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	hostenv.WarnOfSharedPort(o.Logger, l)
	var pages *console.Console
	o.PrintLink = func() {
		fmt.Fprintln(cmd.OutOrStdout(), pages.NewLink(web.LocalURL("http", l.Addr().String())).URL)
	}
	pages = console.New(o)
	defer pages.Close()
	root := http.NewServeMux()
	root.HandleFunc("GET /{$}", web.RedirectToConsole)
	server := &http.Server{
		Handler: web.WithConsole(pages, root), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx }, ErrorLog: slog.NewLogLogger(o.Logger.Handler(), slog.LevelWarn),
	}
	defer server.Close()
	if addr, ok := l.Addr().(*net.TCPAddr); ok && !addr.IP.IsLoopback() {
		o.Logger.Warn("the console has no TLS, so it signs in only browsers that use a loopback address or a proxy with HTTPS", "listen", c.listen)
	}
	for _, p := range o.Profiles {
		fmt.Fprintf(cmd.ErrOrStderr(), "the browser can switch to profile %s (%s)\n", p.Name, consoleMode(p.Changes))
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "serving the console for %s (%s); open this link, which %s:\n", strings.Join(o.Brokers.Addresses, ","), consoleMode(o.Changes), linkTerms())
	o.PrintLink()
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func linkTerms() string {
	return fmt.Sprintf("works once, within %.0f minutes", console.LinkLifetime.Minutes())
}

// printBrokersLink gets a link through gregor.sock. The owner of that socket can also read the broker's files.
func (c *consoleFlags) printBrokersLink(cmd *cobra.Command) error {
	node, err := c.node.client(cmd)
	if err != nil {
		return err
	}
	defer node.Close()
	ctx, deadline := c.limit.start(cmd, "a response from "+c.node.String())
	link, err := node.ConsoleLink(ctx)
	err = deadline.finish(err)
	if s, ok := errors.AsType[*web.StatusError](err); ok && s.Status == http.StatusNotFound {
		return fmt.Errorf(`%s has no console: start it with --http and without gregor.console.enable=false, or run "gregor console"`, &c.node)
	} else if errors.Is(err, web.ErrNoBroker) && !cmd.Flags().Changed("data") {
		return fmt.Errorf("%w\nname the broker's data directory with --data", err)
	} else if err != nil {
		return err
	}
	if link.Expires.IsZero() {
		fmt.Fprintln(cmd.ErrOrStderr(), "this link has no token, because all of the broker's client listeners require authentication")
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), link.URL)
	return err
}
