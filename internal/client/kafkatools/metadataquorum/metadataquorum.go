// Package metadataquorum is kafka-metadata-quorum.
package metadataquorum

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

const dryRunHelp = "only print what would be done"

// A session is the state of one invocation.
type session struct {
	env    *tool.Env
	client *tool.Client
}

// Main runs kafka-metadata-quorum.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	p := argparse.New("kafka-metadata-quorum", "Show the state of the metadata quorum, and add and remove its voters.")
	servers := p.String("brokers to connect to, as host:port,...", "--bootstrap-server")
	controllers := p.String("controllers to connect to, as host:port,...", "--bootstrap-controller")
	p.Exclusive(true, servers, controllers)
	configFile := p.String("file with client properties; for add-controller, also the new controller's server.properties", "--command-config")

	describe := p.Command("describe", "show the leader, the voters and the observers")
	status := describe.Flag("print a summary", "--status")
	replication := describe.Flag("print the position of each replica", "--replication")
	human := describe.Flag("with --replication, print ages instead of timestamps", "--human-readable")
	add := p.Command("add-controller", "make the controller that --command-config describes a voter")
	addDryRun := add.Flag(dryRunHelp, "--dry-run")
	remove := p.Command("remove-controller", "remove a voter")
	id := remove.Int(32, "the voter's node ID", "--controller-id", "-i").Required()
	directory := remove.String("the voter's directory ID, as describe shows it", "--controller-directory-id", "-d").Required()
	removeDryRun := remove.Flag(dryRunHelp, "--dry-run")
	unregister := remove.Flag("also remove the controller's registration", "--unregister")

	command, misuse := p.Parse(args)
	if misuse != nil {
		return misuse.Report(env.Stdout, env.Stderr)
	}
	if _, err := os.Stat(configFile.Value()); configFile.Given() && errors.Is(err, fs.ErrNotExist) {
		return env.Exit(tool.Tersef("Properties file %s does not exist.", configFile.Value()))
	}
	client, err := tool.Connect(ctx, env, tool.Target{Servers: servers.Value(), Controllers: controllers.Value(), ConfigFile: configFile.Value()})
	if err != nil {
		return env.Failed(err)
	}
	defer client.Close()
	switch s := (session{env, client}); {
	case command == add && !configFile.Given():
		err = tool.Terse("You must supply the configuration file of the controller you are adding when using add-controller.")
	case command == add:
		err = s.add(ctx, addDryRun.Given())
	case command == remove:
		err = s.remove(ctx, int32(id.Int(0)), directory.Value(), removeDryRun.Given(), unregister.Given())
	case status.Given() && replication.Given():
		err = tool.Terse("Only one of --status or --replication should be specified with describe sub-command")
	case replication.Given():
		err = s.printReplication(ctx, human.Given())
	case !status.Given():
		err = tool.Terse("One of --status or --replication must be specified with describe sub-command")
	case human.Given():
		err = tool.Terse("The option --human-readable is only supported along with --replication")
	default:
		err = s.printStatus(ctx)
	}
	return env.Exit(err)
}
