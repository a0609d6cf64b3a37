package main

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/serverstart"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/launch"
)

func main() {
	if code := runProgram(); code != 0 {
		os.Exit(code)
	}
}

// runProgram runs the command line of this process, and returns the exit code.
func runProgram() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	t, args, isTool := kafkatools.Find(os.Args)
	serves := !isTool && len(os.Args) > 1 && os.Args[1] == "serve"
	if serves || t.Name == serverstart.Name {
		ctx, stop = launch.HandleSignals(ctx, os.Stderr)
		defer stop()
	}
	if isTool {
		return t.Main(ctx, tool.Host(), args)
	}
	return execute(ctx, rootCommandFor(os.Args[1:]))
}

// execute runs the command line of root, reports its error, and returns the exit code.
func execute(ctx context.Context, root *cobra.Command) int {
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil {
		reportError(cmd, err)
	}
	return exitCode(err)
}

// rootCommandFor returns a root command that can run args. A broker does without the other commands, because their
// 600 KB would cause a garbage collection during its startup.
func rootCommandFor(args []string) *cobra.Command {
	if len(args) > 0 && args[0] == "serve" {
		return newRoot(serveCommand())
	}
	if len(args) > 0 && args[0] == "launch" {
		return newRoot(launchCommand())
	}
	return rootCommand()
}

func rootCommand() *cobra.Command {
	return newRoot(
		serveCommand(),
		initCommand(),
		runWithClusterCommand(),
		launchCommand(),
		topicsCommand(),
		applyCommand(),
		exportCommand(),
		produceCommand(),
		consumeCommand(),
		keysCommand(),
		schemasCommand(),
		consoleCommand(),
		benchCommand(),
		clusterCommand(),
		configsCommand(),
		featuresCommand(),
		logDirsCommand(),
		holdsCommand(),
		setAsideCommand(),
		tierCommand(),
		backupCommand(),
		mirrorCommand(),
		groupsCommand(),
		clientsCommand(),
		historyCommand(),
		transactionsCommand(),
		healthCommand(),
		explainCommand(),
		supportBundleCommand(),
		aclsCommand(),
		usersCommand(),
		tokensCommand(),
		quotasCommand(),
		certsCommand(),
		dumpCommand(),
		checkCommand(),
		repairDirsCommand(),
		configCommand(),
		installToolsCommand(),
		profilesCommand(),
		completionCommand(),
		versionCommand(),
	)
}

func newRoot(commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:   "gregor",
		Short: "A Kafka broker in one static binary",
		Long: `gregor does Apache Kafka's job in one static binary. It uses the same wire protocol, the same files
and the same configuration keys.

Getting started:

  gregor serve                      run a broker on 127.0.0.1:9092, with data in ./gregor-data
  gregor serve --dev                the same, with a schema registry and a web console that allows changes
  gregor topics create greetings
  echo hello | gregor produce greetings
  gregor consume greetings --from beginning
  gregor console                    look into the cluster with a web browser

Troubleshooting:

  gregor cluster health             under-replicated or offline partitions, offline brokers and disks
  gregor health                     whether one node is ready, for probes and scripts
  gregor groups describe GROUP      consumer lag, in records and seconds
  gregor explain orders-3@184467    a record that is still there
  gregor explain TOPIC|GROUP        a topic that is not being compacted, a group that keeps rebalancing
  gregor transactions hanging       read_committed consumers that are stuck
  gregor check DIR                  corrupt segments, and indexes that the broker must rebuild
  gregor repair DIR                 corrupt files of a stopped broker, from a replica or a backup
  gregor dump FILE|DIR              the contents of segments, indexes and the metadata log
  gregor config check FILE          errors and misspelled keys in a server.properties file
  gregor help serve                 startup is rejected after a lost disk or a lost quorum
  gregor help users                 authentication failures: SCRAM passwords, TLS and SASL settings
  gregor acls explain               authorization failures`,
		Version:       version(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(commands...)
	applyConventions(root)
	return root
}

// groupCommands divides the list of commands in the help by task.
func groupCommands(root *cobra.Command) {
	for _, group := range []struct{ title, names string }{
		{"Run a broker:", "serve init run launch config"},
		{"Topics, records and groups:", "topics produce consume keys groups clients history schemas transactions console"},
		{"Cluster administration:", "cluster configs apply export features log-dirs tier"},
		{"Security:", "users acls tokens quotas certs"},
		{"Diagnosis:", "health explain check dump bench support-bundle"},
		{"Backup and recovery:", "backup mirror repair holds set-aside"},
		{"This program:", "profiles install-tools completion version help"},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(group.names), cmd.Name()) {
				cmd.GroupID = group.title
			}
		}
	}
}
