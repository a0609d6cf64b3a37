package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// This file follows the deletions at the source, by the rules of mirrorstate.Policy. A read-only broker may lack
// its tier or its metadata, so what it lacks is no deletion.

// followAbsences tells the controller which topics the source has deleted or has again. md has all topics of the
// source.
func (l *link) followAbsences(ctx context.Context, md *source.Metadata) error {
	if md.IsRescue() {
		return nil
	}
	v := l.view.Load()
	changes, missing := l.findAbsences(v, md)
	deleted, err := l.confirmDeleted(ctx, v, missing)
	if err != nil {
		return err
	}
	for _, t := range deleted {
		if invariant.Enabled() {
			invariant.Assert(t.checkFollowsDeletion())
		}
		// The first report begins the delay. The controller deletes the copy with a report after the delay.
		changes = append(changes, mirrorstate.Absence{TopicID: t.ID})
	}
	for chunk := range slices.Chunk(changes, absencesMax) {
		if _, err := l.commit(ctx, mirrorstate.Change{Absences: chunk}); err != nil {
			return err
		}
	}
	for _, t := range deleted {
		if l.view.Load().byName[t.Name] == nil {
			l.logger.Info("deleted the copy of a topic that the source has deleted", "topic", t.Name)
		} else if t.state.Gone == 0 {
			l.logger.Info("the source has deleted a topic; its copy stays at least for the delay",
				"topic", t.Name, "delay", t.policy.Delay)
		}
	}
	return nil
}

// findAbsences returns the changes for the topics that the source has again. It also returns the names of those that md
// lacks, if their delay has not begun or has passed.
func (l *link) findAbsences(v *mirrorView, md *source.Metadata) (returned []mirrorstate.Absence, missing []string) {
	for _, t := range v.topics {
		if t.state.State != mirroring.Mirroring {
			continue // a promoted topic belongs to this cluster
		}
		theirs := md.Topics[t.Name]
		present := theirs != nil && !t.isDeletedAt(theirs)
		switch {
		case present:
			// A topic with an error is not known to be the one that was copied.
			if t.state.Gone > 0 && theirs.Err == nil {
				returned = append(returned, mirrorstate.Absence{TopicID: t.ID, Returned: true})
			}
		case t.state.Gone == 0 || l.isDeletionDue(t):
			missing = append(missing, t.Name)
		}
	}
	return returned, missing
}

// checkFollowsDeletion checks that a topic which is about to be reported as deleted is a copy that nothing keeps.
func (t *topicView) checkFollowsDeletion() error {
	switch {
	case t.state.State != mirroring.Mirroring:
		return fmt.Errorf("topic %s would follow a deletion at the source in state %v", t.Name, t.state.State)
	case t.whyKept != nil:
		return fmt.Errorf("the copy of topic %s would be deleted, although %w", t.Name, t.whyKept)
	}
	return nil
}

// absencesMax limits the topics of one mirrorstate.Change.
const absencesMax = 100

// isDeletionDue reports whether the copy of a topic that is Gone may be deleted now.
func (l *link) isDeletionDue(t *topicView) bool {
	return t.whyKept == nil && t.policy.Due(t.state.Gone, time.Now()) && l.m.o.Replicas.MayExpire(t.Name)
}

// confirmDeleted returns those of some topics that the source has deleted. It asks for them by name, because the list
// of all topics also omits those that the mirror may not describe.
func (l *link) confirmDeleted(ctx context.Context, v *mirrorView, names []string) (deleted []*topicView, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	md, err := l.cluster.Metadata(ctx, names)
	if err == nil {
		err = v.checkCluster(md) // another cluster at the source's address lacks the topics too
	}
	if err != nil || md.IsRescue() {
		return nil, err
	}
	for _, name := range names {
		t := v.byName[name]
		theirs := md.Topics[name]
		if theirs != nil && t.isDeletedAt(theirs) {
			deleted = append(deleted, t)
		}
	}
	return deleted, nil
}

// isDeletedAt reports whether the source has no topic with the copy's name, or another one.
func (t *topicView) isDeletedAt(theirs *source.Topic) bool {
	if theirs.Err != nil {
		return errors.Is(theirs.Err, source.ErrUnknownTopic)
	}
	// A source without topic IDs reports none, and the copy then got its own.
	hasBothIDs := !t.state.OwnID && !theirs.ID.IsZero()
	return hasBothIDs && theirs.ID != t.ID
}

// followStart deletes the records below the source's log start offset whose delay has passed, and those that the copy's
// own retention has expired too. It returns the new mirrorstate.Partition.Starts, or nil if they need not be stored.
func (l *link) followStart(
	p partitionView, hosted *replica.Partition, s replica.MirrorStatus, now time.Time,
) *mirrorstate.Starts {
	own := offsetsOf(hosted).LogStart
	stored := p.own().Starts
	hasBothStarts := s.SourceStart >= 0 && own >= 0
	// Unless the copy is a prefix of the source's log, the source may have deleted other records with these offsets.
	known := s.Verified && hasBothStarts && !l.remote.Load().md.IsRescue()
	nothingToDelete := own >= s.SourceStart && len(stored) == 0
	if !known || !p.policy.FollowsStart || nothingToDelete {
		return nil
	}
	starts := stored.Observe(own, s.SourceStart, p.policy, now)
	afterDelay := starts.Due(p.policy, now)
	if invariant.Enabled() {
		invariant.Assert(p.checkDelayedStart(afterDelay, s))
	}
	// The source had deleted the records below FirstStart before the copy began, so they need no delay.
	limit := max(s.FirstStart, afterDelay, expiredBelow(hosted, p.configs, now))
	if err := hosted.FollowSourceStart(limit); err != nil {
		l.logger.Debug("cannot follow the source's log start offset; retrying", "partition", hosted.ID(), "err", err)
	}
	// The offsets that the copy has reached need not be stored any longer.
	starts = starts.Observe(offsetsOf(hosted).LogStart, s.SourceStart, p.policy, now)
	if slices.Equal(starts, stored) {
		return nil
	}
	return new(append(mirrorstate.Starts{}, starts...)) // JSON would turn a nil list into no change
}

// checkDelayedStart checks that the source still lacks the records below an offset whose delay has passed. An election
// at the source can undo a deletion.
func (p partitionView) checkDelayedStart(offset int64, s replica.MirrorStatus) error {
	if offset > s.SourceStart {
		return fmt.Errorf("%v would start at offset %d, but the source starts at %d", p.id(), offset, s.SourceStart)
	}
	return nil
}

// expiredBelow returns the log start offset that the retention of configs would give a partition, or 0.
func expiredBelow(p *replica.Partition, configs map[string]string, now time.Time) int64 {
	log, _, err := p.LeaderLog()
	if err != nil {
		return 0
	}
	limitMs, limitBytes := config.Retention(configs).Limits()
	limits := &commitlog.Config{Delete: log.Config().Delete, RetentionMs: limitMs, RetentionBytes: limitBytes}
	start, _ := log.ExpiredUnder(limits, now) // a segment whose timestamp cannot be read is kept
	return start
}

// mayHaveExpired reports whether the source's retention explains that it lacks the records after the end of a copy.
func mayHaveExpired(p partitionView, hosted *replica.Partition) bool {
	complete := max(hosted.MirrorStatus().CaughtUp, p.caughtUp(offsetsOf(hosted).End))
	limitMs, limitBytes := config.Retention(p.state.Configs).Limits()
	if limitBytes >= 0 {
		return true // producers can exceed a size in any time
	}
	return limitMs >= 0 && time.Now().UnixMilli()-complete >= limitMs
}

// explainDeletion sets the status of a partition whose topic is Gone. cause is errDeleted or errRecreated.
func (r *remote) explainDeletion(p partitionView, cause error, now time.Time, s *mirroring.Partition) {
	due := time.UnixMilli(p.state.Gone).Add(p.policy.Delay)
	switch {
	case p.whyKept != nil:
		s.Reason = fmt.Sprintf("%v; the copy stays, because %v", cause, p.whyKept)
	case now.Sub(due) > stallMax:
		s.Reason = fmt.Sprintf("%v; the copy stays while the mirror is interrupted, or this cluster protects the topic",
			cause)
	default:
		s.Reason = fmt.Sprintf("%v; the copy stays until %s", cause, due.UTC().Format(time.RFC3339))
	}
	s.State = mirroring.Deleted
	s.SourceEnd = -1
	// The new topic cannot be copied while the old copy has its name.
	blocksNewTopic := p.whyKept != nil && cause == errRecreated
	switch {
	case p.whyKept == mirrorstate.ErrSourceEmptied, blocksNewTopic:
		s.State = mirroring.Failed
	case cause == errDeleted && isRecent(r.contact, now.UnixMilli()):
		// Without a recent contact, the source may have created the topic again.
		s.Progress = mirroring.NoProgress()
	}
}

// delayedDeletions returns notices about what some copies keep and the source does not. That is routine, so health
// omits them.
func delayedDeletions(v *mirrorView, copies []*topicView) (notices []string) {
	var gone, purged, configs, growing []string
	for _, t := range copies {
		if t.state.Gone > 0 {
			gone = append(gone, t.Name)
		}
		if slices.ContainsFunc(t.stored, func(p mirrorstate.Partition) bool { return len(p.Starts) > 0 }) {
			purged = append(purged, t.Name)
		}
		for _, key := range slices.Sorted(maps.Keys(t.state.Pending)) {
			configs = append(configs, fmt.Sprintf("%s=%s of %s", key, t.state.Configs[key], t.Name))
		}
		ignoresSourceStart := v.DelayMs == nil && v.LocalRetention
		if ignoresSourceStart && config.Retention(t.configs).Unlimited() {
			growing = append(growing, t.Name)
		}
	}
	notice := func(list []string, format string, arg any) {
		if len(list) > 0 {
			notices = append(notices, fmt.Sprintf(format, someOf(list), arg))
		}
	}
	delay := human.Duration(v.Delay())
	notice(gone, "the source has deleted or recreated %s; "+
		"the earlier records stay here for at least %s, and a promotion keeps them", delay)
	notice(purged, "the source has deleted records of %s; "+
		"the copy follows after the delay of %s, unless it is promoted first", delay)
	notice(configs, "configs of the source that are not in effect here: %s; "+
		"valid ones follow after the delay of %s, unless the copy is promoted first", delay)
	notice(growing, "copies that never shrink: %s; "+
		"gregor mirror alter %s --delay 24h makes them follow the source's deletions", v.name)
	return notices
}
