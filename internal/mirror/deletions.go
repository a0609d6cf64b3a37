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
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// This file follows the deletions at the source, by the rules of mirrorstate.Policy. A read-only broker may lack
// its tier or its metadata, so what it lacks is no deletion.

// followAbsences tells the controller which topics the source has deleted or has again. md has all topics of the source.
func (l *link) followAbsences(ctx context.Context, md *source.Metadata) error {
	if md.IsRescue() {
		return nil
	}
	v := l.view.Load()
	var changes []mirrorstate.Absence
	var missing []string
	for _, t := range v.topics {
		theirs := md.Topics[t.Name]
		switch present := theirs != nil && !t.isDeletedAt(theirs); {
		case t.state.State != mirroring.Mirroring:
		case present && t.state.Gone > 0 && theirs.Err == nil:
			changes = append(changes, mirrorstate.Absence{TopicID: t.ID, Returned: true})
		case !present && (t.state.Gone == 0 || l.isDeletionDue(t)):
			missing = append(missing, t.Name)
		}
	}
	deleted, err := l.confirmDeleted(ctx, v, missing)
	if err != nil {
		return err
	}
	for _, t := range deleted {
		changes = append(changes, mirrorstate.Absence{TopicID: t.ID})
	}
	for chunk := range slices.Chunk(changes, absencesMax) {
		_, err := l.commit(ctx, mirrorstate.Change{Absences: chunk})
		if err != nil {
			return err
		}
	}
	for _, t := range deleted {
		if l.view.Load().byName[t.Name] == nil {
			l.logger.Info("deleted the copy of a topic that the source has deleted", "topic", t.Name)
		} else if t.state.Gone == 0 {
			l.logger.Info("the source has deleted a topic; its copy stays at least for the delay", "topic", t.Name, "delay", t.policy.Delay)
		}
	}
	return nil
}

// absencesMax limits the topics of one mirrorstate.Change.
const absencesMax = 100

func (l *link) isDeletionDue(t *topicView) bool {
	return t.whyKept == nil && t.policy.Due(t.state.Gone, time.Now()) && l.m.o.Replicas.MayExpire(t.Name)
}

// confirmDeleted returns those of some topics that the source has deleted. It asks for them by name, because the list of all topics
// also omits those that the mirror may not describe.
func (l *link) confirmDeleted(ctx context.Context, v *mirrorView, names []string) (deleted []*topicView, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	md, err := l.cluster.Metadata(ctx, names)
	if err == nil {
		err = v.checkCluster(md)
	}
	if err != nil || md.IsRescue() {
		return nil, err
	}
	for _, name := range names {
		if theirs := md.Topics[name]; theirs != nil && v.byName[name].isDeletedAt(theirs) {
			deleted = append(deleted, v.byName[name])
		}
	}
	return deleted, nil
}

// isDeletedAt reports whether the source has no topic with the copy's name, or another one.
func (t *topicView) isDeletedAt(theirs *source.Topic) bool {
	otherID := !t.state.OwnID && !theirs.ID.IsZero() && theirs.ID != t.ID
	return errors.Is(theirs.Err, source.ErrUnknownTopic) || theirs.Err == nil && otherID
}

// followStart deletes the records below the source's log start offset whose delay has passed, and those that the copy's own
// retention has expired too. It returns the new mirrorstate.Partition.Starts, or nil if they need not be stored.
func (l *link) followStart(p partitionView, hosted *replica.Partition, s replica.MirrorStatus, now time.Time) *mirrorstate.Starts {
	own, stored := offsetsOf(hosted).LogStart, p.own().Starts
	hasBothStarts := s.SourceStart >= 0 && own >= 0
	known := s.Verified && hasBothStarts && !l.remote.Load().md.IsRescue()
	nothingToDelete := own >= s.SourceStart && len(stored) == 0
	if !known || !p.policy.FollowsStart || nothingToDelete {
		return nil
	}
	starts := stored.Observe(own, s.SourceStart, p.policy, now)
	err := hosted.FollowSourceStart(max(s.FirstStart, starts.Due(p.policy, now), expiredBelow(hosted, p.configs, now)))
	if err != nil {
		l.logger.Debug("cannot follow the source's log start offset; retrying", "partition", hosted.ID(), "err", err)
	}
	starts = starts.Observe(offsetsOf(hosted).LogStart, s.SourceStart, p.policy, now)
	if slices.Equal(starts, stored) {
		return nil
	}
	return new(append(mirrorstate.Starts{}, starts...)) // JSON would turn a nil list into no change
}

// expiredBelow returns the log start offset that the retention of configs would give a partition, or 0.
func expiredBelow(p *replica.Partition, configs map[string]string, now time.Time) int64 {
	log, _, err := p.LeaderLog()
	if err != nil {
		return 0
	}
	limitMs, limitBytes := config.Retention(configs).Limits()
	return log.ExpiredBelow(limitMs, limitBytes, now)
}

// mayHaveExpired reports whether the source's retention explains that it lacks the records after the end of a copy.
func mayHaveExpired(p partitionView, hosted *replica.Partition) bool {
	complete := max(hosted.MirrorStatus().CaughtUp, p.caughtUp(offsetsOf(hosted).End))
	limitMs, limitBytes := config.Retention(p.state.Configs).Limits()
	return limitBytes >= 0 || limitMs >= 0 && time.Now().UnixMilli()-complete >= limitMs
}

// explainDeletion sets the status of a partition whose topic is Gone. cause is errDeleted or errRecreated.
func (r *remote) explainDeletion(p partitionView, cause error, now time.Time, s *mirroring.Partition) {
	due := time.UnixMilli(p.state.Gone).Add(p.policy.Delay)
	s.State, s.Reason = mirroring.Deleted, fmt.Sprintf("%v; the copy stays until %s", cause, due.UTC().Format(time.RFC3339))
	if p.whyKept != nil {
		s.Reason = fmt.Sprintf("%v; the copy stays, because %v", cause, p.whyKept)
	} else if now.Sub(due) > stallMax {
		s.Reason = fmt.Sprintf("%v; the copy stays while the mirror is interrupted, or this cluster protects the topic", cause)
	}
	s.SourceEnd = -1
	switch {
	case p.whyKept == mirrorstate.ErrSourceEmptied, p.whyKept != nil && cause == errRecreated:
		s.State = mirroring.Failed
	case cause == errDeleted && isRecent(r.contact, now.UnixMilli()): // otherwise the source may have created the topic again
		s.Progress = mirroring.NoProgress()
	}
}

// delayedDeletions returns notices about what some copies keep and the source does not. That is routine, so health omits them.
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
		if config.Retention(t.configs).Unlimited() && v.DelayMs == nil && v.LocalRetention {
			growing = append(growing, t.Name)
		}
	}
	notice := func(list []string, format string, arg any) {
		if len(list) > 0 {
			notices = append(notices, fmt.Sprintf(format, someOf(list), arg))
		}
	}
	notice(gone, "the source has deleted or recreated %s; the earlier records stay here for at least %s, and a promotion keeps them", human.Duration(v.Delay()))
	notice(purged, "the source has deleted records of %s; the copy follows after the delay of %s, unless it is promoted first", human.Duration(v.Delay()))
	notice(configs, "configs of the source that are not in effect here: %s; valid ones follow after the delay of %s, unless the copy is promoted first", human.Duration(v.Delay()))
	notice(growing, "copies that never shrink: %s; gregor mirror alter %s --delay 24h makes them follow the source's deletions", v.name)
	return notices
}
