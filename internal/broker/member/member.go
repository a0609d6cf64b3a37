package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

// Options are the parts of a node that a Member uses.
type Options struct {
	Heap     func() int64 // returns the current heap limit, or 0
	Env      hostenv.Env
	Network  hostenv.Network // for the controller listeners
	Channels *channels.Set
	Timings  lifecycle.Timings

	Read        func() *quorum.Quorum                      // returns nil until the metadata log has been read
	Verify      func(address string, summary []byte) error // see peer.Options
	HasMetadata func() bool                                // reports whether the metadata log has records

	NewClusterID func() string
	PresetID     bool // an existing cluster must have the ID that NewClusterID returns

	Fail    func(error) // ends the node
	Logger  *slog.Logger
	Started *component.Stack
}

// A Member is the state that a node needs to be part of a multi-node cluster: its connections to the active controller
// and, on a controller, the controller listeners.
type Member struct {
	opts      Options
	node      int32
	mode      mode.Mode      // Voter or Observer
	voters    []quorum.Voter // controller.quorum.voters
	votersMu  sync.Mutex     // guards voters against Endpoints, which a survey can call during the startup
	bootstrap []string       // controller.quorum.bootstrap.servers
	tuning    quorum.Tuning

	Active  *rpc.ControllerClient  // to the active controller
	Fetches *rpc.ControllerChannel // for metadata fetches and voter requests, to any controller

	Sockets []hostenv.Listener         // controller listeners, in the order of controller.listener.names
	address string                     // the advertised host:port of the first of them
	Server  *wire.Server               // of the controller listeners
	cluster atomic.Pointer[string]     // the cluster ID; "" if the node is new, nil until that is known
	serving atomic.Pointer[api.Server] // handles the controller listeners; nil until the quorum has started

	refusals    refusals
	discovering atomic.Bool // DiscoverVoters is waiting for the other controllers

	kafka     kafkaVoters
	registrar *controllerRegistrar // nil unless the node is a controller
	joined    chan struct{}        // closed when quorum is set
	quorum    *quorum.Quorum
}

// New reads the configuration of a node of a multi-node cluster.
func New(c *config.Broker, o Options) (*Member, error) {
	listed, err := c.QuorumVoters()
	if err != nil {
		return nil, err
	}
	tuning, err := QuorumTuning(c)
	if err != nil {
		return nil, err
	}
	m := &Member{
		node: int32(c.Int("node.id")), mode: c.Mode(), bootstrap: c.List("controller.quorum.bootstrap.servers"),
		opts: o, tuning: tuning,
		joined: make(chan struct{}),
	}
	timeout := c.Milliseconds("controller.socket.timeout.ms")
	m.Active = &rpc.ControllerClient{NodeID: m.node, Channel: &rpc.ControllerChannel{Dial: m.dial, Verify: o.Verify, ClientID: fmt.Sprintf("broker-%d", m.node), Timeout: timeout}}
	m.Fetches = &rpc.ControllerChannel{Dial: m.dial, Verify: o.Verify, ClientID: fmt.Sprintf("raft-client-%d", m.node), Timeout: timeout}
	for _, l := range listed {
		m.voters = append(m.voters, quorum.Voter{ID: l.ID, Address: l.Addr()})
	}
	o.Started.OnStop("connections to the voters", m.Fetches.Close)
	return m, nil
}

// QuorumTuning reads the controller.quorum.* timeouts and sizes. An election timeout of 0 stands for the default.
func QuorumTuning(c *config.Broker) (quorum.Tuning, error) {
	var errs []error
	timeout := func(key string, zeroAllowed bool) time.Duration {
		d := c.Milliseconds(key)
		if d < quorum.MinTimeout && (d != 0 || !zeroAllowed) {
			errs = append(errs, fmt.Errorf("%s=%d: want at least %d", key, d.Milliseconds(), quorum.MinTimeout.Milliseconds()))
		}
		return d
	}
	t := quorum.Tuning{
		FetchTimeout:       timeout("controller.quorum.fetch.timeout.ms", false),
		ElectionTimeout:    timeout("controller.quorum.election.timeout.ms", true),
		RequestTimeout:     timeout("controller.quorum.request.timeout.ms", false),
		RetryBackoff:       c.Milliseconds("controller.quorum.retry.backoff.ms"),
		FetchBytes:         c.Int("controller.quorum.fetch.max.bytes"),
		FetchSnapshotBytes: c.Int("controller.quorum.fetch.snapshot.max.bytes"),
	}
	return t, errors.Join(errs...)
}

// QuorumPeers returns the quorum's multi-node options.
func (m *Member) QuorumPeers(c *config.Broker, found *logdir.Inspection, takeOver bool) *quorum.Peers {
	p := &quorum.Peers{
		Voters: m.voters, Bootstrap: m.bootstrap, Dial: m.dial, Tuning: m.tuning, TakeOver: takeOver,
		Discovered: len(c.List("controller.quorum.voters")) == 0, CopyName: c.String("gregor.copy.name"),
		FastFailover: m.fastElections(found.ClusterID), Listener: c.ControllerListener(),
	}
	if m.mode == mode.Observer {
		p.Source = &rpc.MetadataSource{ClusterID: found.ClusterID, Request: m.Fetches.Request}
		return p
	}
	p.Endpoints, p.FirstRecords = m.Endpoints(), controller.ELRRecords(c.Int("min.insync.replicas"))
	for _, d := range found.Dirs {
		if filepath.Clean(d.Path) == filepath.Clean(c.MetadataLogDir()) {
			p.DirectoryID = d.Meta.DirectoryID
		}
	}
	return p
}

// Endpoints returns this controller's advertised endpoints. Its entry in controller.quorum.voters overrides the first
// one.
func (m *Member) Endpoints() (list []metadata.Endpoint) {
	for _, l := range m.Sockets {
		list = append(list, metadata.Endpoint{Name: l.Name, Host: l.Endpoint.Host, Port: l.Endpoint.Port})
	}
	m.votersMu.Lock()
	defer m.votersMu.Unlock()
	for _, v := range m.voters {
		if v.ID == m.node {
			list[0].Host, list[0].Port, _ = quorum.SplitAddress(v.Address)
		}
	}
	return list
}

// Addr returns the host:port at which other nodes reach this controller, or "" if it has no controller listener.
func (m *Member) Addr() string {
	if len(m.Sockets) == 0 {
		return ""
	}
	own := m.Endpoints()[0]
	return net.JoinHostPort(own.Host, strconv.Itoa(int(own.Port)))
}

// HasMetadata reports whether the metadata log has records.
func (m *Member) HasMetadata() bool { return m.opts.HasMetadata() }

// DiscoverVoters finds the voters of a new or restored controller that has no static voter list.
func (m *Member) DiscoverVoters(ctx context.Context, restored bool) error {
	if len(m.voters) > 0 || m.HasMetadata() && !restored {
		return nil
	}
	m.discovering.Store(true)
	defer m.discovering.Store(false)
	b := m.bootstrapper()
	b.Restored = restored
	voters, err := b.Discover(ctx, m.bootstrap)
	m.votersMu.Lock()
	defer m.votersMu.Unlock()
	m.voters = voters
	return err
}

// Join connects the member to the quorum, which must have started.
func (m *Member) Join(q *quorum.Quorum, clusterID string) {
	m.quorum, m.Active.Quorum, m.Active.ClusterID = q, q, clusterID
	close(m.joined)
}

// CatchUp waits until this node has applied the changes that the active controller has committed. See quorum.Quorum.CatchUp.
func (m *Member) CatchUp(ctx context.Context) error {
	return m.quorum.CatchUp(ctx, m.Active.Source())
}

// dial connects to a controller. When the node connects to itself, it verifies its certificate against its advertised
// name instead of the socket's address.
func (m *Member) dial(ctx context.Context, address string) (net.Conn, error) {
	name := address
	if len(m.Sockets) > 0 && address == m.Sockets[0].Socket.Addr().String() {
		name = m.Addr()
	}
	nc, err := m.opts.Channels.ToControllers.Dial(ctx, address, name)
	if err == nil || ctx.Err() == nil { // an attempt that was given up shows nothing
		m.refusals.observe(address, err, time.Now())
	}
	return nc, err
}

// fastElections returns the quorum's options for gregor.fast.failover.enable, or nil if that is false.
func (m *Member) fastElections(clusterID string) *quorum.FastFailover {
	if !m.opts.Timings.Fast {
		return nil
	}
	f := &quorum.FastFailover{Silence: m.opts.Timings.LeaderSilence, FalseAlarm: m.opts.Env.FalseAlarm}
	fetches := m.Fetches
	f.Connect = func() (quorum.Source, func()) {
		channel := &rpc.ControllerChannel{Dial: fetches.Dial, Verify: fetches.Verify, ClientID: fetches.ClientID, Timeout: fetches.Timeout}
		return &rpc.MetadataSource{ClusterID: clusterID, Request: channel.Request}, func() { _ = channel.Close(context.Background()) } // never fails
	}
	return f
}
