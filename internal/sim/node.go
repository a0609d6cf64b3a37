package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/checkpoint"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

const bothRoles = "broker,controller"

// A node is a machine with a supervisor, which starts a broker whenever none runs and it is not to be down.
type node struct {
	s       *simulation
	id      int32
	name    string
	host    *memnet.Host
	config  *config.Broker
	disk    *vfs.Mem
	process *process // nil: none
	down    bool

	skew      atomic.Int64 // of its clock, a time.Duration
	slowUntil atomic.Int64 // of its disk, in nanoseconds since 1970
	syncTime  atomic.Int64 // until then, a time.Duration
}

// A process is one run of a broker, and its broker.Network.
type process struct {
	*memnet.Host
	heard         *overheard
	terminate     context.CancelFunc
	broker        atomic.Pointer[broker.Broker] // nil while it starts
	killed, ended atomic.Bool
	stopping      bool
}

func newNode(s *simulation, id int32, roles string, static bool) *node {
	n := &node{s: s, id: id, name: fmt.Sprintf("n%d", id), disk: vfs.NewMem()}
	n.host = s.network.AddHost(n.name)
	listeners, quorum := "PLAINTEXT://"+n.address(), "bootstrap.servers=n1:9093,n2:9093,n3:9093"
	if roles == bothRoles {
		listeners += ",C://" + n.name + ":9093"
	}
	if static {
		quorum = "voters=1@n1:9093,2@n2:9093,3@n3:9093"
	}
	var err error
	n.config, _, err = config.Parse(nil, "", []string{
		fmt.Sprintf("node.id=%d", id), "process.roles=" + roles, "listeners=" + listeners, "controller.listener.names=C", "log.dirs=/data",
		"controller.quorum." + quorum, "controller.quorum.auto.join.enable=true", fmt.Sprint("metadata.log.max.record.bytes.between.snapshots=", 1+s.rng.IntN(4000)),
		"min.insync.replicas=2", fmt.Sprintf("replica.lag.time.max.ms=%d", lagMax.Milliseconds()), "replica.socket.timeout.ms=5000",
		"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500", "initial.broker.registration.timeout.ms=200000",
		"log.roll.ms=15000", "log.cleaner.threads=0", "group.consumer.min.heartbeat.interval.ms=1", "group.consumer.heartbeat.interval.ms=500",
		"group.consumer.min.session.timeout.ms=1", "group.consumer.session.timeout.ms=4000",
	})
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return n
}

func (n *node) address() string { return n.name + ":9092" }

// broker returns the one that has started and not ended, or nil.
func (n *node) broker() *broker.Broker {
	if n.process == nil {
		return nil
	}
	return n.process.broker.Load()
}

func (n *node) supervise() {
	if n.process != nil && n.process.ended.Load() {
		n.kill() // what a stop has left behind
	}
	if n.process == nil && !n.down {
		n.start()
	}
}

func (n *node) start() {
	ctx, terminate := context.WithCancel(context.Background())
	p, disk := &process{Host: n.host, heard: &n.s.heard, terminate: terminate}, n.disk
	n.process = p
	disk.SetHook(func(op vfs.Op) error {
		n.watchDisk(disk, op)
		return nil
	})
	o := broker.Options{Config: n.config, Logger: slog.New(lastWords{n.s.logger.With("node", n.id).Handler(), p}), World: broker.World{
		FS: disk, Network: p,
		Random: func(purpose string) io.Reader { return n.s.streams.Stream(n.name + " " + purpose) },
		Now:    func() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) },
	}}
	n.s.running.Go(func() {
		defer p.ended.Store(true)
		if err := p.run(ctx, o); ctx.Err() == nil {
			n.s.judge.object("node %d has ended by itself: %v", n.id, err)
		}
	})
}

func (p *process) run(ctx context.Context, o broker.Options) error {
	b, err := broker.Start(ctx, o)
	if err != nil {
		return err
	}
	p.broker.Store(b)
	select {
	case <-ctx.Done():
	case <-b.Done():
	}
	within, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return b.Close(within)
}

// kill is SIGKILL. The broker's goroutines end by and by, and reach neither disk nor network.
func (n *node) kill() {
	if p := n.process; p != nil {
		p.killed.Store(true)
		n.process, n.disk = nil, n.disk.Kill()
		n.host.Kill()
		p.terminate()
	}
}

// watchDisk shows the judge each vote, and lets a slow disk take its time.
func (n *node) watchDisk(disk *vfs.Mem, op vfs.Op) {
	if op.Kind == vfs.OpRename && filepath.Base(op.NewName) == checkpoint.QuorumState {
		var state struct{ LeaderEpoch, VotedID int32 }
		if b, err := vfs.ReadFile(disk, op.Name, 1<<20); err == nil && json.Unmarshal(b, &state) == nil {
			n.s.judge.voted(n.id, state.LeaderEpoch, state.VotedID)
		}
	}
	if left := time.Until(time.Unix(0, n.slowUntil.Load())); op.Kind == vfs.OpSync && left > 0 && mayWait() {
		time.Sleep(min(left, time.Duration(n.syncTime.Load())))
	}
}

// mayWait reports whether the caller syncs without a mutex: virtual time stands still while somebody waits for one.
func mayWait() bool {
	stack := string(debug.Stack())
	return strings.Contains(stack, "quorum.(*metadataLog).write(") || strings.Contains(stack, "quorum.(*snapshotSink).Close(")
}

// whole says what is missing by this node's metadata. All nodes serve.
func (n *node) whole(all []*node) error {
	q := n.broker().Quorum()
	if q.Image().NumTopics() == 0 || q.Leader().ID < 0 {
		return errors.New("it knows no topic, or no controller")
	}
	for _, o := range all {
		other := o.broker().Quorum()
		switch seat, votes := q.Seat(o.id); {
		case other.NextOffset() != q.NextOffset():
			return fmt.Errorf("its metadata end at %d, those of node %d at %d", q.NextOffset(), o.id, other.NextOffset())
		case votes && !seat.Equal(other.OwnSeat()):
			return fmt.Errorf("%v votes, and is not there", seat.Identity)
		case !q.Image().Broker(o.id).Active():
			return fmt.Errorf("broker %d is not in service", o.id)
		}
	}
	for t := range q.Image().Topics() {
		for i, p := range t.Partitions {
			if len(p.ISR) < len(p.Replicas) || len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
				return fmt.Errorf("%s-%d is %+v", t.Name, i, *p)
			}
		}
	}
	return nil
}

// Listen implements broker.Network.
func (p *process) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	if p.killed.Load() {
		return nil, net.ErrClosed
	}
	return p.Host.Listen(ctx, network, address)
}

// Dial implements broker.Network.
func (p *process) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if p.killed.Load() {
		return nil, net.ErrClosed
	}
	nc, err := p.Host.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if p.killed.Load() { // meanwhile
		return nil, errors.Join(net.ErrClosed, nc.Close())
	}
	return p.heard.tap(nc, address), nil
}

// lastWords is the log of a process until it is killed.
type lastWords struct {
	slog.Handler
	p *process
}

func (l lastWords) Enabled(ctx context.Context, level slog.Level) bool {
	return !l.p.killed.Load() && l.Handler.Enabled(ctx, level)
}
