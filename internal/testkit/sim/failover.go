package sim

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// The limits of the time without service after a single fault, with default timeouts.
const (
	stopLimit           = 200 * time.Millisecond
	killLimit           = 500 * time.Millisecond
	controllerKillLimit = time.Second
	silenceLimit        = 4 * time.Second
)

// The limits that follow from Kafka's timeouts consist of the session timeout and these parts.
const (
	sessionSlack = 1500 * time.Millisecond // the controller checks the sessions periodically

	// electionLimit covers controller.quorum.fetch.timeout.ms, and an election with one split vote.
	electionLimit = 7 * time.Second
)

// Names of the single faults that other nodes can notice at once.
const (
	stopped = "stopped"
	killed  = "killed"
)

// singleFaults take one node away until the cluster serves without it.
var singleFaults = []fault{
	{stopped, 2, (*injection).stop},
	{killed, 4, (*injection).kill},
	{"frozen", 2, (*injection).freeze},
	{"isolated", 2, (*injection).isolate},
	{"without power", 1, (*injection).powerLoss},
}

// outageLimit returns how long a single fault may interrupt the service.
func (p plan) outageLimit(fault string, controller bool) time.Duration {
	switch fast := p.slow == 0; {
	case fault == stopped:
		return stopLimit
	case fast && fault == killed && controller:
		return controllerKillLimit
	case fast && fault == killed:
		return killLimit
	case fast && p.session == 0:
		return silenceLimit
	case controller:
		return electionLimit + cmp.Or(p.session, kafkaSession) + sessionSlack
	}
	return cmp.Or(p.session, kafkaSession) + sessionSlack
}

// earliestFencing returns how long the settings forbid fencing a node after a single fault. The session began with the
// last heartbeat, up to one interval and one round trip before the fault.
func (p plan) earliestFencing(fault string) time.Duration {
	const roundTrip = 100 * time.Millisecond
	switch {
	case fault == stopped || fault == killed && p.slow != allNodes:
		return 0
	case p.session != 0:
		return p.session - explicitHeartbeat - roundTrip
	case p.slow == allNodes:
		return kafkaSession - kafkaHeartbeat - roundTrip
	}
	return 0
}

// failover injects a single fault, and checks how long it interrupts the service and that the configured timeouts are
// honored. The cluster is healthy before and after.
func (s *simulation) failover(outages map[string]time.Duration) bool {
	f, b := s.draw(singleFaults)
	b.duration = time.Hour
	probing, stop := context.WithCancel(s.ctx)
	defer stop()
	probes := s.startProbes(probing)
	if !s.await("the first probes", serviceTimeout, func() error { return cmp.Or(probes.servedSince(time.Time{}), s.healthy()) }) {
		return false
	}
	name, controller := f.name, b.node.broker().Quorum().Leads()
	if controller {
		name += " (active controller)"
	}
	limit, what := s.plan.outageLimit(f.name, controller), fmt.Sprintf("node %d was %s with %s", b.node.id, name, s.plan.timeouts())
	s.inject("single fault: "+f.name, f, b)
	probes.begin()

	var fenced time.Time
	gone := func() error {
		var ok bool
		if fenced, ok = s.metadata.fencedSince(b.node.id, probes.fault); !ok {
			return fmt.Errorf("node %d is not fenced", b.node.id)
		}
		if f.name == stopped {
			return b.node.isDown()
		}
		return nil
	}
	if !s.await("fencing after "+what, limit+serviceTimeout, gone) {
		return false
	}
	since := time.Now()
	s.avoided.Store(b.node.id)
	if !s.await("service after "+what, serviceTimeout, func() error { return probes.servedSince(since) }) {
		return false
	}
	stop()
	outage, where := probes.longest()
	outages[s.plan.timeouts()+": "+name] = outage
	if outage > limit {
		s.checker.violate("%s was without service for %v after %s; the limit is %v", where, outage, what, limit)
	}
	if after, earliest := fenced.Sub(probes.fault), s.plan.earliestFencing(f.name); after < earliest {
		s.checker.violate("the controller waited only %v after %s; the session lasts at least %v", after, what, earliest)
	}
	if !s.await("service of all clients after "+what, degradedTimeout, func() error { return s.checker.allServedSince(since) }) {
		return false
	}
	s.avoided.Store(0)
	s.heal()
	return s.await("recovery after "+what, recoveryTimeout, s.healthy)
}

// harmlessFaults are faults that a cluster must endure without a failover.
var harmlessFaults = []fault{
	{"pause of 1 s", 3, func(b *injection) bool {
		b.duration = time.Second
		return b.freeze()
	}},
	{"delay of up to 200 ms", 2, func(b *injection) bool {
		for _, n := range b.nodes {
			for _, o := range b.others(n) {
				b.delayFor(n, o, 200*time.Millisecond)
			}
		}
		return true
	}},
	{"syncs of 300 ms", 1, func(b *injection) bool { return b.slowDisk(300 * time.Millisecond) }},
	{"reset connections", 2, func(b *injection) bool {
		b.duration = 0
		for _, o := range b.others(b.node) {
			b.node.Host.ResetConnections(o.Host)
		}
		return true
	}},
}

// endure checks that a harmless fault fences no broker and causes no election.
func (s *simulation) endure() bool {
	const aftermath = 1500 * time.Millisecond
	f, b := s.draw(harmlessFaults)
	b.duration = 3 * time.Second
	began, epoch := time.Now(), s.quorumEpoch()
	s.inject("harmless: "+f.name, f, b)
	for time.Since(began) < b.duration+aftermath {
		s.step()
	}
	for _, n := range s.nodes {
		if _, fenced := s.metadata.fencedSince(n.id, began); fenced {
			s.checker.violate("node %d was fenced after a harmless fault of node %d (%s) with %s", n.id, b.node.id, f.name, s.plan.timeouts())
		}
	}
	if s.quorumEpoch() != epoch {
		s.checker.violate("a harmless fault of node %d (%s) has caused an election with %s", b.node.id, f.name, s.plan.timeouts())
	}
	return s.await("recovery after a harmless fault", recoveryTimeout, s.healthy)
}

// quorumEpoch returns the highest epoch of the quorum that a running node knows.
func (s *simulation) quorumEpoch() (epoch int32) {
	for _, n := range s.nodes {
		if b := n.broker(); b != nil {
			epoch = max(epoch, b.Quorum().Leader().Epoch)
		}
	}
	return epoch
}
