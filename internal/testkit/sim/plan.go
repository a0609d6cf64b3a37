package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// Kafka's defaults, and the heartbeat interval that goes with an explicit session timeout.
const (
	kafkaSession      = 9 * time.Second
	kafkaHeartbeat    = 2 * time.Second
	explicitHeartbeat = 500 * time.Millisecond
)

// A plan holds the choices that a seed makes before a run begins.
type plan struct {
	focused  bool // see Options.Focused
	status   bool // see Options.Status
	grows    bool // the cluster begins as a single node
	flush    bool // no flush key is set, so that all nodes may lose power at once
	lazy     bool // no background syncs, so that a power loss takes many seconds of records
	degrades bool // one node's disk is degraded until the clients are served without it
	absence  bool // one node is down for a long time
	repairs  bool // self-repair is on, and there is a spare broker

	shareCommitted bool // the share group has share.isolation.level=read_committed
	shareSnapshots int  // share.coordinator.snapshot.update.records.per.snapshot

	lagMax  time.Duration // replica.lag.time.max.ms
	session time.Duration // broker.session.timeout.ms, or 0 to leave it unset
	slow    nodeSet       // the nodes with gregor.fast.failover.enable=false

	// falseAlarms is the probability that a failure detector is wrong each time it checks a node during the overlapping
	// faults.
	falseAlarms float64

	tier     tierPlan
	features featurePlan
}

// A nodeSet has one bit for each node ID.
type nodeSet uint

const allNodes = ^nodeSet(0)

func (s nodeSet) has(id int32) bool { return s&(1<<id) != 0 }

func drawPlan(rng *rand.Rand) plan {
	p := plan{grows: rng.IntN(5) == 0, flush: rng.IntN(2) == 0, degrades: rng.IntN(4) > 0, absence: rng.IntN(8) == 0}
	p.repairs = rng.IntN(4) == 0 && !p.grows

	// With the longer time, only the failure detectors can remove a silent follower from the ISR soon enough.
	p.lagMax = pick(rng, []time.Duration{2 * time.Second, 2 * time.Second, 2 * time.Second, 6 * time.Second})
	switch rng.IntN(10) {
	case 0, 1:
		p.session = pick(rng, []time.Duration{3 * time.Second, 5 * time.Second})
	case 2:
		p.session, p.slow = pick(rng, []time.Duration{0, 3 * time.Second}), allNodes
	case 3:
		p.session, p.slow = pick(rng, []time.Duration{0, 3 * time.Second}), nodeSet(1+rng.IntN(6))<<1 // one or two of the first three
	}
	if rng.IntN(3) == 0 && p.slow != allNodes {
		p.falseAlarms = pick(rng, []float64{0.005, 0.02, 0.08})
	}
	p.shareCommitted, p.shareSnapshots = rng.IntN(4) > 0, pick(rng, []int{3, 20, 500})
	return p
}

// timeouts describes the settings of the failure detectors.
func (p plan) timeouts() string {
	switch {
	case p.slow == allNodes:
		return "fast failover off"
	case p.slow != 0:
		return "fast failover off on some nodes"
	case p.session != 0:
		return "explicit session timeout"
	}
	return "default timeouts"
}

// settings returns the part of a node's configuration that the plan decides.
func (p plan) settings(id int32) []string {
	list := []string{fmt.Sprint("replica.lag.time.max.ms=", p.lagMax.Milliseconds())}
	list = append(list, fmt.Sprint("share.coordinator.snapshot.update.records.per.snapshot=", p.shareSnapshots))
	if p.status {
		list = append(list, fmt.Sprint("gregor.http.listener=n", id, metricsPort), "gregor.http.token="+metricsToken)
	}
	if !p.flush && !p.lazy {
		list = append(list, fmt.Sprint("log.flush.interval.messages=", int64(math.MaxInt64)))
	}
	if !p.flush && p.lazy {
		list = append(list, fmt.Sprint("log.flush.interval.ms=", int64(math.MaxInt64)))
	}
	if p.session != 0 {
		list = append(list, fmt.Sprint("broker.session.timeout.ms=", p.session.Milliseconds()), fmt.Sprint("broker.heartbeat.interval.ms=", explicitHeartbeat.Milliseconds()))
	}
	if p.slow.has(id) {
		list = append(list, "gregor.fast.failover.enable=false")
	}
	if p.repairs {
		list = append(list, "gregor.self.repair.enable=true", fmt.Sprint("gregor.self.repair.absence.ms=", repairAbsence.Milliseconds()))
	}
	return slices.Concat(list, p.tier.settings(), p.features.settings(fmt.Sprint("n", id)))
}
