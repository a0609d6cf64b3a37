package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// A lightBroker registers, sends heartbeats and AlterPartition, and shuts down with the product's code. It fetches the
// metadata log but discards the batches. It reads the metadata and the active controller from a complete broker instead.
type lightBroker struct {
	c          *largeCluster
	env        cluster.Env
	client     *rpc.ControllerClient
	controller *rpc.ClusterController
	lifecycle  *lifecycle.Manager
	fetched    atomic.Int64 // the last offset
	cancel     context.CancelFunc
	ended      sync.WaitGroup
}

func startLight(ctx context.Context, c *largeCluster, env cluster.Env, settings *config.Broker) (*lightBroker, error) {
	b, img := &lightBroker{c: c, env: env}, c.image()
	b.client = &rpc.ControllerClient{ClusterID: img.ClusterID, NodeID: b.NodeID(), Quorum: b, Channel: &rpc.ControllerChannel{
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return env.Network.Dial(ctx, "tcp", address)
		},
		Timeout: settings.Milliseconds("controller.socket.timeout.ms"),
	}}
	b.controller = &rpc.ClusterController{Active: b.client, ClusterID: img.ClusterID, NodeID: b.NodeID()}
	listener, err := env.Network.Listen(ctx, "tcp", cluster.Addr(env.ID))
	if err != nil {
		return nil, err
	}
	r := controller.Registration{
		ID: b.NodeID(), IncarnationID: uuid.From(random.Host("incarnations")), Features: img.Broker(int32(c.complete[0])).Features,
		Endpoints: []metadata.BrokerEndpoint{{Name: "PLAINTEXT", Host: fmt.Sprint("n", env.ID), Port: 9092}},
		LogDirs:   []uuid.UUID{{1, byte(env.ID >> 8), byte(env.ID)}}, PreviousEpoch: -1,
	}
	if old := img.Broker(r.ID); old != nil && old.InControlledShutdown {
		r.PreviousEpoch = old.Epoch
	}
	register := func(ctx context.Context) (int64, error) { return b.controller.RegisterBroker(ctx, r) }
	epoch, err := register(ctx)
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	b.cancel = cancel
	b.ended.Go(func() { b.accept(listener) })
	b.ended.Go(func() { b.fetchMetadata(running, quorum.OffsetAndEpoch{Offset: img.Offset + 1, Epoch: img.Epoch}) })
	b.lifecycle = lifecycle.Start(lifecycle.Options{
		NodeID: r.ID, Epoch: epoch, Incarnation: r.IncarnationID, Timings: lifecycle.TimingsOf(settings), Logger: env.Logger,
		Heartbeat: b.heartbeat, Register: register, Image: c.image, LeaderChanged: b.LeaderChanged, Contacts: new(liveness.Contacts),
		Disks: func() lifecycle.Disks { return lifecycle.Disks{} }, Rollback: func() *suspension.Report { return nil },
		Resign: func() {}, LeaseExtended: func() {}, QuorumHeard: time.Now,
		CatchUp: func(context.Context) bool { return true }, FollowerSilence: func() time.Duration { return 0 },
	})
	b.controller.BrokerEpoch = b.lifecycle.Epoch
	c.setRunning(env.ID, b)
	return b, b.lifecycle.Unfence(ctx)
}

func (b *lightBroker) ClusterID() string              { return b.client.ClusterID }
func (b *lightBroker) NodeID() int32                  { return int32(b.env.ID) }
func (b *lightBroker) Leads() bool                    { return false }
func (b *lightBroker) Leader() quorum.LeaderAndEpoch  { return b.c.shared.Load().Leader() }
func (b *lightBroker) LeaderChanged() <-chan struct{} { return b.c.shared.Load().LeaderChanged() }

func (b *lightBroker) Close(ctx context.Context) (err error) {
	if !b.env.Network.Killed() {
		err = b.lifecycle.ShutDown(ctx)
	}
	b.cancel()
	err = errors.Join(err, b.lifecycle.Close(ctx))
	b.env.Network.Exit()
	b.ended.Wait()
	b.c.setRunning(b.env.ID, nil)
	return errors.Join(err, b.client.Channel.Close(ctx))
}

// accept keeps the connections of the controllers' probes open.
func (b *lightBroker) accept(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		b.ended.Go(func() {
			defer conn.Close()
			_, _ = io.Copy(io.Discard, conn) // until either end closes
		})
	}
}

// heartbeat reports a contact with every other light broker, as if it replicated with all of them.
func (b *lightBroker) heartbeat(ctx context.Context, h controller.Heartbeat) (controller.HeartbeatResponse, error) {
	h.MetadataOffset = b.fetched.Load()
	for _, id := range b.c.light {
		contact := liveness.Contact{Broker: int32(id), Age: 250 * time.Millisecond}
		if b.c.running[id].Load() == nil {
			contact.Age = liveness.Lost
		}
		if id != b.env.ID {
			h.Contacts = append(h.Contacts, contact)
		}
	}
	return b.controller.Heartbeat(ctx, h)
}

func (b *lightBroker) fetchMetadata(ctx context.Context, from quorum.OffsetAndEpoch) {
	r := quorum.FetchRequest{Replica: quorum.Identity{NodeID: b.NodeID()}, From: from, MaxBytes: 1 << 20, MaxWait: 500 * time.Millisecond}
	for source := b.client.Source(); ctx.Err() == nil; {
		r.Epoch = b.Leader().Epoch
		a, err := source.Fetch(ctx, "", r)
		if err != nil {
			_ = backoff.Sleep(ctx, 20*time.Millisecond) // the loop checks ctx
			continue
		}
		if a.Snapshot != nil || a.Diverging != nil {
			b.c.Errorf("broker %d cannot continue from %v: snapshot %v, divergence %v", b.env.ID, r.From, a.Snapshot, a.Diverging)
			return
		}
		for batch, err := range record.Batches(a.Batches) {
			if err != nil {
				b.c.Error(err)
				return
			}
			r.From = quorum.OffsetAndEpoch{Offset: batch.NextOffset(), Epoch: batch.LeaderEpoch()}
		}
		r.HighWatermark = a.HighWatermark
		b.fetched.Store(r.From.Offset - 1)
	}
}

// setRunning records that a light broker has started or, if b is nil, ended. The others report that at once.
func (c *largeCluster) setRunning(id int, b *lightBroker) {
	c.running[id].Store(b)
	for _, running := range c.running {
		if other := running.Load(); other != nil {
			other.lifecycle.Wake()
		}
	}
}

// expandISRs has each light leader add a light broker to its ISRs, in one request.
func (c *largeCluster) expandISRs(id int32) {
	img, requests := c.image(), map[int32][]replica.ISRRequest{}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			if !p.OutOfSync(id) {
				continue
			}
			change := &replica.ISRChange{ISR: append(slices.Clone(p.ISR), id), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
			for _, member := range change.ISR {
				change.BrokerEpochs = append(change.BrokerEpochs, img.Broker(member).Epoch)
			}
			requests[p.Leader] = append(requests[p.Leader], replica.ISRRequest{TopicID: t.ID, Index: int32(n), ISRChange: change})
		}
	}
	var sent sync.WaitGroup
	for leader, list := range requests {
		sent.Go(func() {
			if _, err := c.running[int(leader)].Load().controller.AlterPartition(c.Context(), list); err != nil {
				c.Error(err)
			}
		})
	}
	sent.Wait()
}
