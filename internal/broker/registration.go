package broker

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/backoff"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// waitNotice is how long startup waits for other nodes before it logs that. An election takes less.
const waitNotice = 5 * time.Second

// register registers this incarnation of the broker with the controller, and waits until the local metadata includes
// the registration.
func (b *Broker) register(ctx context.Context, c *config.Broker) error {
	r := controller.Registration{ID: b.logs.NodeID(), IncarnationID: uuid.From(b.env.Random("incarnations"))}
	r.Features = append(metadata.BrokerFeatures(), controller.AnnouncedSettings(c.Int)...)
	r.Features = append(r.Features, controller.AnnouncedChoices(c.InFile)...)
	if t := c.Tier(); t != nil {
		r.Features = append(r.Features, owner.Announce())
		r.Features = append(r.Features, controller.AnnouncedTierSettings(t.Metadata.ReplicationFactor(math.MaxInt), t.Metadata.MinISR(math.MaxInt))...)
	}
	r.Features = append(r.Features, b.registry.Features()...)
	r.Features = append(r.Features, controller.AnnounceHeapLimit(b.pools.Heap())...)
	r.Features = append(r.Features, mirrorstate.Announce())
	r.Features = append(r.Features, channels.Announcements(c)...)
	r.Features = append(r.Features, undeletestate.Announce(b.gracePeriod(c))...)
	if b.timings.DetectsSilence {
		r.Features = append(r.Features, liveness.Announce(b.timings.HeartbeatInterval))
	}
	if b.mode.Clustered() {
		r.Features = append(r.Features, controller.AnnounceLogReports())
	}
	if b.mode.Clustered() && b.isAlone() {
		r.Standalone, b.registeredAlone = true, true
	}
	for _, l := range b.listeners {
		r.Endpoints = append(r.Endpoints, l.Endpoint)
	}
	for _, d := range b.logs.Dirs() {
		if d.Online {
			r.LogDirs = append(r.LogDirs, d.ID)
		}
	}
	r.PreviousEpoch = b.previousEpoch(r.LogDirs)
	if rack := c.String("broker.rack"); rack != "" {
		r.Rack = &rack
	}
	within, cancel := context.WithTimeout(ctx, c.Milliseconds("initial.broker.registration.timeout.ms"))
	defer cancel()
	waiting := time.AfterFunc(waitNotice, func() {
		b.logger.Info("waiting to register with the active controller; " + b.quorumRemedy())
	})
	epoch, err := b.registerAs(within, r)
	waiting.Stop()
	if p, failed := b.channels.ToControllers.LoginProblem(); err != nil && failed {
		err = p.Err()
	}
	if err != nil {
		return fmt.Errorf("broker registration with the controller failed: %w", err)
	}
	b.startHeartbeats(r, epoch)
	if err := b.catchUp(ctx, c, epoch); err != nil {
		return err
	}
	if err := b.channels.Settle(); err != nil {
		return err
	}
	if err := b.checkProtection(c, b.quorum.Image(), r.ID); err != nil {
		return err
	}
	b.watchProtection(c, func(*metadata.Image) bool { return true })
	b.directories = disks.StartReports(disks.ReportOptions{
		Controller: b.controller, Broker: b.logs.NodeID(), Epoch: epoch,
		Timeout: c.Milliseconds("log.dir.failure.timeout.ms"), Fail: b.fail, Logger: b.logger,
	})
	b.started.OnStop("log directory reports", b.directories.Close)
	return nil
}

func (b *Broker) registerAs(ctx context.Context, r controller.Registration) (epoch int64, err error) {
	if epoch, err = b.controller.RegisterBroker(ctx, r); err == nil {
		b.logs.SetBrokerEpoch(epoch)
	}
	return epoch, err
}

const (
	// redirectTime is about how long Kafka keeps responding after its controlled shutdown.
	redirectTime = 2 * time.Second
	// redirectCheckInterval is how often redirectClients checks whether it can end early.
	redirectCheckInterval = 20 * time.Millisecond
)

// redirectClients keeps the connections open after the handover, so that producers and consumers learn of it from
// NOT_LEADER_OR_FOLLOWER and NOT_COORDINATOR. To a client, a closed connection is a crash, which some libraries do not survive.
// It ends early if no such client is connected, or if there is no other broker to go to.
func (b *Broker) redirectClients(ctx context.Context, server *wire.Server) {
	ctx, cancel := context.WithTimeout(ctx, redirectTime)
	defer cancel()
	isSuccessor := func(other *metadata.Broker) bool { return other.ID != b.NodeID() && other.Active() }
	for server.HasApplications() && slices.ContainsFunc(b.quorum.Image().Brokers(), isSuccessor) {
		if backoff.Sleep(ctx, redirectCheckInterval) != nil {
			return
		}
	}
}

// isAlone reports whether the cluster has no other node.
func (b *Broker) isAlone() bool {
	return !b.quorum.Mode().Shared() && len(b.quorum.Voters()) <= 1 &&
		!slices.ContainsFunc(b.quorum.Image().Brokers(), func(o *metadata.Broker) bool { return o.ID != b.logs.NodeID() })
}

// startHeartbeats starts to send heartbeats to the active controller. A standalone node sends none.
func (b *Broker) startHeartbeats(r controller.Registration, epoch int64) {
	if !b.mode.Clustered() {
		return
	}
	r.Standalone, r.PreviousEpoch = false, -1
	b.lifecycle = lifecycle.Start(lifecycle.Options{
		NodeID: r.ID, Incarnation: r.IncarnationID, Epoch: epoch, Unfenced: b.registeredAlone, Timings: b.timings, Logger: b.logger,
		Heartbeat: b.heartbeat, Image: b.quorum.Image, LeaderChanged: b.quorum.LeaderChanged, Contacts: &b.contacts,
		Resign:   b.resignAll,
		Rollback: b.rollback.Report,
		Ping:     b.links.Ping,
		Register: func(ctx context.Context) (int64, error) { return b.registerAs(ctx, r) },
		Disks:    func() lifecycle.Disks { return b.disks.Report(b.replicas, b.running()) },

		QuorumHeard: b.quorum.QuorumHeard, FollowerSilence: b.replicas.FollowerSilence, LeaseExtended: b.replicas.LeaseExtended, Paused: b.env.Paused,
		CatchUp: func(ctx context.Context) bool { return b.member.CatchUp(ctx) == nil && !b.hasUnappliedMetadata() },
	})
	b.started.OnStop("heartbeats", b.lifecycle.Close)
}

// heartbeat sends a heartbeat. With it, the broker compares clocks and announces a new heap limit.
func (b *Broker) heartbeat(ctx context.Context, h controller.Heartbeat) (controller.HeartbeatResponse, error) {
	h.Clock = b.clocks.Own()
	h.HeapLimit = controller.UnannouncedHeap(b.quorum.Image().Broker(h.Broker), b.pools.Heap())
	a, err := b.controller.Heartbeat(ctx, h)
	if err == nil {
		b.clocks.Learn(a.Clocks)
	}
	return a, err
}

// catchUp waits until the local metadata includes this broker's registration. It then checks the partitions in the log
// directories against that metadata.
func (b *Broker) catchUp(ctx context.Context, c *config.Broker, epoch int64) error {
	if !b.quorum.Mode().Shared() {
		return nil
	}
	stored := b.dirs.Result.Image // it can have a higher broker epoch if the voters have lost metadata
	if err := b.awaitImage(ctx, func(img *metadata.Image) bool {
		self := img.Broker(b.logs.NodeID())
		return img != stored && self != nil && self.Epoch >= epoch
	}); err != nil {
		return fmt.Errorf("waiting for the metadata to include this broker's registration: %w", err)
	}
	b.settings.Load(b.quorum.Image())
	return b.dirs.CheckCaughtUp(c, b.recovery.Permissions())
}

// awaitUnfenced waits until the controller has unfenced this broker and the local metadata shows that.
func (b *Broker) awaitUnfenced(ctx context.Context, _ *config.Broker) error {
	if !b.mode.Clustered() || b.registeredAlone {
		return nil
	}
	if err := b.lifecycle.Unfence(ctx); err != nil {
		return fmt.Errorf("startup ended before the controller unfenced this broker: %w", err)
	}
	return b.awaitImage(ctx, func(img *metadata.Image) bool { return img.Broker(b.logs.NodeID()).Active() })
}

// enableControlledShutdown makes shutdown first hand over this broker's leaderships, if the cluster has other nodes.
func (b *Broker) enableControlledShutdown(c *config.Broker, server *wire.Server) {
	if !b.mode.Clustered() || !c.Bool("controlled.shutdown.enable") {
		return
	}
	var handedOver atomic.Bool
	b.started.OnStop("redirection of clients", func(ctx context.Context) error {
		if handedOver.Load() {
			b.redirectClients(ctx, server)
		}
		return nil
	})
	b.started.OnStop("controlled shutdown", func(ctx context.Context) error {
		if b.isAlone() || b.recovery.Restarting() != nil {
			return nil
		}
		switch err := b.lifecycle.ShutDown(ctx); {
		case err == nil:
			handedOver.Store(true)
		case b.lifecycle.HasController():
			b.logger.Warn("controlled shutdown failed; the controller will elect new leaders when it detects that this broker has stopped", "err", err)
		default: // the last nodes of a cluster that shuts down have no quorum
			b.logger.Info("stopping without a controlled shutdown because no active controller responds")
		}
		return nil
	})
}

// previousEpoch returns the broker epoch of the last clean shutdown, or -1. It also returns -1 if a log directory is
// gone while a replica is withdrawn. The metadata does not record where that replica was, so it may come back empty and
// must not stay eligible to lead.
func (b *Broker) previousEpoch(dirs []uuid.UUID) int64 {
	img, id := b.quorum.Image(), b.logs.NodeID()
	if img.ReplicaCounts(id).Lost > 0 && slices.ContainsFunc(b.registeredDirs(id), func(dir uuid.UUID) bool { return !slices.Contains(dirs, dir) }) {
		return -1
	}
	return b.logs.PreviousBrokerEpoch()
}
