package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file has the commands that read both sides: verify and recover.

// verifyFor is how long one request of a verification reads. It is well below the timeout of requests between brokers.
const verifyFor = 10 * time.Second

// readers has one connection to each broker of the source, for one operation. It is safe for concurrent use.
type readers struct {
	l        *link
	byBroker sync.Map // of *reader
}

type reader struct {
	turn   chan struct{}  // full while leader is in use
	leader replica.Leader // nil until it is needed
}

func (l *link) newReaders() *readers { return &readers{l: l} }

// read calls f with a partition that this broker leads, and its leader at the source.
func (r *readers) read(v *mirrorView, p partitionView, f func(replica.SourcePartition) error) error {
	remote := r.l.remote.Load()
	hosted := r.l.hosted(p)
	at, err := remote.locate(v, p)
	switch {
	case remote.err != nil:
		return fmt.Errorf("cannot reach the source: %w", remote.err)
	case err != nil:
		return err
	case hosted == nil:
		return replica.ErrOffline
	}
	found, _ := r.byBroker.LoadOrStore(at.Leader, &reader{turn: make(chan struct{}, 1)})
	conn := found.(*reader)
	conn.turn <- struct{}{}
	defer func() { <-conn.turn }()
	if conn.leader == nil {
		conn.leader = r.l.connect(at.Leader)
	}
	return f(replica.SourcePartition{Local: hosted, Leader: conn.leader, Epoch: at.Epoch})
}

// close must not run concurrently with read.
func (r *readers) close() {
	for _, found := range r.byBroker.Range {
		found.(*reader).leader.Close()
	}
}

// compared returns the offset from which a verification reads each partition. After a failover, the source's side is of
// no interest.
func compared(v *mirrorView, c command) map[topic.Partition]int64 {
	from := map[topic.Partition]int64{}
	for _, p := range c.From {
		from[topic.Partition{Topic: p.Topic, Partition: p.Partition}] = p.Offset
	}
	if len(c.From) > 0 {
		return from // the request continues an earlier one
	}
	for _, t := range v.matching(c.pattern) {
		for n := range t.Partitions {
			if p := (partitionView{t, int32(n)}); watches(p) {
				from[p.id()] = 0
			}
		}
	}
	return from
}

// verify has each leader compare its partitions with the source's.
func (l *link) verify(ctx context.Context, c command) (list []mirroring.Comparison) {
	v := l.view.Load()
	missing := compared(v, c)
	silent := map[int32]error{}
	for _, a := range l.m.askAll(ctx, c.Request, mirroring.Query{}) {
		silent[a.broker] = a.err
		for _, found := range a.Comparisons {
			delete(missing, topic.Partition{Topic: found.Topic, Partition: found.Partition})
			list = append(list, found)
		}
	}
	for id, offset := range missing {
		list = append(list, mirroring.Comparison{
			Topic:     id.Topic,
			Partition: id.Partition,
			First:     offset,
			Next:      offset,
			Complete:  true,
			Error:     whyMissing(v, id, silent),
		})
	}
	slices.SortFunc(list, func(a, b mirroring.Comparison) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return list
}

// whyMissing explains why no broker has answered for a partition.
func whyMissing(v *mirrorView, id topic.Partition, silent map[int32]error) string {
	p, ok := v.find(id)
	if !ok {
		return "the mirror has no such partition"
	}
	leader := p.Partitions[p.index].Leader
	if silent[leader] != nil {
		return fmt.Sprintf("%s: %v", unreported(leader), silent[leader])
	}
	return unreported(leader)
}

// verifyLed compares the partitions that this broker leads with the source's, for at most verifyFor.
func (l *link) verifyLed(ctx context.Context, c command) []mirroring.Comparison {
	v := l.view.Load()
	until := time.Now().Add(verifyFor)
	readers := l.newReaders()
	defer readers.close()
	from := compared(v, c)
	partitions := slices.DeleteFunc(slices.Clone(v.led), func(p partitionView) bool {
		_, isWanted := from[p.id()]
		return !isWanted
	})
	list := make([]mirroring.Comparison, len(partitions))
	l.m.pool.Each(len(partitions), func(i int) {
		p := partitions[i]
		result := &list[i]
		*result = mirroring.Comparison{Topic: p.Name, Partition: p.index, First: from[p.id()], Next: from[p.id()]}
		err := readers.read(v, p, func(s replica.SourcePartition) error {
			if time.Now().After(until) {
				return nil
			}
			return s.Compare(ctx, result, until, func(bytes int) error { return l.source.Quota.Use(ctx, bytes) })
		})
		// If either side has deleted the next offset meanwhile, the next request continues with what both still have.
		if err != nil && !errors.Is(err, commitlog.ErrOffsetOutOfRange) {
			result.Complete = true
			result.Error = err.Error()
		}
		// A failed partition must not pass because the offsets that both sides have are equal.
		if result.Complete && result.Difference == "" && p.own().Failure != "" {
			result.Difference = p.own().Failure
		}
	})
	return list
}

// recover plans the recovery of the failed partitions, and with Execute starts it for those that have a plan.
func (l *link) recover(ctx context.Context, c command) (list []mirroring.Recovery, _ error) {
	v := l.view.Load()
	planned := map[topic.Partition]mirroring.Recovery{}
	silent := map[int32]error{}
	for _, a := range l.m.askAll(ctx, c.Request, mirroring.Query{}) {
		silent[a.broker] = a.err
		for _, r := range a.Recoveries {
			planned[topic.Partition{Topic: r.Topic, Partition: r.Partition}] = r
		}
	}
	var changes []mirrorstate.PartitionChange
	for _, t := range pending(v, c) {
		for n := range t.Partitions {
			p := partitionView{t, int32(n)}
			r, hasPlan := planned[p.id()]
			switch {
			case !hasPlan && p.own().Failure == "":
				continue
			case !hasPlan: // the operator cannot see what it would lose, so it is only reported
				r = mirroring.Recovery{Topic: t.Name, Partition: p.index, Failure: p.own().Failure}
				r.Error = whyMissing(v, p.id(), silent)
			case r.Error == "":
				changes = append(changes, mirrorstate.PartitionChange{TopicID: t.ID, Partition: p.index, Recover: true})
			}
			list = append(list, r)
		}
	}
	if !c.Execute || len(changes) == 0 {
		return list, nil
	}
	if _, err := l.commitPartitions(ctx, changes); err != nil {
		return list, err
	}
	l.logger.Warn("recovering failed partitions of a mirror; records that the source lacks are set aside",
		"partitions", len(changes))
	return list, l.awaitRecoveries(ctx, c)
}

// awaitRecoveries returns an error if partitions are still recovering after a while.
func (l *link) awaitRecoveries(ctx context.Context, c command) error {
	isRecovering := func(t *topicView) bool {
		return slices.ContainsFunc(t.stored, func(p mirrorstate.Partition) bool { return p.Recovering })
	}
	if l.awaitView(ctx, func(v *mirrorView) bool { return !slices.ContainsFunc(pending(v, c), isRecovering) }) {
		l.m.awaitBrokers(ctx, l.name)
		l.copyGroupsNow(ctx)
		return nil
	}
	return fmt.Errorf("the recovery has begun, but is not complete; "+
		"gregor mirror describe %s shows what it waits for", l.name)
}

// copyGroupsNow copies the offsets of groups at once, because a recovery may have lowered them to 0. That is possible
// when the partitions are being fetched again. After a timeout, the periodic copy does it.
func (l *link) copyGroupsNow(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	_ = backoff.Retry(ctx, backoff.Exponential(catchUpPause, time.Second), func() bool {
		return l.view.Load().Paused || offsetsCopied(l.syncAllGroups(ctx))
	})
}

// planRecoveries returns the plans for the failed partitions that this broker leads.
func (l *link) planRecoveries(ctx context.Context, c command) (list []mirroring.Recovery) {
	ctx, cancel := context.WithTimeout(ctx, 2*verifyFor)
	defer cancel()
	v := l.view.Load()
	r := l.remote.Load()
	readers := l.newReaders()
	defer readers.close()
	for _, p := range v.led {
		s := l.partitionStatus(v, r, p, time.Now())
		if s.State != mirroring.Failed || !p.matches(c.pattern) {
			continue
		}
		plan := mirroring.Recovery{Topic: p.Name, Partition: p.index, Failure: s.Reason, End: s.LogEnd}
		keep, whole, err := l.planRecovery(ctx, readers, v, p)
		switch {
		case err != nil:
			plan.Error = err.Error()
		case p.own().Failure == "":
			plan.Error = "the failure is not stored yet; run the command again"
		}
		plan.Keep = max(keep, s.LogStart) // the copy has nothing to set aside below its log start offset
		plan.Whole = whole
		list = append(list, plan)
	}
	return list
}
