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

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/compaction"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// This file repairs a compacted copy that may have missed tombstones, while the copying continues:
//
//  1. The leader stores a mirrorstate.Repair before it appends past offsets that may have had one.
//  2. Once it has reached Repair.End, it reads the source again, and removes the records that the source has compacted
//     away.
//  3. Each follower then does the same with the leader's log, also after a promotion.

const (
	repairsMax = 4 // at the same time
	// repairStepTime limits how long one step compares, and how long it then waits until it may remove records.
	repairStepTime   = time.Minute
	repairBackoffMax = 5 * time.Minute
)

// repairs is the state of a link's repairs.
type repairs struct {
	wake     signal
	waiting  waits
	progress map[repairID]*repairProgress // only link.repairHosted uses it
}

type repairID struct {
	partition *replica.Partition
	round     int64
}

// A repairProgress is not stored, so the comparison begins again after a restart.
type repairProgress struct {
	next    int64 // the offsets below it are repaired
	backoff time.Duration
	retryAt time.Time
}

// requireRepair implements replica.Source.RequireRepair. It stores the source's end, so that one change covers the
// whole backlog.
func (l *link) requireRepair(hosted *replica.Partition, end, sourceEnd int64) error {
	find := func() (_ partitionView, covered bool) {
		p, ok := l.view.Load().find(hosted.ID())
		if !ok {
			return partitionView{}, false
		}
		// A replica that is done would not compare the records that are about to be appended.
		return p, p.own().Repair.End >= end && len(p.own().Repair.Done) == 0
	}
	p, covered := find()
	switch {
	case covered:
		return nil
	case p.topicView == nil:
		return errNoPartition
	}
	err := l.changeRepair(p, mirrorstate.RepairChange{End: max(end, sourceEnd)})
	if _, covered := find(); !covered { // a controller of an earlier release ignores the change
		return errors.Join(errors.New("cannot record that the copy may miss tombstones"), err)
	}
	return nil
}

func (l *link) changeRepair(p partitionView, c mirrorstate.RepairChange) error {
	change := p.change()
	c.Round = p.own().Repair.Round
	change.Repair = &c
	stored, err := l.commitPartitions(l.ctx, []mirrorstate.PartitionChange{change})
	if !stored {
		return cmp.Or(err, errRepairStale)
	}
	return nil
}

var errRepairStale = errors.New("the partition has changed meanwhile")

// unrepaired returns the replicas that may have keys that the source has deleted. A topic without compaction keeps them
// anyway.
func (p partitionView) unrepaired() []int32 {
	r := p.own().Repair
	if r.End == 0 {
		return nil
	}
	mayCompactAfterDelay := p.state.Pending["cleanup.policy"] != 0
	if !config.Retention(p.configs).Compacts() && !mayCompactAfterDelay {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.Partitions[p.index].Replicas), func(id int32) bool { return !r.Awaits(id) })
}

// tombstoneDoubt says why the leader's copy may have keys that the source has deleted, or returns "".
func (l *link) tombstoneDoubt(p partitionView) string {
	if !slices.Contains(p.unrepaired(), p.Partitions[p.index].Leader) {
		return ""
	}
	text := fmt.Sprintf("it may have missed tombstones below offset %d, "+
		"so it may have deleted keys until it is compared with the source", p.own().Repair.End)
	if reason := l.repairs.waiting.of(p.id()); reason != "" {
		text += ": " + reason
	}
	return text
}

// repairHosted runs one step for each of this broker's replicas that can be repaired now.
func (l *link) repairHosted() (done bool) {
	v := l.view.Load()
	before := l.repairs.progress
	l.repairs.progress = map[repairID]*repairProgress{} // drops the progress of the rounds that have ended
	var steps sync.WaitGroup
	defer steps.Wait()
	turns := make(chan struct{}, repairsMax)
	for _, t := range v.topics {
		for n := range t.stored {
			p := partitionView{t, int32(n)}
			from, ok := p.repairFrom(l.m.o.NodeID)
			if !ok {
				continue
			}
			id := repairID{partition: l.hosted(p), round: p.own().Repair.Round}
			progress := cmp.Or(before[id], new(repairProgress))
			l.repairs.progress[id] = progress
			r := repair{l: l, p: p, hosted: id.partition, from: from, repairProgress: progress}
			if r.hosted == nil || time.Now().Before(r.retryAt) {
				continue
			}
			turns <- struct{}{}
			steps.Go(func() {
				r.recordResult(r.step())
				<-turns
			})
		}
	}
	return len(l.repairs.progress) == 0
}

// fromSource stands for the source where a broker of this cluster is expected.
const fromSource = -1

// repairFrom returns the broker with whose log a replica must compare its own. ok is false if the replica has nothing
// to do now.
func (p partitionView) repairFrom(self int32) (broker int32, ok bool) {
	r := p.own().Repair
	at := p.Partitions[p.index]
	requested := r.End != 0 && config.Retention(p.configs).Compacts()
	switch {
	case !requested || !slices.Contains(at.ISR, self) || p.own().Recovering:
		return 0, false
	case !r.Awaits(self): // a reassignment may have removed the last replica that was not done
		return self, at.Leader == self && !slices.ContainsFunc(at.Replicas, r.Awaits)
	case at.Leader != self: // only a repaired log shows which records are obsolete
		return at.Leader, !r.Awaits(at.Leader)
	case p.state.State == mirroring.Mirroring:
		return fromSource, p.own().Failure == ""
	}
	// A promoted topic has no source, so its leader needs a follower that is repaired.
	i := slices.IndexFunc(at.ISR, func(id int32) bool { return !r.Awaits(id) })
	return at.ISR[max(i, 0)], i >= 0
}

// A repair is one step in the repair of a replica.
type repair struct {
	l      *link
	p      partitionView
	hosted *replica.Partition
	from   int32 // see repairFrom
	*repairProgress
}

var errRepairBehind = errors.New("waiting for the copy to catch up")

// recordResult stores the outcome of a step for the status, and sets the backoff.
func (r repair) recordResult(err error) {
	r.l.repairs.waiting.set(r.p.id(), err)
	failure, differs := errors.AsType[*replica.MirrorFailure](err)
	switch {
	case err == nil || err == errRepairBehind || r.l.ctx.Err() != nil:
		r.backoff = 0
		return
	case differs && r.from == fromSource:
		change := r.p.change()
		change.Fail = failure.Reason
		change.CopyAgain = failure.CopyAgain
		r.l.commitReports([]mirrorstate.PartitionChange{change})
	case r.backoff == 0: // only the first failure of a series is logged
		r.l.logger.Info("cannot repair a copy that may have missed tombstones yet; retrying",
			"partition", r.p.id(), "err", err)
	}
	r.backoff = min(max(2*r.backoff, time.Second), repairBackoffMax)
	r.retryAt = time.Now().Add(r.backoff)
}

// step repairs the next part of the log, and records that the replica is done once no part is left.
func (r repair) step() error {
	stored := r.p.own().Repair
	self := r.l.m.o.NodeID
	copied := r.hosted.MirrorStatus()
	log, err := r.hosted.Log()
	switch {
	case err != nil:
		return err
	case r.from == self:
		return r.l.changeRepair(r.p, mirrorstate.RepairChange{Done: &self})
	case r.from == fromSource && !copied.Verified:
		return errRepairBehind
	case r.from == fromSource && (len(stored.Done) > 0 || copied.SourceEnd < stored.End):
		// Repaired replicas may have copied this log since, or the source has lost records that were not copied yet.
		return r.l.changeRepair(r.p, mirrorstate.RepairChange{End: min(stored.End, copied.SourceEnd)})
	case log.Offsets().HighWatermark < stored.End:
		return errRepairBehind
	}
	if err := r.removeObsolete(log); err != nil || r.next < stored.End {
		return err
	}
	if err := r.l.changeRepair(r.p, mirrorstate.RepairChange{Done: &self}); err != nil {
		return err
	}
	r.l.logger.Info("repaired a copy that may have missed tombstones", "partition", r.p.id(), "end", stored.End)
	return nil
}

// removeObsolete compares the log from r.next on, and advances r.next.
func (r repair) removeObsolete(log *commitlog.Log) error {
	reference, err := r.connect()
	if err != nil {
		return err
	}
	until := time.Now().Add(repairStepTime)
	obsolete, err := r.hosted.FindObsolete(r.l.ctx, log, reference, r.next, r.p.own().Repair.End, until)
	reference.Leader.Close()
	compared := time.Now().UnixMilli()
	if r.from == fromSource {
		// The comparison takes time, in which the source may have been replaced by one that lacks records.
		_, _, unfit := r.locateSource()
		err = cmp.Or(unfit, err)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.l.ctx, repairStepTime)
	defer cancel()
	timeout := backoff.Retry(ctx, backoff.Exponential(catchUpPause, time.Second), func() bool {
		err = r.tryRemoval(log, obsolete, compared)
		isTemporary := err == errRepairBehind || errors.Is(err, compaction.ErrUnstable) ||
			errors.Is(err, cleaner.ErrBusy)
		return !isTemporary
	})
	if err := cmp.Or(err, timeout); err != nil {
		return fmt.Errorf("cannot remove records: %w", err)
	}
	r.next = obsolete.Next()
	return nil
}

// tryRemoval removes the records if that loses no key. The fetcher must have found the log to be a prefix of the
// source's after the time at which they were compared.
func (r repair) tryRemoval(log *commitlog.Log, obsolete *replica.Obsolete, compared int64) error {
	now, ok := r.l.view.Load().find(r.p.id())
	removal, found := obsolete.Removal()
	copied := r.hosted.MirrorStatus()
	sameRound := ok && now.own().Repair.Round == r.p.own().Repair.Round
	isCurrent := sameRound && r.hosted.State().LeaderEpoch == r.p.change().LeaderEpoch
	verifiedSince := copied.Verified && copied.Contact >= compared
	switch {
	case !isCurrent:
		return errRepairStale
	case !found:
		return nil
	case !r.hosted.HasSuccessors(obsolete): // without its successor, a key would have no record here
		return errRepairBehind
	case r.from == fromSource && !verifiedSince:
		return errRepairBehind
	}
	if invariant.Enabled() {
		invariant.Assert(r.checkReference())
	}
	return r.l.m.o.Cleaner.Remove(r.l.ctx, log, removal)
}

// checkReference checks that records are removed only from a compacted topic, and only by a log that has missed no
// tombstones: the source's while the topic is a copy, or a repaired replica's.
func (r repair) checkReference() error {
	switch {
	case !config.Retention(r.p.configs).Compacts():
		return fmt.Errorf("records of %v would be removed, but the topic is not compacted", r.p.id())
	case r.from == fromSource && r.p.state.State != mirroring.Mirroring:
		return fmt.Errorf("%v would be repaired from the source in state %v", r.p.id(), r.p.state.State)
	case r.from != fromSource && r.p.own().Repair.Awaits(r.from):
		return fmt.Errorf("%v would be repaired from broker %d, which is not repaired itself", r.p.id(), r.from)
	}
	return nil
}

// connect opens the log with which the replica is compared. The caller must close its Leader.
func (r repair) connect() (replica.Reference, error) {
	if r.from != fromSource {
		return r.hosted.ReplicaReference(r.from), nil
	}
	broker, epoch, err := r.locateSource()
	if err != nil {
		return replica.Reference{}, err
	}
	charge := func(bytes int) error { return r.l.source.Quota.Use(r.l.ctx, bytes) }
	return replica.Reference{Leader: r.l.source.Follow.Leader(broker, 0), Epoch: epoch, Charge: charge}, nil
}

// locateSource returns the source's leader according to new metadata, or why the copy must keep what the source lacks.
func (r repair) locateSource() (broker, epoch int32, _ error) {
	for key := range r.p.state.Pending {
		if strings.HasPrefix(key, "gregor.compaction.strategy") {
			return 0, 0, errors.New("the source has changed the compaction strategy, " +
				"and the mirror's delay has not passed")
		}
	}
	md, err := r.l.cluster.Metadata(r.l.ctx, []string{r.p.Name})
	if err != nil {
		return 0, 0, err
	}
	if md.IsRescue() {
		return 0, 0, errors.New("the source is a read-only broker, which may lack records")
	}
	at, err := (&remote{md: md}).locate(r.l.view.Load(), r.p)
	return at.Leader, at.Epoch, err
}
