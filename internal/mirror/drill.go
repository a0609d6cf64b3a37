package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file has the commands of a drill, and the tasks that end one. See mirrorstate.Drill.

func (l *link) commitDrill(ctx context.Context, c mirrorstate.DrillChange) error {
	_, err := l.commit(ctx, mirrorstate.Change{Drill: &c})
	return err
}

// namesWhere returns the names of the topics for which f is true.
func (v *mirrorView) namesWhere(f func(*topicView) bool) (names []string) {
	for _, t := range v.topics {
		if f(t) {
			names = append(names, t.Name)
		}
	}
	return names
}

// checkNoDrill rejects a promotion that selects topics of a drill.
func (l *link) checkNoDrill(c command) error {
	v := l.view.Load()
	if v.Drill == nil {
		return nil
	}
	inDrill := func(t *topicView) bool { return t.state.InDrill() }
	if c.pattern == nil || slices.ContainsFunc(v.matching(c.pattern), inDrill) {
		return mirrorstate.DrillError(l.name)
	}
	return nil
}

// takeDrillTurn waits until this broker serves no other action Drill.
func (l *link) takeDrillTurn(ctx context.Context) (release func(), _ error) {
	select {
	case l.drillTurn <- struct{}{}:
		return func() { <-l.drillTurn }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("an earlier drill command has not ended: %w", ctx.Err())
	}
}

// awaitDrill answers mirroring.Query.AwaitDrill.
func (l *link) awaitDrill(ctx context.Context) error {
	release, err := l.takeDrillTurn(ctx)
	if err != nil {
		return err
	}
	release()
	if l.view.Load().Drill != nil {
		l.m.awaitBrokers(ctx, l.name) // so that the sender sees the drill
	}
	return nil
}

// drill serves the action Drill. Its plan is that of a failover.
func (l *link) drill(ctx context.Context, c command) (*mirroring.Promotion, error) {
	release, err := l.takeDrillTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	v := l.view.Load()
	// A repeated command continues the running drill.
	drill := *cmp.Or(v.Drill, &mirrorstate.Drill{Since: l.m.o.Now().UnixMilli(), Topics: c.Topics})
	switch {
	case drill.Topics != c.Topics:
		return nil, fmt.Errorf("a drill of other topics is running: %w", mirrorstate.DrillError(l.name))
	case v.Drill == nil && len(pending(v, c)) == 0:
		return nil, fmt.Errorf("mirror %s is not copying any of these topics", l.name)
	}
	begin := mirrorstate.DrillChange{Drill: drill, Begin: true}
	if _, err := l.commit(ctx, mirrorstate.Change{Drill: &begin, ValidateOnly: true}); err != nil {
		return nil, err
	}
	if err := l.checkNoReaders(ctx, c); err != nil {
		return nil, err
	}
	p, err := l.planDrill(ctx, v, c)
	if err != nil {
		return nil, err
	}
	if !c.Execute {
		return p, nil
	}
	if err := l.commitDrill(ctx, begin); err != nil {
		return nil, err
	}
	if err := l.promoteForDrill(ctx, c, drill); err != nil {
		return nil, fmt.Errorf("the drill has not begun in all topics; "+
			"run the command again, or end it with --end: %w", err)
	}
	l.logger.Info("began a drill", "topics", len(p.Topics))
	p.Done = l.awaitView(ctx, func(v *mirrorView) bool { return isPromoted(v, p.Topics) })
	l.addOutcome(ctx, c, p)
	return p, nil
}

// planDrill returns the plan of a failover of the selected topics, with the warnings that apply to a drill.
func (l *link) planDrill(ctx context.Context, v *mirrorView, c command) (*mirroring.Promotion, error) {
	c.Action = mirroring.Failover
	c.Execute = false
	p, err := l.promote(ctx, c)
	if err != nil {
		return nil, err
	}
	// A drill's topics keep the configs of a copy, because they become copies again.
	isAboutConfigs := func(warning string) bool { return strings.HasPrefix(warning, mirroring.ConfigWarning) }
	p.Warnings = slices.DeleteFunc(p.Warnings, isAboutConfigs)
	for _, t := range v.matching(c.pattern) {
		if t.state.State != mirroring.Mirroring && !t.state.InDrill() {
			p.Warnings = append(p.Warnings,
				fmt.Sprintf("topic %s was promoted earlier, so the end of the drill does not restore it", t.Name))
		}
	}
	return p, nil
}

// copiedNames returns the names of the selected topics that are still being mirrored.
func (l *link) copiedNames(c command) []string {
	return l.view.Load().namesWhere(func(t *topicView) bool {
		return t.matches(c.pattern) && t.state.State == mirroring.Mirroring
	})
}

// checkNoReaders rejects a drill of topics that a group is reading. It would get the test records, and then skip the
// real ones that replace them.
func (l *link) checkNoReaders(ctx context.Context, c command) error {
	names := l.copiedNames(c)
	found, err := l.askCoordinators(ctx, mirroring.DrillQuery{Step: mirroring.FindClients, Topics: names})
	if err != nil {
		return fmt.Errorf("cannot tell which groups are reading the copy: %w", err)
	}
	for _, name := range names {
		if id, active := found.Active[name]; active {
			return fmt.Errorf("group %.255q is reading the copy of topic %s, and would get the drill's records; "+
				"stop its members, or leave the topic out with --topics", id, name)
		}
	}
	return nil
}

// promoteForDrill makes the selected topics writable. It repeats that until none is left, because the controller
// limits the size of one change.
func (l *link) promoteForDrill(ctx context.Context, c command, drill mirrorstate.Drill) error {
	for {
		names := l.copiedNames(c)
		if len(names) == 0 {
			return nil
		}
		// The offsets come first, because the drill's clients can change them once a topic is writable.
		save := mirroring.DrillQuery{Step: mirroring.SaveGroups, Topics: names}
		if _, err := l.askCoordinators(ctx, save); err != nil {
			return fmt.Errorf("cannot save the offsets of groups: %w", err)
		}
		if err := l.commitDrill(ctx, mirrorstate.DrillChange{Drill: drill, Promote: names}); err != nil {
			return err
		}
	}
}

// keepDrill serves the action KeepDrill. It also promotes the topics that the mirror has found since the drill began.
func (l *link) keepDrill(ctx context.Context, c command) (_ *mirroring.Promotion, err error) {
	drill := l.view.Load().Drill
	if drill == nil {
		return nil, fmt.Errorf("mirror %s has no drill; gregor mirror failover makes its topics writable", l.name)
	}
	c.Action = mirroring.Failover
	c.Topics = drill.Topics
	c.pattern = nil
	if drill.Topics != "" {
		if c.pattern, err = mirroring.Pattern(drill.Topics); err != nil {
			return nil, err
		}
	}
	for { // the controller limits the size of one change
		keep := mirrorstate.DrillChange{Drill: *drill, Keep: true}
		if _, err := l.commit(ctx, mirrorstate.Change{Drill: &keep, ValidateOnly: !c.Execute}); err != nil {
			return nil, err
		}
		if !c.Execute || l.view.Load().Drill == nil {
			break
		}
	}
	p, err := l.promote(ctx, c)
	if p != nil {
		p.Done = p.Done && c.Execute
		p.Warnings = append(p.Warnings, "the records and group offsets of the drill's clients stay")
	}
	return p, err
}

// endDrill serves the action EndDrill. Once the end is stored, the brokers complete it without the command.
func (l *link) endDrill(ctx context.Context, c command) (*mirroring.DrillEnd, error) {
	if c.pattern != nil {
		return nil, errors.New("a drill ends in all its topics")
	}
	if l.view.Load().Drill == nil { // a command that the operator has interrupted may still begin one
		for _, a := range l.m.askAll(ctx, mirroring.Request{Name: l.name}, mirroring.Query{AwaitDrill: true}) {
			if a.err != nil {
				return nil, fmt.Errorf("cannot tell whether broker %d is beginning a drill; repeat the command: %w",
					a.broker, a.err)
			}
		}
	}
	v := l.view.Load()
	e := &mirroring.DrillEnd{
		Restored: v.namesWhere(func(t *topicView) bool { return t.state.Restorable() }),
		Deleted:  v.namesWhere(func(t *topicView) bool { return t.state.InDrill() && t.state.Drill.Created }),
		Done:     v.Drill == nil,
	}
	if e.Done || !c.Execute {
		return e, nil
	}
	if err := l.commitDrill(ctx, mirrorstate.DrillChange{Drill: *v.Drill, End: true}); err != nil {
		return nil, err
	}
	e.Done = l.awaitView(ctx, func(v *mirrorView) bool { return v.Drill == nil })
	if !e.Done {
		e.Waiting = l.drillWaits(ctx)
		return e, nil
	}
	l.m.awaitBrokers(ctx, l.name)
	img, _, _ := l.m.current()
	// The end of a drill does not delete a protected topic.
	stillExists := func(name string) bool { return img.TopicByID(v.byName[name].ID) != nil }
	e.Deleted = slices.DeleteFunc(e.Deleted, stillExists)
	return e, nil
}

// drillWaits returns why the end of a drill is not complete.
func (l *link) drillWaits(ctx context.Context) (list []string) {
	ending := l.view.Load().namesWhere(func(t *topicView) bool { return t.state.EndsDrill() })
	for _, t := range l.describe(ctx, command{}, mirroring.Describe).Topics {
		i := slices.IndexFunc(t.Partitions, func(p mirroring.Partition) bool { return p.Reason != "" })
		isWaiting := i >= 0 && slices.Contains(ending, t.Name)
		if isWaiting && len(list) < obstaclesMax {
			list = append(list, fmt.Sprintf("%s-%d: %s", t.Name, t.Partitions[i].Partition, t.Partitions[i].Reason))
		}
	}
	return list
}

// undoDrill does this broker's part of the end of a drill.
func (l *link) undoDrill() (done bool) {
	v := l.view.Load()
	if v.Drill == nil || !v.Drill.Ending {
		return true
	}
	if v.coordinator == l.m.o.NodeID {
		// An error needs no handling, because the change is repeated until the drill is gone.
		_ = l.commitDrill(l.ctx, mirrorstate.DrillChange{Drill: *v.Drill, End: true})
	}
	hasDrillRecords := func(p partitionView) bool { return p.state.EndsDrill() && !p.own().Discarded }
	l.changeEach(v, hasDrillRecords, l.discardDrill)

	// The leader of the first partition continues, so that its status has the reason for a wait.
	ready := v.namesWhere(func(t *topicView) bool { return t.Partitions[0].Leader == l.m.o.NodeID && t.isDiscarded() })
	if len(ready) == 0 {
		return false
	}
	active, err := l.restoreCopies(*v.Drill, ready)
	for _, name := range ready {
		reason := err
		if id, found := active[name]; found {
			reason = fmt.Errorf("the end of the drill waits for group %.255q; stop its members on this cluster", id)
		}
		l.waiting.set(topic.Partition{Topic: name}, reason)
	}
	return false
}

// discardDrill deletes the records of a drill from a led partition. It fails while a follower may still have them.
func (l *link) discardDrill(p partitionView, hosted *replica.Partition, c *mirrorstate.PartitionChange) error {
	if invariant.Enabled() {
		invariant.Assert(p.checkEndsDrill(l.m.o.NodeID))
	}
	c.Discarded = true
	waitingFor, err := hosted.DiscardDrill(c.LeaderEpoch)
	waitingFor = slices.DeleteFunc(waitingFor, func(id int32) bool { return l.isAway(p, id) })
	return awaitingFollowers(waitingFor, err)
}

// checkEndsDrill checks that the metadata has the operator's request to discard a drill, and that it is for this
// broker.
func (p partitionView) checkEndsDrill(self int32) error {
	switch {
	case !p.state.EndsDrill():
		return fmt.Errorf("records of %v would be discarded, but no drill is ending in it", p.id())
	case p.Partitions[p.index].Leader != self:
		return fmt.Errorf("broker %d would discard the drill of %v, which it does not lead", self, p.id())
	}
	return nil
}

// isDiscarded reports whether all partitions have discarded the records of a drill.
func (t *topicView) isDiscarded() bool {
	return !slices.ContainsFunc(t.stored, func(p mirrorstate.Partition) bool { return !p.Discarded })
}

// isAway reports whether a replica is down, and must fetch before it can be elected. It then finds the records of a
// drill by their leader epochs, which the source does not use.
func (l *link) isAway(p partitionView, broker int32) bool {
	img, _, _ := l.m.current()
	at := p.Partitions[p.index]
	isDown := !slices.Contains(activeBrokers(img), broker)
	isElectable := slices.Contains(at.ISR, broker) || slices.Contains(at.ELR, broker)
	return isDown && !isElectable
}

// restoreCopies completes the end of a drill in truncated topics, except in those that a group still uses, which it
// returns. The members would commit their offsets again.
func (l *link) restoreCopies(drill mirrorstate.Drill, names []string) (active map[string]string, _ error) {
	found, err := l.askCoordinators(l.ctx, mirroring.DrillQuery{Step: mirroring.FindClients, Topics: names})
	if err == nil {
		err = l.restoreIdle(drill, names, found)
	}
	if err != nil {
		err = fmt.Errorf("cannot restore the groups after the drill: %w", err)
	}
	return found.Active, err
}

// restoreIdle aborts the transactions of a drill, and restores those of some topics in which no group was found active.
func (l *link) restoreIdle(drill mirrorstate.Drill, names []string, found mirroring.DrillGroups) error {
	// An open transaction could still commit offsets of the drill.
	abort := mirroring.DrillQuery{Step: mirroring.AbortTransactions, Producers: found.Producers}
	if _, err := l.askCoordinators(l.ctx, abort); err != nil {
		return err
	}
	idle := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, isUsed := found.Active[name]
		return isUsed
	})
	if len(idle) == 0 {
		return nil
	}
	// The groups come first, because a coordinator restores offsets only while the drill is ending in their topic.
	restore := mirroring.DrillQuery{Step: mirroring.RestoreGroups, Topics: idle}
	if _, err := l.askCoordinators(l.ctx, restore); err != nil {
		return err
	}
	return l.commitDrill(l.ctx, mirrorstate.DrillChange{Drill: drill, Restore: idle})
}
