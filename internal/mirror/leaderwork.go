package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file has a leader's part of a promotion and of a recovery.

// waits holds why the promotion or the recovery of a partition is not complete. It is safe for concurrent use.
type waits struct{ reasons sync.Map }

func (w *waits) set(id topic.Partition, err error) {
	if err == nil {
		w.reasons.Delete(id)
	} else {
		w.reasons.Store(id, err.Error())
	}
}

func (w *waits) of(id topic.Partition) string {
	reason, _ := w.reasons.Load(id)
	text, _ := reason.(string)
	return text
}

// A leaderStep does a leader's work on one partition, and fills in the change that records it.
type leaderStep func(partitionView, *replica.Partition, *mirrorstate.PartitionChange) error

// changeEach calls do for the led partitions that need it, and commits the changes of those that succeed. It reports
// whether all have.
func (l *link) changeEach(v *mirrorView, needs func(partitionView) bool, do leaderStep) bool {
	partitions := slices.DeleteFunc(slices.Clone(v.led), func(p partitionView) bool { return !needs(p) })
	results := make([]*mirrorstate.PartitionChange, len(partitions))
	l.m.pool.Each(len(partitions), func(i int) {
		p := partitions[i]
		change := p.change()
		err := replica.ErrOffline
		if hosted := l.hosted(p); hosted != nil {
			err = do(p, hosted, &change)
		}
		l.waiting.set(p.id(), err)
		if err == nil {
			results[i] = &change
		}
	})
	var changes []mirrorstate.PartitionChange
	for _, c := range results {
		if c != nil {
			changes = append(changes, *c)
		}
	}
	all, _ := l.commitPartitions(l.ctx, changes) // the caller retries
	return all && len(changes) == len(partitions)
}

// promoteLed ends the copied transactions and producers of the partitions that are being promoted. It stores the list
// of the transactions first, so that a crash cannot lose it.
func (l *link) promoteLed() (done bool) {
	img, _, _ := l.m.current()
	v := l.view.Load()
	cluster := mirrorstate.ClusterOf(img)
	mayIssue := func(producerID int64) bool { return cluster.MayIssue(producerID, img.NextProducerID) }
	promoting := func(p partitionView) bool {
		isWanted := p.state.State == mirroring.Promoting && !p.state.EndsDrill()
		return isWanted && p.own().PromotedAt == nil
	}
	hasOpenTransactions := func(p partitionView) bool {
		hosted := l.hosted(p)
		return promoting(p) && hosted != nil && len(hosted.OpenTransactions()) > 0
	}
	if !l.changeEach(v, hasOpenTransactions, l.listAborted) {
		return false
	}
	endProducers := func(_ partitionView, hosted *replica.Partition, c *mirrorstate.PartitionChange) error {
		at, markers, err := hosted.EndCopiedProducers(l.ctx, c.LeaderEpoch, mayIssue)
		c.PromotedAt = &at
		c.Markers = markers
		if err != nil {
			return fmt.Errorf("the log is not committed yet: %w", err)
		}
		return nil
	}
	return l.changeEach(v, promoting, endProducers)
}

// listAborted records the open transactions that the promotion of a partition will abort.
func (l *link) listAborted(p partitionView, hosted *replica.Partition, c *mirrorstate.PartitionChange) error {
	open := hosted.OpenTransactions()
	c.Aborted = open[:min(len(open), mirrorstate.AbortedMax)]
	l.logger.Warn("the promotion aborts open transactions", "partition", p.id(), "transactions", open)
	return nil
}

// recoverLed sets aside what the source lacks, in the partitions for which an operator has asked for that. It lowers
// the offsets of groups first, because a failover can follow at any moment.
func (l *link) recoverLed() (done bool) {
	v := l.view.Load()
	if !l.recoverEmpty(v) {
		return false
	}
	cuts, ends := l.planCuts(v)
	errGroups := l.lowerGroups(l.ctx, ends)
	setAside := func(p partitionView, hosted *replica.Partition, c *mirrorstate.PartitionChange) error {
		cut := cuts[p.id()]
		if err := cmp.Or(cut.err, errGroups); err != nil {
			return err
		}
		if invariant.Enabled() {
			invariant.Assert(cut.checkLowered(p, ends))
		}
		c.Recovered = true
		if !p.own().CopyAgain || p.state.Adopted { // otherwise the same records are copied again
			c.Kept = &cut.keep
		}
		return awaitingFollowers(hosted.SetAsideMirrored(c.LeaderEpoch, cut.keep, cut.whole, p.own().Failure))
	}
	return l.changeEach(v, partitionView.isRecovering, setAside)
}

func (p partitionView) isRecovering() bool {
	return p.state.State == mirroring.Mirroring && p.own().Recovering
}

// A plannedCut is the result of planRecovery.
type plannedCut struct {
	keep  int64 // the records from this offset on are set aside
	whole bool  // all records are, whatever keep is
	err   error
}

// end returns the offset at which the log ends after the cut.
func (c plannedCut) end() int64 {
	if c.whole {
		return 0
	}
	return c.keep
}

// checkLowered checks that a cut was planned, and that the offsets of groups were lowered to it. The zero plannedCut
// would set aside all records.
func (c plannedCut) checkLowered(p partitionView, ends []mirroring.Position) error {
	isOwnEnd := func(end mirroring.Position) bool {
		return end.Topic == p.Name && end.Partition == p.index && end.Offset == c.end()
	}
	if !slices.ContainsFunc(ends, isOwnEnd) {
		return fmt.Errorf("%v would be truncated to offset %d, to which no group was lowered", p.id(), c.end())
	}
	return nil
}

// planCuts plans the recovery of each led partition that is recovering. It also returns where the planned logs will
// end.
func (l *link) planCuts(v *mirrorView) (cuts map[topic.Partition]plannedCut, ends []mirroring.Position) {
	readers := l.newReaders()
	defer readers.close()
	partitions := slices.DeleteFunc(slices.Clone(v.led), func(p partitionView) bool { return !p.isRecovering() })
	planned := make([]plannedCut, len(partitions))
	l.m.pool.Each(len(partitions), func(i int) {
		c := &planned[i]
		c.keep, c.whole, c.err = l.planRecovery(l.ctx, readers, v, partitions[i])
	})
	cuts = map[topic.Partition]plannedCut{}
	for i, p := range partitions {
		c := planned[i]
		if c.err == nil { // otherwise the partition keeps its records, so its groups keep their offsets
			ends = append(ends, mirroring.Position{Topic: p.Name, Partition: p.index, Offset: c.end(), LeaderEpoch: -1})
		}
		cuts[p.id()] = c
	}
	return cuts, ends
}

// awaitingFollowers turns the result of a truncation into an error, unless all replicas have followed it.
func awaitingFollowers(waitingFor []int32, err error) error {
	if err == nil && len(waitingFor) > 0 {
		return fmt.Errorf("waiting for the brokers %v to truncate their replicas; "+
			"start them, or reassign the partition", waitingFor)
	}
	return err
}

// recoversItself reports whether a failed partition needs no operator, because it has no record to lose.
func (l *link) recoversItself(p partitionView) bool {
	hosted := l.hosted(p)
	return hosted != nil && hosted.HasNoRecords()
}

// recoverEmpty begins the recovery of the failed partitions that have no record to protect.
func (l *link) recoverEmpty(v *mirrorView) (done bool) {
	empty := func(p partitionView) bool {
		active := !v.Paused && p.state.State == mirroring.Mirroring
		awaitsRecovery := p.own().Failure != "" && !p.own().Recovering
		return active && awaitsRecovery && l.recoversItself(p)
	}
	return l.changeEach(v, empty, func(_ partitionView, _ *replica.Partition, c *mirrorstate.PartitionChange) error {
		c.Recover = true
		return nil
	})
}

// planRecovery returns how much of a failed partition can be kept.
func (l *link) planRecovery(
	ctx context.Context, r *readers, v *mirrorView, p partitionView,
) (keep int64, whole bool, _ error) {
	err := r.read(v, p, func(s replica.SourcePartition) (err error) {
		keep, whole, err = s.PlanRecovery(ctx)
		return err
	})
	if p.own().CopyAgain {
		// The error still counts, because the copy must stay while the source cannot replace it.
		return 0, true, err
	}
	return keep, whole, err
}
