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

// changeEach calls do for the led partitions that need it, and commits the changes of those that succeed. It reports whether all have.
func (l *link) changeEach(v *mirrorView, needs func(partitionView) bool, do func(partitionView, *replica.Partition, *mirrorstate.PartitionChange) error) bool {
	partitions := slices.DeleteFunc(slices.Clone(v.led), func(p partitionView) bool { return !needs(p) })
	results := make([]*mirrorstate.PartitionChange, len(partitions))
	l.m.pool.Each(len(partitions), func(i int) {
		p, hosted, change := partitions[i], l.hosted(partitions[i]), partitions[i].change()
		err := replica.ErrOffline
		if hosted != nil {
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

// promoteLed ends the copied transactions and producers of the partitions that are being promoted. It stores the list of the
// transactions first, so that a crash cannot lose it.
func (l *link) promoteLed() (done bool) {
	img, _, _ := l.m.current()
	v, cluster := l.view.Load(), mirrorstate.ClusterOf(img)
	promoting := func(p partitionView) bool {
		return p.state.State == mirroring.Promoting && !p.state.EndsDrill() && p.own().PromotedAt == nil
	}
	unlisted := func(p partitionView) bool {
		hosted := l.hosted(p)
		return promoting(p) && hosted != nil && len(hosted.OpenTransactions()) > 0
	}
	listed := l.changeEach(v, unlisted, func(p partitionView, hosted *replica.Partition, c *mirrorstate.PartitionChange) error {
		open := hosted.OpenTransactions()
		c.Aborted = open[:min(len(open), mirrorstate.AbortedMax)]
		l.logger.Warn("the promotion aborts open transactions", "partition", p.id(), "transactions", open)
		return nil
	})
	return listed && l.changeEach(v, promoting, func(_ partitionView, hosted *replica.Partition, c *mirrorstate.PartitionChange) error {
		at, markers, err := hosted.EndCopiedProducers(l.ctx, c.LeaderEpoch, func(id int64) bool { return cluster.MayIssue(id, img.NextProducerID) })
		c.PromotedAt, c.Markers = &at, markers
		if err != nil {
			return fmt.Errorf("the log is not committed yet: %w", err)
		}
		return nil
	})
}

// recoverLed sets aside what the source lacks, in the partitions for which an operator has asked for that. It lowers the offsets of
// groups first, because a failover can follow at any moment.
func (l *link) recoverLed() (done bool) {
	v := l.view.Load()
	if !l.recoverEmpty(v) {
		return false
	}
	cuts, ends := l.planCuts(v)
	errGroups := l.lowerGroups(l.ctx, ends)
	return l.changeEach(v, partitionView.isRecovering, func(p partitionView, hosted *replica.Partition, c *mirrorstate.PartitionChange) error {
		cut := cuts[p.id()]
		if err := cmp.Or(cut.err, errGroups); err != nil {
			return err
		}
		c.Recovered = true
		if !p.own().CopyAgain || p.state.Adopted { // otherwise the same records are copied again
			c.Kept = &cut.keep
		}
		return awaitingFollowers(hosted.SetAsideMirrored(c.LeaderEpoch, cut.keep, cut.whole, p.own().Failure))
	})
}

func (p partitionView) isRecovering() bool {
	return p.state.State == mirroring.Mirroring && p.own().Recovering
}

// A plannedCut is the result of planRecovery.
type plannedCut struct {
	keep  int64
	whole bool
	err   error
}

// planCuts plans the recovery of each led partition that is recovering. It also returns where the planned logs will end.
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
		c, end := planned[i], mirroring.Position{Topic: p.Name, Partition: p.index, LeaderEpoch: -1}
		if !c.whole {
			end.Offset = c.keep
		}
		if c.err == nil {
			ends = append(ends, end)
		}
		cuts[p.id()] = c
	}
	return cuts, ends
}

// awaitingFollowers turns the result of a truncation into an error, unless all replicas have followed it.
func awaitingFollowers(waitingFor []int32, err error) error {
	if err == nil && len(waitingFor) > 0 {
		return fmt.Errorf("waiting for the brokers %v to truncate their replicas; start them, or reassign the partition", waitingFor)
	}
	return err
}

func (l *link) recoversItself(p partitionView) bool {
	hosted := l.hosted(p)
	return hosted != nil && hosted.HasNoRecords()
}

// recoverEmpty begins the recovery of the failed partitions that have no record to protect.
func (l *link) recoverEmpty(v *mirrorView) (done bool) {
	empty := func(p partitionView) bool {
		active := !v.Paused && p.state.State == mirroring.Mirroring
		if !active || p.own().Failure == "" || p.own().Recovering {
			return false
		}
		return l.recoversItself(p)
	}
	return l.changeEach(v, empty, func(_ partitionView, _ *replica.Partition, c *mirrorstate.PartitionChange) error {
		c.Recover = true
		return nil
	})
}

// planRecovery returns how much of a failed partition can be kept.
func (l *link) planRecovery(ctx context.Context, r *readers, v *mirrorView, p partitionView) (keep int64, whole bool, _ error) {
	err := r.read(v, p, func(s replica.SourcePartition) (err error) {
		keep, whole, err = s.PlanRecovery(ctx)
		return err
	})
	if p.own().CopyAgain {
		return 0, true, err
	}
	return keep, whole, err
}
