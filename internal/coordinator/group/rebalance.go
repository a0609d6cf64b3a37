package group

import "github.com/gregor-kafka/gregor/internal/coordinator"

// rebalanceOrCompleteJoin starts a rebalance. If one is already in its join phase, it completes that phase once all
// members have rejoined.
func (s *Shard) rebalanceOrCompleteJoin(step *coordinator.Step, g *group, reason string) {
	if g.state != PreparingRebalance {
		s.prepareRebalance(step, g, reason)
		return
	}
	s.completeJoinIfReady(step, g)
}

// prepareRebalance starts the join phase. Members find out from their next heartbeat response; those with a waiting
// SyncGroup request are told immediately.
func (s *Shard) prepareRebalance(step *coordinator.Step, g *group, reason string) {
	s.recordRebalanceStart(step, g, g.generation+1, reason)
	if g.state == CompletingRebalance {
		s.failSync(step, g, ErrRebalanceInProgress)
	}
	s.timers.Cancel(timerKey{kind: timerSync, group: g.id})
	wasEmpty := g.state == Empty
	g.enter(PreparingRebalance, step.NowMs())
	if wasEmpty {
		s.startInitialDelay(step, g)
		return
	}
	s.timers.Set(timerKey{kind: timerJoin, group: g.id}, step.Now.Add(g.rebalanceTimeout()))
	s.completeJoinIfReady(step, g)
}

// startInitialDelay starts group.initial.rebalance.delay.ms, so that the first members of a group can join in a single
// rebalance.
func (s *Shard) startInitialDelay(step *coordinator.Step, g *group) {
	delay := s.cfg.InitialRebalanceDelay
	g.initial.active, g.initial.joined = true, false
	g.initial.remaining = max(g.rebalanceTimeout()-delay, 0)
	s.timers.Set(timerKey{kind: timerJoin, group: g.id}, step.Now.Add(delay))
}

// joinDue handles the join timer. It extends the initial delay if members joined during it, and otherwise completes the
// join phase.
func (s *Shard) joinDue(step *coordinator.Step, g *group) {
	if g.initial.active && g.initial.joined { // if no time remains, the timer is due again immediately
		delay := min(s.cfg.InitialRebalanceDelay, g.initial.remaining)
		g.initial.joined = false
		g.initial.remaining -= delay
		s.timers.Set(timerKey{kind: timerJoin, group: g.id}, step.Now.Add(delay))
		return
	}
	s.completeJoin(step, g)
}

// completeJoinIfReady ends the join phase when all members have joined.
func (s *Shard) completeJoinIfReady(step *coordinator.Step, g *group) {
	if g.state == PreparingRebalance && !g.initial.active && g.allJoined() {
		s.completeJoin(step, g)
	}
}

// completeJoin starts the next generation with the members that rejoined in time. Static members that did not rejoin
// stay in the group until their sessions expire.
func (s *Shard) completeJoin(step *coordinator.Step, g *group) {
	s.timers.Cancel(timerKey{kind: timerJoin, group: g.id})
	g.initial.active = false
	for i := 0; i < len(g.members); {
		if m := g.members[i]; m.join == nil && !m.isStatic() {
			s.dropMember(g, m)
			continue
		}
		i++
	}
	if !g.electLeader() && len(g.members) > 0 {
		s.timers.Set(timerKey{kind: timerJoin, group: g.id}, step.Now.Add(g.rebalanceTimeout()))
		return
	}
	g.nextGeneration(step.NowMs())
	if g.state == Empty {
		s.recordRebalanceEnd(step, g)
		s.writeEmpty(step, g)
		return
	}
	s.announce(step, g)
}

// writeEmpty records that the group has no members. If the write fails, the log keeps the old members, whose sessions
// expire again after the next load.
func (s *Shard) writeEmpty(step *coordinator.Step, g *group) {
	s.log.Info("group has no members left", "group", g.id, "generation", g.generation)
	writeClassic(step, g, nil, func(_ *coordinator.Step, err error) {
		if err != nil {
			s.log.Warn("failed to write the state of an empty group", "group", g.id, "err", err)
		}
	})
}

// announce sends the new generation to all members and starts the SyncGroup timer.
func (s *Shard) announce(step *coordinator.Step, g *group) {
	s.log.Info("group completed the join phase of a new generation", "group", g.id, "generation", g.generation,
		"members", len(g.members), "protocol", g.protocol, "leader", g.leader)
	for _, m := range g.members {
		m.respondToJoin(g.joinResponse(m))
		m.isNew = false
		g.pendingSyncMembers[m.id] = struct{}{}
		s.refreshSession(step, g, m)
	}
	s.timers.Set(timerKey{kind: timerSync, group: g.id}, step.Now.Add(g.rebalanceTimeout()))
}

// memberLeft starts or advances a rebalance after a member has been removed.
func (s *Shard) memberLeft(step *coordinator.Step, g *group, reason string) {
	switch g.state {
	case Stable, CompletingRebalance:
		s.prepareRebalance(step, g, reason)
	case PreparingRebalance:
		s.completeJoinIfReady(step, g)
	}
}

// sessionDue handles an expired session. A member that is waiting for a response stays in the group, unless it is new
// and has exceeded newMemberTimeout.
func (s *Shard) sessionDue(step *coordinator.Step, g *group, memberID string) {
	if _, ok := g.pendingJoinMembers[memberID]; ok {
		s.removePendingJoinMember(g, memberID)
		s.completeJoinIfReady(step, g)
		return
	}
	m := g.byID[memberID]
	if m.isWaiting() && !m.isNew {
		return
	}
	s.log.Info("removing group member because its session expired", "group", g.id, "member", m.id)
	s.dropMember(g, m)
	s.memberLeft(step, g, "the session of member "+m.id+" expired")
}
