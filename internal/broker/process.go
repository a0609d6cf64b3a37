package broker

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker/consolenode"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A Process is what the program that runs a node adds to it. The zero value adds nothing, as for an embedded broker.
type Process struct {
	// Console makes the node serve a console on gregor.http.listener, unless it has no broker role or
	// gregor.console.enable is false. It is a function so that programs without a console do not link one.
	Console ConsoleMaker

	// Registry makes the schema registry of a broker. It is a function so that programs without a registry do not link one.
	Registry host.Maker

	// GuardRegistry wraps the handler of the registry's listener, even if the node serves no console.
	GuardRegistry func(web.ConsoleNode, http.Handler) http.Handler

	// Observe is called when /health/live is first served. It receives a function that returns the node's status at any
	// later time. That function does the work of /health/live, so it blocks if a liveness probe would.
	Observe func(status func() Status)

	// Serving is called when a broker begins to serve clients. It receives a function that returns the current Contact.
	Serving func(contact func() Contact)

	// Pending returns the work of the program without which a broker is not ready, or nil.
	Pending func() *problem.Problem

	// Defaults lists settings as key=value, which apply to the keys that the configuration does not set.
	Defaults []string

	// DroppedLogLines returns the number of lines that the program's logger has dropped.
	DroppedLogLines func() int64

	// Profile adds profiles of the process to `gregor support-bundle`.
	Profile web.Profiler

	// KeepDeletedTopics gives deleted topics a grace period even if gregor.undelete.grace.ms is not set.
	KeepDeletedTopics bool

	// SkipSyncs is for log directories that are deleted after a test, and so need not survive a power loss.
	SkipSyncs bool

	// LimitShutdown makes Close limit the shutdown by the number of the broker's replicas, to at most StopTimeoutMax.
	LimitShutdown bool

	// ClusterFile is set for gregor serve --cluster-file.
	ClusterFile ClusterFile

	// ReadOnly is set for gregor serve --read-only.
	ReadOnly *ReadOnly
}

// A ClusterFile stores, outside the log directories, that a service has run.
type ClusterFile interface {
	// Check returns what the previous startup has stored, or nil. It fails if the disk of a directory is not mounted.
	Check(dirs ...string) (*ownership.Former, error)
	// Store is called when the directories have their meta.properties, and before the node serves.
	Store(clusterID string, dirs ...string) error
}

// A Contact says how a client in a broker's process reaches the cluster.
type Contact struct {
	Node    int32
	Address string // of the inter-broker listener
	Tunnel  bool   // this is the only broker, so the client need not use an advertised address, which may work only from outside
}

// reportServing calls Process.Serving.
func (b *Broker) reportServing(c *config.Broker) {
	if b.process.Serving == nil {
		return
	}
	i := slices.IndexFunc(b.listeners, func(l hostenv.Listener) bool { return l.Name == c.InterBrokerListener() })
	l := b.listeners[max(i, 0)]
	address := l.Socket.Addr().String()
	if security.Protocol(l.Endpoint.SecurityProtocol).TLS() { // the certificate has the advertised name
		address = l.Advertised()
	}
	b.process.Serving(func() Contact { return Contact{b.logs.NodeID(), address, len(b.quorum.Image().Brokers()) == 1} })
}

// pending returns the problem of Process.Pending, if any.
func (b *Broker) pending() []problem.Problem {
	if b.process.Pending == nil || b.replicas == nil {
		return nil
	}
	if p := b.process.Pending(); p != nil {
		return []problem.Problem{*p}
	}
	return nil
}

// A ConsoleMaker returns the web console of a broker. It is called before the broker serves clients. An error fails the
// startup.
type ConsoleMaker func(web.ConsoleNode) (web.Console, error)

func (b *Broker) consoleNode(c *config.Broker) web.ConsoleNode {
	return consolenode.New(c, consolenode.Options{
		Listeners: b.listeners, HTTPAddr: b.HTTPAddr(), HTTPURL: b.HTTPURL(), Network: b.env.Network, Channels: b.channels, Logger: b.logger,
		Running: b.running, Entrance: b.entrance(c), Image: func() *metadata.Image { return b.quorum.Image() },
		ListenersOf: func(ctx context.Context, id int32) (string, error) { return b.peers.Listeners(ctx, id) },
	})
}

// mountConsole adds the console of the Process to the HTTP server.
func (b *Broker) mountConsole(c *config.Broker) error {
	if b.process.Console == nil || b.http == nil || !c.IsBroker() || !c.Bool("gregor.console.enable") {
		return nil
	}
	node := b.consoleNode(c)
	console, err := b.process.Console(node)
	if err != nil {
		return err
	}
	b.web.MountConsole(console, node)
	b.started.OnStop("console", func(context.Context) error {
		console.Close()
		return nil
	})
	return nil
}

// A Status is the health of a node together with the progress of its startup.
type Status struct {
	web.Health
	Progress      []string // further details of the startup
	Work          int64    // grows while log loading makes progress
	WaitsForPeers bool     // the startup depends on other nodes, so a restart would not speed it up
}

func (b *Broker) status() Status {
	s := Status{Health: b.health()}
	switch s.State {
	case web.Starting:
		s.WaitsForPeers = b.mode.Clustered()
	case web.Recovery:
		p := b.logs.Progress()
		var recovered int64
		for _, d := range p.Dirs {
			s.Work += d.LogsDone + d.SegmentsDone + d.BytesDone
			recovered += d.BytesDone
		}
		if s.WaitsForPeers = p.Done && b.mode.Clustered(); s.WaitsForPeers {
			s.Progress = append(s.Progress, "waiting for the active controller to unfence this broker")
		} else if recovered > 0 {
			s.Progress = append(s.Progress, fmt.Sprintf("%s verified after an unclean shutdown", human.Bytes(recovered)))
		}
	}
	return s
}
