package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The delays between two checks of this controller's registration: after a failure, and after a success.
const (
	registrarBackoff  = 200 * time.Millisecond
	registrarInterval = time.Second
)

// A controllerRegistrar keeps this controller known to the quorum's leader: it is registered, receives the metadata
// log, and becomes a voter if it is configured to. (Kafka classes ControllerRegistrationManager and KafkaRaftClient,
// KIP-853.)
type controllerRegistrar struct {
	quorum      *quorum.Quorum
	source      rpc.MetadataSource
	disconnect  func(context.Context) error // closes the connections of source
	own         string                      // host:port at which this node reaches itself
	protocols   []int16                     // of its endpoints
	incarnation uuid.UUID
	heap        func() int64
	timeout     time.Duration
	fail        func(error)
	kafka       *kafkaVoters
	logger      *slog.Logger

	wantsVote  atomic.Bool           // cleared once it is a voter, so that a removed voter does not add itself again until it restarts
	mayReplace bool                  // it requests the vote of a lost disk that had its node ID and address
	known      bool                  // a leader has responded
	votes      bool                  // it is a voter according to that response
	hint       quorum.LeaderAndEpoch // the leader according to another controller
	turn       int
}

// startRegistrar starts the controllerRegistrar.
func (m *Member) startRegistrar(c *config.Broker) {
	k := &controllerRegistrar{
		quorum: m.quorum, source: rpc.MetadataSource{ClusterID: m.Active.ClusterID, Request: m.Fetches.Request}, own: m.Sockets[0].Socket.Addr().String(),
		incarnation: uuid.From(m.opts.Env.Random("incarnations")), timeout: m.tuning.RequestTimeout, fail: m.opts.Fail, logger: m.opts.Logger,
		disconnect: m.Fetches.Close, kafka: &m.kafka, heap: m.opts.Heap,
	}
	for _, l := range m.Sockets {
		k.protocols = append(k.protocols, l.Endpoint.SecurityProtocol)
	}
	k.wantsVote.Store(c.WantsVote())
	k.mayReplace = !c.IsSet("controller.quorum.auto.join.enable")
	m.registrar = k
	m.opts.Started.Background("controller registration", k.run)
}

// IsRegistered reports whether img has this incarnation of the controller, which shows that img is current.
func (m *Member) IsRegistered(img *metadata.Image) bool { return m.registrar.isRegistered(img, m.node) }

// WantsVote reports whether this node is a controller that is still to become a voter.
func (m *Member) WantsVote() bool { return m.registrar != nil && m.registrar.wantsVote.Load() }

// unregisteredWarnInterval is how long the registration may fail before a warning is logged, and between two warnings.
const unregisteredWarnInterval = 15 * time.Second

// unregisteredWarning suggests a recovery only if no leader is known, because one beside a working quorum splits the cluster.
func unregisteredWarning(leader int32) string {
	const text = "this controller cannot join a working quorum; "
	if leader >= 0 {
		return text + "it knows an active controller, but cannot register or become a voter there"
	}
	return text + "if a majority of the voters is permanently lost, run gregor cluster recover, or see --take-over-as-only-voter"
}

func (k *controllerRegistrar) run(ctx context.Context) {
	var since time.Time // of the first failure or the last warning; zero after a success
	for {
		delay := registrarBackoff
		err := k.step(ctx)
		if err != nil {
			_ = k.disconnect(ctx) // the name may have resolved to an address that now belongs to another node
		}
		switch {
		case err == nil, k.kafka.running(): // Kafka's quorum may be working, so a takeover is no remedy
			delay, since = periodic.Delay(registrarInterval), time.Time{}
		case since.IsZero(): // the last success can be long ago, if the process was paused
			since = time.Now()
		case time.Since(since) > unregisteredWarnInterval && ctx.Err() == nil:
			since = time.Now()
			leader := k.quorum.Leader().ID
			k.logger.Warn(unregisteredWarning(leader), "voters", k.quorum.Voters(), "leader", leader, "err", err)
		}
		if backoff.Sleep(ctx, delay) != nil {
			return
		}
	}
}

func (k *controllerRegistrar) step(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	leader, own := k.quorum.Leader(), k.quorum.OwnVoterInfo()
	listed, _ := k.quorum.VoterInfo(own.NodeID)
	voting := k.votes && k.quorum.IsActiveVoter() && leader.Address != ""
	settled := voting && (listed.Equal(own) || k.quorum.KRaftVersion() == 0)
	leader = k.target(leader, own.NodeID)
	if !settled {
		if err := k.announce(ctx, leader, own); err != nil {
			return err
		}
	}
	img, heap := k.quorum.Image(), k.heap()
	if k.isRegistered(img, own.NodeID) && !controller.HasOtherHeap(img.Controllers()[own.NodeID], heap) {
		return nil
	}
	return k.source.RegisterController(ctx, leader.Address, own, k.protocols, k.incarnation, controller.AnnounceHeapLimit(heap))
}

// isRegistered reports whether the metadata has this incarnation of the controller, or its metadata.version predates
// controller registration.
func (k *controllerRegistrar) isRegistered(img *metadata.Image, node int32) bool {
	r := img.Controllers()[node]
	return r != nil && r.IncarnationID == k.incarnation || img.Feature(metadata.MetadataVersion) < metadata.Level3_7IV0
}

// target returns the leader if it is known, and otherwise the next controller that may know it.
func (k *controllerRegistrar) target(leader quorum.LeaderAndEpoch, self int32) quorum.LeaderAndEpoch {
	switch {
	case leader.ID == self:
		leader.Address = k.own
	case leader.Address != "":
	case k.hint.Address != "":
		return k.hint
	default:
		all := k.quorum.Addresses()
		k.turn++
		leader.Address = all[k.turn%len(all)]
	}
	return leader
}

// announce sends this controller's endpoints to the leader, and requests to become a voter if it should be one.
func (k *controllerRegistrar) announce(ctx context.Context, leader quorum.LeaderAndEpoch, own quorum.VoterInfo) error {
	hint, votes, err := k.source.UpdateVoter(ctx, leader, own)
	k.hint = hint
	if errors.Is(err, quorum.ErrOtherCluster) {
		if !k.known && hint.Address != "" { // the other cluster has a leader, so this node is the misconfigured one
			k.fail(fmt.Errorf("%s: %w: this node's log directories belong to cluster %s", leader.Address, err, k.source.ClusterID))
		}
		k.hint = quorum.LeaderAndEpoch{}
	}
	if err != nil {
		return err
	}
	k.quorum.SetLeaderHint(hint)
	k.known, k.votes = true, votes
	lost, listed := k.quorum.VoterInfo(own.NodeID)
	replaces := listed && !lost.DirectoryID.IsZero() && lost.Identity != own.Identity
	inheritsVote := replaces && k.mayReplace && lost.HasAddress(own.Address())
	switch {
	case votes:
		k.wantsVote.Store(false)
	case inheritsVote && k.isRegistered(k.quorum.Image(), own.NodeID): // so the log is current
		k.wantsVote.Store(true)
	}
	if !k.wantsVote.Load() {
		return nil
	}
	if replaces {
		running := k.quorum.IsRunning(ctx, lost)
		if running {
			return fmt.Errorf("%v is still running at %s; stop it, or give this controller its own node.id", lost.Identity, lost.Address())
		}
		if err := k.source.RemoveVoter(ctx, leader.Address, lost.Identity); err != nil {
			return err
		}
	}
	err = k.source.AddVoter(ctx, leader.Address, own.Identity)
	k.wantsVote.Store(err != nil)
	return err
}
