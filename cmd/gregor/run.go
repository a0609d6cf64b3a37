package main

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/launcher"
)

// The exit codes of gregor run that are not the command's, as in env and docker run.
const (
	exitNoCluster     = 125
	exitCannotExecute = 126
	exitNotFound      = 127
)

type runFlags struct {
	launcher.Options
	settings, users, topics, variables []string
}

func runWithClusterCommand() *cobra.Command {
	var r runFlags
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command, such as a test suite, beside a temporary cluster",
		Long: `Start a temporary cluster, run a command, and remove the cluster when the command ends. The command finds the
brokers in KAFKA_BOOTSTRAP_SERVERS and GREGOR_BROKER, or at a fixed address with --port. With the flags for
them, it also gets SCHEMA_REGISTRY_URL, KAFKA_CA_FILE and KAFKA_CLIENT_CERT_FILE.

Signals are passed on to the command. If it fails, the end of the brokers' log is shown.`,
		Example: `  gregor run -- cargo test
  gregor run --port 9092 --topic orders:3 -- bundle exec rspec
  gregor run --nodes 3 --tls --user alice:pencil --acl 'alice all topic:*' -- make test`,
		Args: cobra.MinimumNArgs(1),
		RunE: r.run,
	}
	f := cmd.Flags()
	f.SetInterspersed(false) // later flags are the command's
	f.IntVar(&r.Nodes, "nodes", 0, "`number` of nodes (default: 1, or as many as there are ports or IDs)")
	f.IntSliceVar(&r.Ports, "port", nil, "`ports` on localhost, one for each node (default: free ports)")
	f.IntSliceVar(&r.NodeIDs, "node-id", nil, "`IDs` of the nodes (default: 1, 2 and so on)")
	f.StringArrayVar(&r.Listeners, "listener", nil, "`listener` in place of the default one, as SSL or SSL://localhost:9093; can be repeated")
	f.BoolVar(&r.TLS, "tls", false, "encrypt connections, with certificates from a new CA")
	f.StringArrayVar(&r.users, "user", nil, "require SASL, and create a user as `name:password`; can be repeated")
	f.StringArrayVar(&r.ACLs, "acl", nil, "allow only what the ACLs allow, with a `rule` such as 'alice read,write topic:orders'; can be repeated")
	f.StringSliceVarP(&r.topics, "topic", "t", nil, "`topics` to create, as NAME or NAME:PARTITIONS")
	f.BoolVar(&r.Registry, "registry", false, "serve a schema registry")
	f.IntVar(&r.RegistryPort, "registry-port", 0, "serve a schema registry on this `port`")
	f.StringArrayVarP(&r.settings, "set", "s", nil, "broker config, as `key=value`; can be repeated")
	f.StringSliceVar(&r.variables, "export", nil, "`names` of further environment variables that get the bootstrap servers")
	setExitCodes(cmd, "that of the command, 125 if the cluster did not start, 126 or 127 if the command could not be run or found, 2 for misuse.")
	return cmd
}

func (r *runFlags) run(cmd *cobra.Command, args []string) error {
	if err := r.parse(cmd); err != nil {
		return err
	}
	command := exec.Command(args[0], args[1:]...)
	if command.Err != nil {
		return runError{command.Err, exitNotFound}
	}
	command.Stdin, command.Stdout, command.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	executable, err := os.Executable()
	if err != nil {
		return runError{err, exitNoCluster}
	}
	code, err := launcher.RunCommand(cmd.Context(), executable, r.Options, command, r.variables)
	if err == nil && code == launcher.Interrupted {
		dieOfInterrupt()
	}
	switch {
	case errors.Is(err, launcher.ErrCannotExecute) && errors.Is(err, os.ErrNotExist):
		return runError{err, exitNotFound}
	case errors.Is(err, launcher.ErrCannotExecute):
		return runError{err, exitCannotExecute}
	case err != nil:
		return runError{err, exitNoCluster}
	case code != 0:
		return runError{reportedError{errors.New("the command has failed")}, code}
	}
	return nil
}

// dieOfInterrupt ends the process with SIGINT where that is possible. A shell continues its script after a mere exit code.
func dieOfInterrupt() {
	signal.Reset(os.Interrupt)
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(os.Interrupt) == nil {
		time.Sleep(time.Second) // another thread may get the signal
	}
}

// parse fills in the options whose flags have a syntax of their own.
func (r *runFlags) parse(cmd *cobra.Command) error {
	if cmd.Flags().Changed("nodes") && r.Nodes < 1 {
		return usagef("--nodes %d: want at least 1", r.Nodes)
	}
	r.Settings, r.Users, r.Topics = map[string]string{}, map[string]string{}, launcher.Topics{}
	for i, setting := range r.settings {
		key, value, ok := strings.Cut(setting, "=")
		if !ok {
			return usagef("--set number %d: want key=value", i+1) // the text may be a password
		}
		r.Settings[key] = admin.ExpandUnit(key, value)
	}
	for _, user := range r.users {
		name, password, ok := strings.Cut(user, ":")
		if !ok {
			return usagef("--user %q: want name:password", user)
		}
		if _, twice := r.Users[name]; twice {
			return usagef("--user: %q is given twice", name)
		}
		r.Users[name] = password
	}
	for _, text := range r.topics {
		t := launcher.Topic{Partitions: -1, Replicas: -1}
		name, count, hasCount := strings.Cut(text, ":")
		if hasCount {
			partitions, err := strconv.ParseInt(count, 10, 32)
			if err != nil || partitions < 1 {
				return usagef("--topic %q: want NAME or NAME:PARTITIONS", text)
			}
			t.Partitions = int32(partitions)
		}
		if _, twice := r.Topics[name]; twice {
			return usagef("--topic: %q is given twice", name)
		}
		r.Topics[name] = t
	}
	for _, name := range r.variables {
		if name == "" || strings.Contains(name, "=") {
			return usagef("--export %q: want only the name of a variable", name)
		}
	}
	return nil
}
