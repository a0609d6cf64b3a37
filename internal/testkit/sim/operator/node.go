package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	logDir         = "/data"
	metadataLog    = "__cluster_metadata-0"
	clientPort     = 9092
	controllerPort = 9093

	// clusterID is the ID of every cluster whose plan has none, as with a Helm chart that derives it from the name of the release.
	clusterID = "b3BlcmF0b3Itc2ltdWxhdA"

	linkDelay       = 2 * time.Millisecond // at most
	restartDelay    = 4 * time.Second
	shutdownTimeout = 10 * time.Second
)

var (
	errDown     = errors.New("it is down")
	errStarting = errors.New("it is still starting")
)

// A node is a machine with a supervisor, which restarts a broker that exits by itself, as systemd does.
type node struct {
	r    *run
	id   int32
	host string

	// foreign is set while the node has a volume of another cluster. The clients do not connect to it then.
	foreign atomic.Bool

	mounted atomic.Pointer[storetest.Store] // what the node takes for the tier
	lapse   atomic.Pointer[lapse]           // awaits the next upload, or is nil

	// Only the operator's goroutine uses these fields.
	edits         []string // the operator's changes to the configuration file
	snapshots     []*vfs.Mem
	earlierVolume *vfs.Mem
	overrides     []string           // of the operator's last start
	terminate     context.CancelFunc // nil while the node is down
	ended         chan struct{}      // closed when the supervisor has returned

	mu struct {
		sync.Mutex
		machine *machine.Machine
		state   error // nil once the broker has started; after an exit, its cause until a startup succeeds
	}
}

func (r *run) newNode(id int32, host string) *node {
	n := &node{r: r, id: id, host: host}
	n.mu.machine, n.mu.state = machine.New(r.network, host), errDown
	if r.plan.tiered {
		n.mounted.Store(r.bucket.objects)
	}
	for _, o := range r.nodes {
		for _, ends := range [][2]string{{host, o.host}, {o.host, host}} {
			rng := r.fork()
			r.network.Link(ends[0], ends[1]).SetDelay(func() time.Duration { return upTo(rng, linkDelay) })
		}
	}
	return n
}

func address(host string, port int) string { return fmt.Sprint(host, ":", port) }

func (n *node) String() string { return n.host }

func (n *node) disk() *vfs.Mem {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.machine.Disk
}

// attach gives a disk to a node that is down.
func (n *node) attach(disk *vfs.Mem) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.machine.Disk = disk
}

// ready returns nil if all nodes have completed their startup, and otherwise why one has not.
func ready(nodes ...*node) error {
	for _, n := range nodes {
		n.mu.Lock()
		err := n.mu.state
		n.mu.Unlock()
		if err != nil {
			return fmt.Errorf("%v is not ready: %w", n, err)
		}
	}
	return nil
}

// start starts the nodes that are down.
func start(nodes ...*node) {
	for _, n := range nodes {
		n.startWith()
	}
}

// startWith starts the node if it is down. The overrides apply to one startup.
func (n *node) startWith(overrides ...string) {
	if n.terminate != nil {
		return
	}
	n.r.logger.Info("OPERATOR start", "at", n, "overrides", overrides)
	if n.ended != nil {
		n.r.restarted = time.Now()
	}
	ctx, terminate := context.WithCancel(n.r.ctx)
	ended, settings := make(chan struct{}), append(n.r.plan.settings(n.id, n.host), n.edits...)
	n.terminate, n.ended, n.overrides = terminate, ended, overrides
	n.whileSupervised(ctx, func() { n.mu.state = errStarting })
	n.r.running.Go(func() {
		defer close(ended)
		for ; ctx.Err() == nil; overrides = nil {
			err := n.serve(ctx, slices.Concat(settings, overrides))
			n.whileSupervised(ctx, func() {
				n.r.logger.Warn("EXIT", "node", n, "err", err)
				n.mu.machine.Exit()
				n.mu.state = fmt.Errorf("it has exited: %v", err)
			})
			if !errors.Is(err, broker.ErrRestart) {
				sleep(ctx, restartDelay)
			}
		}
	})
}

// whileSupervised calls f with the node's mutex held, unless the operator has ended the supervisor.
func (n *node) whileSupervised(supervisor context.Context, f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if supervisor.Err() == nil {
		f()
	}
}

// serve runs one broker process until it fails or ctx ends.
func (n *node) serve(ctx context.Context, settings []string) error {
	c, _, err := config.Parse(nil, "", settings)
	must(err)
	o := broker.Options{Config: c, ClusterID: broker.ClusterID{ID: cmp.Or(n.r.plan.clusterID, clusterID)}}
	if n.r.plan.registry {
		o.Process.Registry = registry.New
	}
	o.Env.Random = func(purpose string) io.Reader { return n.r.streams.Stream(n.host + " " + purpose) }
	n.whileSupervised(ctx, func() {
		p := n.mu.machine.NewProcess()
		o.Env.FS, o.Env.Network, o.Logger = n.mu.machine.Disk, p, p.Logger(n.r.logger.With("node", n).Handler())
		if n.r.plan.tiered {
			o.Env.TierStore, o.Env.ReadFile = mount{n, p}, readKeyFile
		}
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	b, err := broker.Start(ctx, o)
	if err != nil {
		return err
	}
	n.whileSupervised(ctx, func() { n.mu.state = nil })
	select {
	case <-ctx.Done():
	case <-b.Done():
	}
	within, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	return b.Close(within)
}

// kill acts like SIGKILL on the nodes, which then stay down.
func kill(nodes ...*node) {
	for _, n := range nodes {
		if n.terminate == nil {
			continue
		}
		n.r.logger.Info("OPERATOR down", "at", n)
		n.mu.Lock()
		n.mu.machine.Exit()
		n.terminate()
		n.terminate, n.mu.state = nil, errDown
		n.mu.Unlock()
	}
}

// stop sends SIGTERM to all nodes at once, and waits until they have exited.
func stop(nodes ...*node) {
	var stopping sync.WaitGroup
	for _, n := range nodes {
		if n.terminate != nil {
			n.r.logger.Info("OPERATOR stop", "at", n)
			n.terminate()
			stopping.Go(func() {
				<-n.ended
				kill(n)
			})
		}
	}
	stopping.Wait()
}

// takeDown stops or kills the nodes.
func (r *run) takeDown(nodes ...*node) { pick(r.rng, []func(...*node){stop, kill})(nodes...) }

// startInAnyOrder starts the nodes that are down, with random intervals.
func (r *run) startInAnyOrder(nodes ...*node) {
	most := pick(r.rng, []time.Duration{time.Millisecond, time.Second, 8 * time.Second})
	for _, n := range shuffled(r.rng, nodes) {
		if n.terminate == nil {
			start(n)
			r.wait(most)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// must is for operations of the simulator itself that cannot fail.
func must(err error) {
	if err != nil {
		panic("BUG: " + err.Error())
	}
}
