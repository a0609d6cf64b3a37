package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/vfs"
)

const bothRoles = "broker,controller"

// A node is a machine with a supervisor, which restarts its broker unless the node is meant to be down.
type node struct {
	s  *simulation
	id int32
	*machine.Machine
	config  *config.Broker
	process *process // nil if none is running
	down    bool

	started atomic.Pointer[process] // the latest process, for other goroutines

	rng      *rand.Rand // for its processes, whose number depends on more than the seed
	settings []string   // the settings that do not depend on the other nodes

	skew   atomic.Int64 // the error of its clock, a time.Duration
	faults diskFaults
}

// A process is one run of a broker. It implements hostenv.Network.
type process struct {
	*machine.Process
	traffic   *traffic
	forwarded *forwardLedger
	terminate context.CancelFunc
	broker    atomic.Pointer[broker.Broker] // nil while it starts
	ended     atomic.Bool
	mayEnd    atomic.Bool // its disk was out of space, so it may exit by itself
	killed    atomic.Bool
	stopping  bool
}

func newNode(s *simulation, id int32) *node {
	n := &node{s: s, id: id, Machine: machine.New(&s.network, fmt.Sprintf("n%d", id)), down: true, rng: s.fork()}
	snapshotBytes := 1 + s.rng.IntN(4000)
	if s.plan.absence {
		snapshotBytes *= 10 // otherwise trimming the metadata log would write a snapshot for each change
	}
	n.settings = append(s.plan.settings(id),
		fmt.Sprintf("node.id=%d", id), "log.dirs=/data", fmt.Sprint("metadata.log.max.record.bytes.between.snapshots=", snapshotBytes),
		"min.insync.replicas=2", "replica.socket.timeout.ms=5000", "initial.broker.registration.timeout.ms=200000",
		"log.roll.ms=15000", "log.cleaner.backoff.ms=1000", "group.consumer.min.heartbeat.interval.ms=1", "group.consumer.heartbeat.interval.ms=500",
		"group.consumer.min.session.timeout.ms=1", "group.consumer.session.timeout.ms=4000",
		"gregor.disk.stall.timeout.ms=3000", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.prune.interval.ms=20000",
		"share.coordinator.cold.partition.snapshot.interval.ms=20000", "group.share.initialize.retry.interval.ms=2000",
		"group.share.min.heartbeat.interval.ms=1", "group.share.heartbeat.interval.ms=500", "group.share.min.session.timeout.ms=1", "group.share.session.timeout.ms=4000",
		"group.share.min.record.lock.duration.ms=1000", fmt.Sprint("group.share.record.lock.duration.ms=", lockDuration.Milliseconds()),
		fmt.Sprint("group.share.delivery.count.limit=", deliveryLimit), "group.streams.initial.rebalance.delay.ms=500",
		"group.streams.min.heartbeat.interval.ms=1", "group.streams.heartbeat.interval.ms=500", "group.streams.min.session.timeout.ms=1", "group.streams.session.timeout.ms=4000",
	)
	return n
}

// The ways in which a node finds the controllers.
const (
	staticQuorum  = "voters=1@n1:9093,2@n2:9093,3@n3:9093"
	dynamicQuorum = "bootstrap.servers=n1:9093,n2:9093,n3:9093"
)

// join configures the node to be a cluster member from its next startup on.
func (n *node) join(roles, quorum string) {
	listeners := "listeners=PLAINTEXT://" + n.address()
	if n.s.plan.features.secured {
		listeners += "," + nodesListener + "://" + n.Name + ":9094"
	}
	if roles == bothRoles {
		listeners += ",C://" + n.Name + ":9093"
	}
	n.configure(listeners, "process.roles="+roles, "controller.listener.names=C", "controller.quorum."+quorum, "controller.quorum.auto.join.enable=true")
}

// configure sets the configuration for the node's next startup, and lets the supervisor start it.
func (n *node) configure(more ...string) {
	var err error
	if n.config, _, err = config.Parse(nil, "", slices.Concat(n.settings, more)); err != nil {
		panic("BUG: " + err.Error())
	}
	n.down = false
}

func (n *node) address() string { return n.Name + ":9092" }

// broker returns the node's broker, or nil if it is down or still starting.
func (n *node) broker() *broker.Broker {
	if n.process == nil {
		return nil
	}
	return n.process.broker.Load()
}

// isExiting reports whether the running broker has failed and is shutting down by itself. start checks that it had a reason.
func (n *node) isExiting() bool {
	select {
	case <-n.broker().Done():
		return true
	default:
		return false
	}
}

func (n *node) supervise() {
	if n.process != nil && n.process.ended.Load() {
		n.kill() // releases whatever the exited process still holds
	}
	if n.process == nil && !n.down && !n.faults.noSpace.Load() {
		n.start()
	}
}

func (n *node) start() {
	ctx, terminate := context.WithCancel(context.Background())
	p, disk := &process{Process: n.NewProcess(), traffic: &n.s.traffic, forwarded: &n.s.forwarded, terminate: terminate}, n.Disk
	n.process = p
	n.started.Store(p)
	disk.SetHook(func(op vfs.Op) error { return n.watchDisk(disk, op) })
	o := broker.Options{Config: n.config, Logger: p.Logger(n.s.logger.With("node", n.id).Handler()), Env: broker.Env{
		FS: faultyDisk{disk, &n.faults}, Network: p, FalseAlarm: n.falseAlarm(), Paused: p.Frozen,
		Random: func(purpose string) io.Reader { return n.s.streams.Stream(n.Name + " " + purpose) },
		Now:    func() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) },
	}}
	o.Process.Registry = registry.New
	if n.s.bucket != nil {
		o.Env.TierStore = bucketClient{n.s.bucket, p.killed.Load}
	}
	n.s.running.Go(func() {
		defer p.ended.Store(true)
		if err := p.run(ctx, o, n.s.metadata); ctx.Err() == nil && !(p.mayEnd.Load() && vfs.IsFull(err)) {
			n.s.checker.violate("node %d exited unexpectedly: %v", n.id, err)
		}
	})
}

func (p *process) run(ctx context.Context, o broker.Options, watch *metadataWatch) error {
	b, err := broker.Start(ctx, o)
	if err != nil {
		return err
	}
	b.Quorum().Subscribe(watch.apply)
	p.broker.Store(b)
	return serve(ctx, b)
}

// kill acts like SIGKILL. The broker's goroutines end later, but can no longer reach the disk or the network.
func (n *node) kill() {
	if p := n.process; p != nil {
		n.process = nil
		p.killed.Store(true)
		n.Exit()
		n.faults.releaseSyncs()
		p.terminate()
	}
}

// healthy returns what is missing for full redundancy according to this node. All nodes must be running.
func (n *node) healthy(all []*node) error {
	// A disk counts as stalled until a probe succeeds. Its replicas can catch up before that, and are then withdrawn.
	if n.broker().API().Stalled() {
		return errors.New("its disk still counts as stalled")
	}
	q := n.broker().Quorum()
	if q.Image().NumTopics() == 0 || q.Leader().ID < 0 {
		return errors.New("its metadata has no topics, or it knows no controller")
	}
	for _, o := range all {
		other := o.broker().Quorum()
		switch voter, votes := q.VoterInfo(o.id); {
		case other.NextOffset() != q.NextOffset():
			return fmt.Errorf("its metadata log ends at %d, that of node %d at %d", q.NextOffset(), o.id, other.NextOffset())
		case votes && !voter.Equal(other.OwnVoterInfo()):
			return fmt.Errorf("voter %v does not match the running node", voter.Identity)
		case !q.Image().Broker(o.id).Active():
			return fmt.Errorf("broker %d is fenced or shutting down", o.id)
		}
	}
	for t := range q.Image().Topics() {
		for i, p := range t.Partitions {
			// As in Kafka, a cancel keeps the replicas of an earlier target, so a partition with several may end with more.
			targets := n.s.targets[topic.Partition{Topic: t.Name, Partition: int32(i)}]
			if n.s.plan.repairs {
				targets++ // that of a move of self-repair
			}
			surplus := len(p.Replicas) > replicationFactor && targets <= 1
			if surplus || len(p.Replicas) < replicationFactor || len(p.ISR) < len(p.Replicas) || len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
				return fmt.Errorf("%s-%d is %+v", t.Name, i, *p)
			}
			hosted, err := n.broker().API().Replicas.Partition(topic.Partition{Topic: t.Name, Partition: int32(i)})
			if err == nil && hosted.State().Pending != nil {
				return fmt.Errorf("%s-%d has a pending ISR change", t.Name, i)
			}
		}
	}
	return nil
}

// Dial implements hostenv.Network, and tracks the connection so that faults can drop it or replay its requests.
func (p *process) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := p.Process.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return p.traffic.tap(&envelopeTap{Conn: nc, ledger: p.forwarded}, address), nil
}
