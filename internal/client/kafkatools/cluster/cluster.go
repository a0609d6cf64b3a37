// Package cluster is kafka-cluster.
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/apiversions"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A command holds the options that all commands have, and the function that runs it.
type command struct {
	servers, controllers, oldConfig, config *argparse.Option
	run                                     func(*session, context.Context) error
}

// A session is the state of one invocation.
type session struct {
	env    *tool.Env
	client *tool.Client

	brokerID, controllerID, includeFenced *argparse.Option
}

// Main runs kafka-cluster.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	p := argparse.New("kafka-cluster", "Show the ID and the nodes of a cluster, and unregister nodes.")
	commands := map[*argparse.Parser]command{}
	add := func(name, help string, run func(*session, context.Context) error) *argparse.Parser {
		c := p.Command(name, help)
		commands[c] = command{
			servers:     c.String("brokers to connect to, as host:port,...", "--bootstrap-server", "-b"),
			controllers: c.String("controllers to connect to, as host:port,...", "--bootstrap-controller", "-C"),
			oldConfig:   c.String("deprecated: the same as --command-config", "--config"),
			config:      c.String("file with client properties, such as those for TLS and SASL", "--command-config", "-c"),
			run:         run,
		}
		c.Exclusive(true, commands[c].servers, commands[c].controllers)
		return c
	}
	s := &session{env: env}
	add("cluster-id", "print the ID of the cluster", (*session).printID)
	s.brokerID = add("unregister", "remove a broker that will not return from the metadata", (*session).unregisterBroker).
		Int(32, "the broker's node ID", "--id", "-i").Required()
	s.controllerID = add("unregister-controller", "remove a controller that is no longer a voter from the metadata", (*session).unregisterController).
		Int(32, "the controller's node ID", "--id", "-i").Required()
	s.includeFenced = add("list-endpoints", "list the addresses of the brokers or the controllers", (*session).printEndpoints).
		Flag("also list brokers that are fenced", "--include-fenced-brokers")
	add("api-versions", "list the API versions that each broker or controller supports", (*session).printVersions)

	chosen, misuse := p.Parse(args)
	if misuse != nil {
		misuse.Report(env.Stdout, env.Stderr)
		return 1 // also for --help, as in Kafka
	}
	c := commands[chosen]
	if c.oldConfig.Given() {
		if c.config.Given() {
			return env.Failed(tool.Throw("net.sourceforge.argparse4j.inf.ArgumentParserException", "--config and --command-config cannot be specified together."))
		}
		env.Println("Option --config has been deprecated and will be removed in a future version. Use --command-config instead.")
		c.config = c.oldConfig
	}
	var err error
	if s.client, err = tool.Connect(ctx, env, tool.Target{Servers: c.servers.Value(), Controllers: c.controllers.Value(), ConfigFile: c.config.Value()}); err != nil {
		return env.Failed(err)
	}
	defer s.client.Close()
	return env.Exit(c.run(s, ctx))
}

func (s *session) printID(ctx context.Context) error {
	cluster, err := s.client.Cluster(ctx, false)
	if err == nil {
		s.env.Println("Cluster ID: " + cluster.ClusterID)
	}
	return tool.Execution(err)
}

func (s *session) unregisterBroker(ctx context.Context) error {
	id := int32(s.brokerID.Int(0))
	_, err := tool.ToController(ctx, s.client.Call("unregisterBroker"), &kmsg.UnregisterBrokerRequest{BrokerID: id},
		func(r *kmsg.UnregisterBrokerResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
	return s.unregistered("Broker", id, err)
}

func (s *session) unregisterController(ctx context.Context) error {
	id := int32(s.controllerID.Int(0))
	return s.unregistered("Controller", id, s.client.UnregisterController(ctx, id))
}

func (s *session) unregistered(role string, id int32, err error) error {
	if err == nil {
		s.env.Printf("%s %d is no longer registered.\n", role, id)
	} else if tool.AsException(err).Class == tool.KafkaErrors+"UnsupportedVersionException" {
		s.env.Printf("The target cluster does not support the %s unregistration API.\n", strings.ToLower(role))
	}
	return tool.Execution(err)
}

type node = kmsg.DescribeClusterResponseBroker

func (s *session) printEndpoints(ctx context.Context) error {
	if s.includeFenced.Given() && s.client.UsesControllers() {
		return tool.IllegalArgument("The option --include-fenced-brokers is only supported with --bootstrap-server option")
	}
	cluster, err := s.client.Cluster(ctx, s.includeFenced.Given())
	if err != nil {
		return tool.Execution(err)
	}
	hostWidth, rackWidth := 0, 0
	for _, n := range cluster.Brokers {
		hostWidth = max(hostWidth, len(n.Host))
		if n.Rack != nil {
			rackWidth = max(rackWidth, len(*n.Rack))
		}
	}
	row := func(id any, host string, port any, rack, state, kind string) {
		state = fmt.Sprintf("%-10s ", state)
		if s.client.UsesControllers() {
			state = ""
		}
		s.env.Printf("%-10v %-*s %-10v %-*s %s%-15s\n", id, cmp.Or(hostWidth, 100), host, port, cmp.Or(rackWidth, 10), rack, state, kind)
	}
	row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	for _, n := range tool.HashOrder(cluster.Brokers, func(n node) int32 { return n.NodeID }) {
		state, kind := "unfenced", "broker"
		if n.IsFenced {
			state = "fenced"
		}
		if s.client.UsesControllers() {
			kind = "controller"
		}
		row(n.NodeID, n.Host, n.Port, tool.OrNull(n.Rack), state, kind)
	}
	return nil
}

func (s *session) printVersions(ctx context.Context) error {
	cluster, err := s.client.Cluster(ctx, false)
	if err != nil {
		return tool.Execution(err)
	}
	nodes := slices.SortedFunc(slices.Values(cluster.Brokers), func(a, b node) int { return cmp.Compare(a.NodeID, b.NodeID) })
	texts := make([]string, len(nodes))
	var requests sync.WaitGroup
	for i, n := range nodes {
		requests.Go(func() {
			if resp, err := tool.APIVersions(ctx, s.client.Call("describeFeatures").To(n.NodeID)); err != nil {
				texts[i] = "ERROR: " + err.Error()
			} else {
				texts[i] = apiversions.Format(resp.ApiKeys)
			}
		})
	}
	requests.Wait()
	for i, n := range nodes {
		s.env.Printf("%s:%d (id: %d rack: %s isFenced: %t) -> %s\n", n.Host, n.Port, n.NodeID, tool.OrNull(n.Rack), n.IsFenced, texts[i])
	}
	return nil
}
