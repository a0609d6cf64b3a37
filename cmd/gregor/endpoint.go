package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
	"github.com/gregor-kafka/gregor/internal/web"
)

// An adminEndpoint locates the HTTP API of one running node: the Unix socket in its data directory, or its
// gregor.http.listener.
type adminEndpoint struct {
	data, http string
}

func (e *adminEndpoint) addDataFlag(cmd *cobra.Command, byDefault string) {
	cmd.Flags().StringVarP(&e.data, "data", "d", byDefault, "data `directory` of the running node: the first entry of its log.dirs")
}

func (e *adminEndpoint) addHTTPFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&e.http, "http", "", "connect to the node's gregor.http.listener at `[https://]host:port`")
	cmd.MarkFlagsMutuallyExclusive("data", "http")
}

func (e *adminEndpoint) String() string {
	if e.http != "" {
		return "the node at " + e.http
	}
	return "the node in " + e.data
}

// client returns a client of the HTTP listener if --http was given, and of the Unix socket otherwise.
func (e *adminEndpoint) client(cmd *cobra.Command) (*web.Client, error) {
	switch flags := cmd.Flags(); {
	case e.http == "" && (e.data == "" || flags.Changed("http")):
		return nil, usagef("--data or --http is empty: give a value, or leave the flag out")
	case e.http == "" && flags.Changed("command-config"):
		return nil, usagef("--command-config has no effect on a data directory: add --http, or leave it out")
	case e.http == "":
		return web.NewSocketClient(e.data), nil
	}
	if err := web.CheckAddress(e.http); err != nil {
		return nil, usagef("--http: %w", err)
	}
	file, _ := cmd.Flags().GetString("command-config")
	access, err := web.ClientAccess(e.http, file, textfile.ReadFileBytes)
	if err != nil {
		return nil, incompleteError{fmt.Errorf("--command-config: %w", err)}
	}
	return web.NewHTTPClient(e.http, access), nil
}

// A nodeAction is the work of a command that uses the HTTP API of one broker. Its call has no admin client.
type nodeAction func(*call, *web.Client) error

// nodeCommand makes cmd connect to a broker through --data or, if overHTTP is set, through --http, and then run do.
func nodeCommand(cmd *cobra.Command, overHTTP bool, do nodeAction) *adminEndpoint {
	e, flags := new(adminEndpoint), "--data"
	e.addDataFlag(cmd, gregor.DefaultDataDir)
	if overHTTP {
		e.addHTTPFlag(cmd)
		addCommandConfigFlag(cmd, new(string))
		flags = "--http or --data"
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		unknown, ok := errors.AsType[*pflag.NotExistError](err)
		if ok && slices.Contains(append(securityFlags(), "X", "b", "broker", "brokers", "bootstrap-server", "profile", "http", "command-config"), unknown.GetSpecifiedName()) {
			return fmt.Errorf("%w; %s works on one broker and does not use the Kafka protocol, so name the broker with %s", err, cmd.CommandPath(), flags)
		}
		return flagError(cmd, err)
	})
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, defaultTimeout)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkDefaultNode(cmd, flags); err != nil {
			return err
		}
		node, err := e.client(cmd)
		if err != nil {
			return err
		}
		defer node.Close()
		ctx, deadline := limit.start(cmd, "a response from "+e.String())
		c := &call{ctx: ctx, args: args, out: cmd.OutOrStdout(), output: *chosen, approval: approval{cmd, deadline}}
		defer c.endProgress()
		if err = deadline.finish(do(c, node)); web.Unanswered(err) {
			return incompleteError{err}
		}
		return err
	}
	return e
}

// checkDefaultNode prevents the mistake of using the default data directory while the other commands go to a cluster
// elsewhere. GREGOR_BROKER only causes a notice, because it may name this machine.
func checkDefaultNode(cmd *cobra.Command, flags string) error {
	if cmd.Flags().Changed("data") || cmd.Flags().Changed("http") {
		return nil
	}
	remote := func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		return host != "localhost" && !net.ParseIP(host).IsLoopback()
	}
	if variable := os.Getenv("GREGOR_BROKER"); variable != "" {
		if slices.ContainsFunc(strings.Split(variable, ","), remote) {
			fmt.Fprintf(cmd.ErrOrStderr(), "using the broker in ./%s, because GREGOR_BROKER=%s does not apply to this command\n", gregor.DefaultDataDir, human.Printable(variable))
		}
		return nil
	}
	p, err := profile.Select(profileDir(), os.Getenv("GREGOR_PROFILE"))
	if err == nil && p != nil {
		return usagef("the current profile selects the cluster at %s, but this command works on one broker: name it with %s", strings.Join(p.Brokers, ","), flags)
	}
	return err
}
