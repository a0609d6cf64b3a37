package operator

import (
	"log/slog"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// RunSchedule applies the schedule of faults that a seed selects, with fast failover on or off. Up to three disturbances
// overlap, one broker then loses its disk or its power, and all faults end. That takes less than a broker session, which is
// when fast failover makes a difference. The targets and times depend only on the seed. The checks of Run apply too.
func RunSchedule(seed uint64, fastFailover bool, history *slog.Logger) Result {
	r := newRun(seed, history)
	r.plan.slow = !fastFailover
	return r.execute(func() {
		r.form()
		r.addTopic("pairs", mainPartitions, 2)
		r.incident = "schedule"
		time.Sleep(3 * time.Second)
		var ends []func()
		for _, n := range some(r.rng, r.brokers, 3) {
			ends = append(ends, pick(r.rng, disturbances)(r, n))
			r.wait(time.Second)
		}
		time.Sleep(upTo(r.rng, 4*time.Second))
		victim := pick(r.rng, r.brokers)
		if oneIn(r.rng, 2) {
			r.empty(victim)
		} else {
			r.cutPower(victim)
		}
		for _, end := range slices.Backward(ends) {
			end()
		}
		r.followManual()
		r.audit()
	})
}

// disturbances make a node fail, or look to some nodes as if it had. They destroy no data.
var disturbances = []func(*run, *node) (end func()){
	func(r *run, n *node) func() { return r.separate(n, r.nodes, memnet.Drop) },
	func(r *run, n *node) func() { return r.separate(n, r.voters, pick(r.rng, actions)) },
	func(r *run, n *node) func() { return r.separate(n, some(r.rng, r.voters, 1), memnet.Reject) },
	func(r *run, _ *node) func() { return r.blockRandomPorts() },
	func(_ *run, n *node) func() {
		kill(n)
		return func() { start(n) }
	},
}

// separate blocks all ports between a node and some others, in both directions.
func (r *run) separate(n *node, from []*node, action memnet.Action) (end func()) {
	var rules []func()
	for _, port := range []uint16{clientPort, controllerPort} {
		rules = append(rules, r.block([]*node{n}, from, port, action), r.block(from, []*node{n}, port, action))
	}
	return func() {
		for _, unblock := range rules {
			unblock()
		}
	}
}
