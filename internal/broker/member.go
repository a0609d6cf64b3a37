package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/mode"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/wire"
)

// A member is the state that a node needs to be part of a multi-node cluster: its connections to the active controller
// and, on a controller, the controller listeners.
type member struct {
	authorizer *acl.Authorizer
	node       int32
	mode       mode.Mode      // Voter or Observer
	voters     []quorum.Voter // controller.quorum.voters
	bootstrap  []string       // controller.quorum.bootstrap.servers
	dialer     *dialer
	tuning     quorum.Tuning

	active  *rpc.ControllerClient  // to the active controller
	fetches *rpc.ControllerChannel // for metadata fetches and voter requests, to any controller

	sockets []listener                     // controller listeners, in the order of controller.listener.names
	address string                         // the advertised host:port of the first of them
	server  *wire.Server                   // of the controller listeners
	cluster atomic.Pointer[string]         // the cluster ID; "" if the node is new, nil until that is known
	read    *atomic.Pointer[quorum.Quorum] // Broker.admitting
	serving atomic.Pointer[api.Server]     // handles the controller listeners; nil until the quorum has started

	kafka       kafkaVoters
	registrar   *controllerRegistrar // nil unless the node is a controller
	hasMetadata func() bool          // reports whether the metadata log has records
	alone       bool                 // controller.Registration.Standalone
	found       logdir.Inspection    // kept so that catchUp can check the partitions against the current metadata
	joined      chan struct{}        // closed when quorum is set
	quorum      *quorum.Quorum
}

// newMember reads the configuration of a node of a multi-node cluster.
func newMember(c *config.Broker, dialer *dialer) (*member, error) {
	listed, err := c.QuorumVoters()
	if err != nil {
		return nil, err
	}
	tuning, err := quorumTuning(c)
	if err != nil {
		return nil, err
	}
	m := &member{
		node: int32(c.Int("node.id")), mode: c.Mode(), bootstrap: c.List("controller.quorum.bootstrap.servers"),
		dialer: dialer, tuning: tuning,
		joined: make(chan struct{}),
	}
	timeout := c.Milliseconds("controller.socket.timeout.ms")
	m.active = &rpc.ControllerClient{NodeID: m.node, Channel: &rpc.ControllerChannel{Dial: m.dial, ClientID: fmt.Sprintf("broker-%d", m.node), Timeout: timeout}}
	m.fetches = &rpc.ControllerChannel{Dial: m.dial, ClientID: fmt.Sprintf("raft-client-%d", m.node), Timeout: timeout}
	for _, l := range listed {
		m.voters = append(m.voters, quorum.Voter{ID: l.ID, Address: l.Addr()})
	}
	return m, nil
}

// quorumTuning reads the controller.quorum.* timeouts and sizes. An election timeout of 0 stands for the default.
func quorumTuning(c *config.Broker) (quorum.Tuning, error) {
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

// quorumPeers returns the quorum's multi-node options, or nil on a standalone node.
func (b *Broker) quorumPeers(c *config.Broker, found *logdir.Inspection) *quorum.Peers {
	if !b.mode.Clustered() {
		return nil
	}
	m := b.member
	p := &quorum.Peers{
		Voters: m.voters, Bootstrap: m.bootstrap, Dial: m.dial, Tuning: m.tuning, TakeOver: b.recovery.takeOver,
		FastFailover: b.fastElections(found.ClusterID),
	}
	if m.mode == mode.Observer {
		p.Source = &rpc.MetadataSource{ClusterID: found.ClusterID, Request: m.fetches.Request}
		return p
	}
	p.Endpoints, p.FirstRecords = m.endpoints(), controller.ELRRecords(c.Int("min.insync.replicas"))
	for _, d := range found.Dirs {
		if filepath.Clean(d.Path) == filepath.Clean(metadataDir(c)) {
			p.DirectoryID = d.Meta.DirectoryID
		}
	}
	return p
}

// endpoints returns this controller's advertised endpoints. Its entry in controller.quorum.voters overrides the first
// one.
func (m *member) endpoints() (list []metadata.Endpoint) {
	for _, l := range m.sockets {
		list = append(list, metadata.Endpoint{Name: l.name, Host: l.endpoint.Host, Port: l.endpoint.Port})
	}
	for _, v := range m.voters {
		if v.ID == m.node {
			list[0].Host, list[0].Port, _ = quorum.SplitAddress(v.Address)
		}
	}
	return list
}

// dial connects to a controller. When the node connects to itself, it verifies its certificate against its advertised
// name instead of the socket's address.
func (m *member) dial(ctx context.Context, address string) (net.Conn, error) {
	name := address
	if len(m.sockets) > 0 && address == m.sockets[0].socket.Addr().String() {
		own := m.endpoints()[0]
		name = net.JoinHostPort(own.Host, strconv.Itoa(int(own.Port)))
	}
	return m.dialer.dial(ctx, address, name)
}

// becomeMember prepares a node of a multi-node cluster. A controller opens its listeners, and a new one without a
// static voter list discovers the voters.
func (b *Broker) becomeMember(ctx context.Context, c *config.Broker) (err error) {
	if !b.mode.Clustered() {
		return nil
	}
	if b.member, err = newMember(c, &b.toControllers); err != nil {
		return err
	}
	m := b.member
	m.read, m.active.Channel.Verify, m.fetches.Verify = &b.admitting, b.verifyPeer, b.verifyPeer
	b.onStop("connections to the voters", m.fetches.Close)
	if m.mode == mode.Observer {
		return nil
	}
	recovered := b.recovery.order != nil
	m.hasMetadata = func() bool { return recovered || metalog.HasMetadata(b.fs, metadataDir(c)) }
	if err := b.serveControllers(ctx, c); err != nil {
		return err
	}
	b.watchForKafkaVoters()
	if len(m.voters) > 0 || m.hasMetadata() {
		return nil
	}
	m.voters, err = b.bootstrapper().Discover(ctx, m.bootstrap)
	return err
}

// joinQuorum starts to serve requests on the controller listeners, if there are any. It returns the client through
// which this broker reaches the active controller.
func (b *Broker) joinQuorum(c *config.Broker, own *controller.Controller) metadataController {
	m := b.member
	clusterID := b.logs.ClusterID()
	m.quorum, m.active.Quorum, m.active.ClusterID = b.quorum, b.quorum, clusterID
	close(m.joined)
	if m.mode.Controller() {
		m.serving.Store(api.NewForControllers(api.Deps{
			NodeID: m.node, ClusterID: clusterID, Mode: m.mode, Config: b.settings.now, Metadata: b.quorum.Image, Logger: b.logger,
			Controller: own, Active: rpc.Forwarder{ActiveController: m.active}, Brokers: own, Partitions: own, Repair: b.repairer, Quorum: b.quorum, Authorizer: b.authorizer,
			Quotas: b.quotas, LookupNetIP: b.env.Network.LookupNetIP, RequestMemoryMax: b.memory().oneRequest, Health: b.describeHealth,
			NodeProblems: b.recovery.agent.NodeProblems,
		}))
		b.startRegistrar(c)
	}
	b.onStop("connection to the controller", m.active.Channel.Close)
	return &clusterNode{b, &rpc.ClusterController{Controller: own, Active: m.active, ClusterID: clusterID, NodeID: m.node, BrokerEpoch: func() int64 { return b.lifecycle.Epoch() }}}
}

// A clusterNode is the metadataController of a multi-node cluster. It sends requests to the active controller, and
// reports offline and cordoned directories through heartbeats.
type clusterNode struct {
	b *Broker
	*rpc.ClusterController
}

// AssignDirectories implements directoryController.
func (n *clusterNode) AssignDirectories(ctx context.Context, broker int32, _ int64, list []controller.DirectoryAssignment) ([]error, error) {
	return n.ClusterController.AssignDirectories(ctx, broker, n.BrokerEpoch(), list)
}

// DirectoriesOffline implements directoryController.
func (n *clusterNode) DirectoriesOffline(ctx context.Context, _ int32, _ int64, dirs []uuid.UUID) error {
	return n.b.lifecycle.DirectoriesOffline(ctx, dirs)
}

// CordonDirectories implements directoryController.
func (n *clusterNode) CordonDirectories(ctx context.Context, _ int32, _ int64, dirs []uuid.UUID) error {
	return n.b.lifecycle.CordonDirectories(ctx, dirs)
}
