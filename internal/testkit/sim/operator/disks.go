package operator

import (
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/vfs"
)

// takeSnapshots backs up every disk, and then lets the cluster move on. Some snapshots are of a node that was shut down.
func (r *run) takeSnapshots() {
	r.wait(6 * time.Second)
	if oneIn(r.rng, 3) {
		stop(pick(r.rng, r.nodes))
	}
	r.record("take snapshots")
	for _, n := range r.nodes {
		n.snapshots = append(n.snapshots, copyOf(n.disk()))
	}
	if ready(r.nodes...) != nil {
		r.followManual()
	}
	if oneIn(r.rng, 3) {
		r.addLateTopic()
	}
	time.Sleep(time.Second)
	r.wait(6 * time.Second)
}

// replaceDisk kills the node, and gives it another disk.
func (r *run) replaceDisk(n *node, action string, disk *vfs.Mem) {
	kill(n)
	r.record(action, "at", n)
	r.changeDisks(func() {
		n.attach(disk)
		n.foreign.Store(false)
	})
}

func (r *run) empty(n *node) {
	r.replaceDisk(n, "empty a disk", vfs.NewMem())
	r.allowed.emptied = append(r.allowed.emptied, n)
}

func (r *run) restore(n *node) {
	r.replaceDisk(n, "restore a snapshot", pick(r.rng, n.snapshots).CrashClone(nil))
}

// cutPower kills the nodes, which lose some or all of what they have not synced.
func (r *run) cutPower(nodes ...*node) {
	kill(nodes...)
	r.allowed.deletion = r.allowed.deletion || !r.plan.durable
	owed := len(r.ledger.owed())
	for _, n := range nodes {
		rng := r.fork()
		if oneIn(r.rng, 2) {
			rng = nil
		}
		r.replaceDisk(n, "cut the power", n.disk().CrashClone(rng))
	}
	lost := owed - len(r.ledger.owed())
	if r.plan.durable && lost > 0 {
		r.violate("a power loss has destroyed %d committed records in durable mode", lost)
	}
}

// swapDisks takes some or all nodes down, at once or in turn, and restores or empties the disks of some of them. At least
// one node keeps its disk.
func (r *run) swapDisks() {
	var stale []*node
	if oneIn(r.rng, 4) {
		stale = r.nodes
		defer r.blockRandomPorts()()
	}
	down := shuffled(r.rng, r.nodes)
	if oneIn(r.rng, 2) {
		down = some(r.rng, down, len(down))
	}
	for _, n := range down[:r.rng.IntN(len(down))] {
		r.takeDown(n)
		r.wait(3 * time.Second)
	}
	r.takeDown(down...)
	swapped := some(r.rng, down, pick(r.rng, []int{1, len(r.nodes) - 1}))
	for _, n := range swapped {
		pick(r.rng, []func(*node){r.restore, r.restore, r.empty})(n)
	}
	r.allowForLossOf(swapped, slices.Concat(stale, down))
	r.startInAnyOrder(down...)
}

// allowForLossOf permits the remedies that a cluster needs if a voter has lost metadata, and if it forms a majority with
// voters that have lost or missed metadata too.
func (r *run) allowForLossOf(lost, stale []*node) {
	intact := without(r.voters, lost...)
	if len(intact) < voterCount && len(without(intact, stale...)) <= voterCount/2 {
		r.record("a majority of the voters may lack metadata")
		r.allowed.recovery, r.allowed.wentBack = true, time.Now()
	}
}

// blackout is "Power loss on all nodes". The power may fail again while they start.
func (r *run) blackout() {
	for range 1 + r.rng.IntN(2) {
		r.cutPower(r.nodes...)
		r.startInAnyOrder(r.nodes...)
	}
}

// electTooEarly is "Offline partitions", with an operator who gives up on brokers that later return.
func (r *run) electTooEarly() {
	order := shuffled(r.rng, r.brokers)
	for _, n := range order {
		r.takeDown(n)
		time.Sleep(produceInterval)
		r.wait(4 * time.Second)
	}
	available := order[:len(order)-1]
	switch {
	case r.plan.dedicated:
		available = order[:1+r.rng.IntN(2)]
	default: // the quorum needs two combined nodes, so the second one loses its records in another way
		r.restore(order[1])
		r.allowForLossOf(order[1:2], order)
	}
	start(available...)
	_ = poll(patience, func() error { return ready(available...) }) // the operator continues anyway
	r.carelessly(r.electUnclean)
	r.wait(6 * time.Second)
}

// drain is "Under-replicated partitions", for a broker that returns although the operator has drained it. Without a
// spare broker, the command must fail and change nothing.
func (r *run) drain() {
	n := pick(r.rng, r.brokers)
	r.takeDown(n)
	r.wait(4 * time.Second)
	r.carelessly(func() {
		r.command("drain", func(ctx context.Context, c *admin.Client) error {
			plan, err := c.PlanDrain(ctx, n.id)
			if err != nil {
				return err
			}
			return c.Reassign(ctx, plan, admin.ReassignOptions{})
		})
	})
	if oneIn(r.rng, 2) {
		r.empty(pick(r.rng, without(r.brokers, n)))
	}
}

// failDisk is "Offline log directory". The operator repairs or replaces the disk.
func (r *run) failDisk() {
	n := pick(r.rng, r.nodes)
	r.record("fail a disk", "at", n)
	n.disk().SetHook(func(op vfs.Op) error {
		if slices.Contains([]vfs.OpKind{vfs.OpWrite, vfs.OpSync}, op.Kind) {
			return syscall.EIO
		}
		return nil
	})
	r.wait(restartDelay)
	r.takeDown(n)
	if oneIn(r.rng, 2) {
		r.empty(n)
	}
}
