package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/broker/member"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// becomeMember prepares a node of a multi-node cluster. A controller opens its listeners, and a new one without a
// static voter list discovers the voters.
func (b *Broker) becomeMember(ctx context.Context, c *config.Broker) (err error) {
	if !b.mode.Clustered() {
		return nil
	}
	recovered := b.recovery.Order() != nil
	b.member, err = member.New(c, member.Options{
		Env: b.env, Network: b.names, Heap: b.pools.Heap, Channels: b.channels, Timings: b.timings, Read: b.admitting.Load, Verify: b.verifyPeer,
		HasMetadata:  func() bool { return recovered || metalog.HasMetadata(b.fs, c.MetadataLogDir()) },
		NewClusterID: b.newClusterID, PresetID: b.presetID.RequiredBy != "", Fail: b.fail, Logger: b.logger, Started: &b.started,
	})
	if err != nil {
		return err
	}
	m := b.member
	b.probed.Store(m)
	if b.mode == mode.Observer {
		return nil
	}
	if err := m.Bind(ctx, c, b.pools, b.recovery.Handler(m)); err != nil {
		return err
	}
	b.recovery.SetMember(m)
	m.Accept()
	if err := b.recovery.AwaitMetadata(ctx); err != nil {
		return err
	}
	m.WatchForKafkaVoters()
	return m.DiscoverVoters(ctx, !recovered && !b.recovery.TakeOver() && metalog.IsRestored(b.fs, c.MetadataLogDir()))
}

// joinQuorum starts to serve requests on the controller listeners, if there are any. It returns the client through
// which this broker reaches the active controller.
func (b *Broker) joinQuorum(c *config.Broker, own *controller.Controller) metadataController {
	m := b.member
	clusterID := b.logs.ClusterID()
	m.Join(b.quorum, clusterID)
	if b.mode.Controller() {
		m.ServeAPI(c, api.NewForControllers(api.Deps{
			NodeID: b.NodeID(), ClusterID: clusterID, Mode: b.mode, Config: b.settings.Now, Metadata: b.quorum.Image, Logger: b.logger,
			Controller: own, Active: rpc.Forwarder{ActiveController: m.Active}, Brokers: own, Partitions: own, Repair: b.repairer, Quorum: b.quorum, Authorizer: b.channels.Authorizer,
			Quotas: b.quotas, LookupNetIP: b.env.Network.LookupNetIP, FollowMemory: b.followMemory, Health: b.describeHealth,
			NodeProblems: b.recovery.Agent.NodeProblems, Diagnose: b.diagnostics.Get, RecordChanges: b.changes.Record,
		}))
	}
	b.started.OnStop("connection to the controller", m.Active.Channel.Close)
	return &clusterNode{b, &rpc.ClusterController{Controller: own, Active: m.Active, ClusterID: clusterID, NodeID: b.NodeID(), BrokerEpoch: b.brokerEpoch}}
}

// brokerEpoch returns the epoch of this broker's registration, or -1 on a dedicated controller.
func (b *Broker) brokerEpoch() int64 {
	if b.lifecycle == nil {
		return -1
	}
	return b.lifecycle.Epoch()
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

// A metadataController decides metadata changes, either on this node or on the active controller.
type metadataController interface {
	api.Controller
	api.BrokerController
	disks.DirectoryController
}
