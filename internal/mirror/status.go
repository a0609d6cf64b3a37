package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/groups"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Local returns the status of each mirror, limited to the partitions that this broker leads and the groups that it coordinates.
// It never waits for a disk or for another node.
func (m *Manager) Local() (list []mirroring.Mirror) {
	for _, l := range m.sortedLinks() {
		list = append(list, l.local(l.remote.Load(), nil, false))
	}
	return list
}

// header returns the status of a mirror without any topic.
func (v *mirrorView) header() mirroring.Mirror {
	s := mirroring.Mirror{Name: v.name, Definition: v.Definition, SourceClusterID: v.SourceClusterID, Created: v.Created, Progress: mirroring.NoProgress()}
	switch {
	case v.Closed:
		s.State = mirroring.Promoted
	case v.Paused:
		s.State = mirroring.Paused
	default:
		s.State = mirroring.Mirroring
	}
	return s
}

// addTopic adds a topic with its partitions to the status of a mirror, and sums them up.
func addTopic(s *mirroring.Mirror, t *topicView, partitions []mirroring.Partition) {
	status := mirroring.Topic{Name: t.Name, Progress: mirroring.NoProgress(), Partitions: partitions}
	for _, p := range partitions {
		status.State, status.Progress = status.State.Combine(p.State), status.Progress.Add(p.Progress)
		s.LastContact = max(s.LastContact, p.LastContact)
	}
	if t.state.ReadOnly() {
		status.OverriddenConfigs = t.overrides
	}
	s.Topics, s.State, s.Progress = append(s.Topics, status), s.State.Combine(status.State), s.Progress.Add(status.Progress)
	s.NumTopics, s.NumPartitions = s.NumTopics+1, s.NumPartitions+len(partitions)
}

// local returns this broker's part of the status of the topics that match. With details, it may wait for a disk.
func (l *link) local(r *remote, pattern *regexp.Regexp, details bool) mirroring.Mirror {
	v, now := l.view.Load(), time.Now()
	s := v.header()
	s.LastContact, s.Groups = max(r.contact, l.discovery.result().contact), l.groups.Status()
	var partitions []mirroring.Partition
	for i, p := range v.led {
		if !p.matches(pattern) {
			continue
		}
		partitions = append(partitions, l.partitionStatus(v, r, p, now))
		if details {
			l.addDetails(p, &partitions[len(partitions)-1])
		}
		if i+1 == len(v.led) || v.led[i+1].topicView != p.topicView {
			addTopic(&s, p.topicView, partitions)
			partitions = nil
		}
	}
	return s
}

// confirmedFor is how long the source's word that a copy has all records holds. An idle fetcher hears it twice a second.
const confirmedFor = 1500 * time.Millisecond

// confirmedLocal is like local, but a lag is zero only if the source has just said so. It asks the source if necessary.
func (l *link) confirmedLocal(ctx context.Context, pattern *regexp.Regexp, details bool) mirroring.Mirror {
	r := *l.remote.Load()
	s := l.local(&r, pattern, details)
	r.confirmedSince = time.Now().Add(-confirmedFor).UnixMilli()
	var unconfirmed []topic.Partition
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			follows := p.State == mirroring.Mirroring || p.State == mirroring.Paused
			if follows && p.Lag.Records != nil && *p.Lag.Records == 0 && p.LastContact < r.confirmedSince {
				unconfirmed = append(unconfirmed, topic.Partition{Topic: t.Name, Partition: p.Partition})
			}
		}
	}
	if len(unconfirmed) == 0 || r.md == nil {
		return s
	}
	r.ends = l.readEnds(ctx, &r, unconfirmed)
	return l.local(&r, pattern, details)
}

// storedStatus returns what the metadata says about a partition.
func storedStatus(v *mirrorView, p partitionView) mirroring.Partition {
	own := p.own()
	s := mirroring.Partition{
		Partition: p.index, Leader: p.Partitions[p.index].Leader, State: p.state.State, LogStart: -1, HighWatermark: -1, LogEnd: -1, SourceEnd: -1,
		Missed: own.Missed, Transactions: own.Aborted, PromotedAt: own.PromotedAt, Markers: own.Markers,
	}
	switch {
	case s.State != mirroring.Mirroring:
		s.Progress = mirroring.NoProgress()
	case own.Failure != "":
		s.State, s.Reason = mirroring.Failed, own.Failure
	case v.Paused:
		s.State = mirroring.Paused
	}
	return s
}

// partitionStatus returns the status of a partition that this broker leads.
func (l *link) partitionStatus(v *mirrorView, r *remote, p partitionView, now time.Time) mirroring.Partition {
	s, hosted := storedStatus(v, p), l.hosted(p)
	if hosted == nil {
		s.Reason = cmp.Or(s.Reason, "the leader has not opened its log yet")
		return s
	}
	log, _, err := hosted.LeaderLog()
	if err != nil {
		s.Reason = cmp.Or(s.Reason, fmt.Sprintf("the local log is unavailable: %v", err))
		return s
	}
	return l.copyStatus(v, r, p, log.Offsets(), hosted.MirrorStatus(), now)
}

// copyStatus returns the status of a partition whose log has the offsets o, and whose fetcher reports copied.
func (l *link) copyStatus(v *mirrorView, r *remote, p partitionView, o *commitlog.Offsets, copied replica.MirrorStatus, now time.Time) mirroring.Partition {
	s := storedStatus(v, p)
	s.LogStart, s.HighWatermark, s.LogEnd = o.LogStart, o.HighWatermark, o.End
	end := r.ends[p.id()]
	if copied.Contact >= end.at {
		end = sourceEnd{copied.SourceEnd, copied.Contact, copied.SourceEpoch}
	}
	if end.at > 0 && watches(p) {
		s.SourceEnd, s.LastContact = end.offset, end.at
		if r.isDeposed(v, p, end.epoch, copied) { // its last responses may have come after its successor's first records
			s.LastContact = max(copied.Confirmed, end.at-deposedMax.Milliseconds())
		}
	}
	if p.state.State != mirroring.Mirroring {
		s.Reason = l.waiting.of(p.id())
		return s
	}
	s.Records, s.Verified = o.HighWatermark-o.LogStart, isFetched(copied, now.UnixMilli())
	l.explain(v, r, p, copied, now, &s)
	if s.State == mirroring.Deleted {
		return s
	}
	stopped := !v.Paused && !l.advances(copied, now)
	endMayHaveMoved := s.SourceEnd < s.LogEnd || stopped && s.SourceEnd == s.LogEnd
	stale := !isRecent(end.at, now.UnixMilli()) || r.err != nil || endMayHaveMoved
	if s.State == mirroring.Failed || !s.Verified && stale {
		return s // the lag is unknown
	}
	lag := lagOf(&s, copied, now)
	endConfirmed := end.at >= r.confirmedSince && isRecent(end.at, now.UnixMilli()) && s.SourceEnd >= s.HighWatermark
	if *lag.Records == 0 && !endConfirmed {
		s.Reason = cmp.Or(s.Reason, "the source has not confirmed its end offset")
		return s
	}
	s.Lag = lag
	perSecond := l.trends.of(p.id()).perSecond
	if *s.Lag.Records == 0 {
		s.RemainingSeconds = new(0.0)
	} else if perSecond > 0 {
		s.RemainingSeconds = new(float64(*s.Lag.Records) / perSecond)
	}
	return s
}

// isDeposed reports whether the metadata or the last fetch shows that a leader epoch of the source has ended.
func (r *remote) isDeposed(v *mirrorView, p partitionView, epoch int32, copied replica.MirrorStatus) bool {
	rejected := errors.Is(copied.Err, replica.ErrFencedLeaderEpoch) || errors.Is(copied.Err, replica.ErrNotLeaderOrFollower)
	leader, err := r.locate(v, p)
	return rejected && epoch <= copied.SourceEpoch || err == nil && epoch < leader.Epoch
}

// lagOf returns the lag of a partition whose source end is known. The oldest record that is missing is newer than the last one that
// was copied, and was written after the copy last had everything.
func lagOf(s *mirroring.Partition, copied replica.MirrorStatus, now time.Time) mirroring.Lag {
	records := s.SourceEnd - max(s.HighWatermark, copied.SourceStart)
	if records <= 0 {
		return mirroring.NoLag()
	}
	lag := mirroring.Lag{Records: &records}
	if since := max(copied.Current, copied.LastTimestamp); since > 0 {
		lag.Seconds = new(float64(max(now.UnixMilli()-since, 0)) / 1000)
	}
	return lag
}

// explain sets the reason why a partition that should be copied is not, and its state if that is a failure or a deletion.
func (l *link) explain(v *mirrorView, r *remote, p partitionView, copied replica.MirrorStatus, now time.Time, s *mirroring.Partition) {
	_, err := r.locate(v, p)
	wider := l.access.Readers().Widening(p.Name)
	switch {
	case v.restores():
		s.Reason = "gregor backup restore sends its records"
	case p.state.Gone > 0 && isDeletion(err):
		r.explainDeletion(p, err, now, s)
	case p.own().Recovering:
		s.Reason = "recovering: " + cmp.Or(l.waiting.of(p.id()), s.Reason)
	case s.State == mirroring.Failed, s.Verified:
	case copied.Failure != nil:
		s.State, s.Reason = mirroring.Failed, copied.Failure.Reason
	case isDeletion(err) && !r.md.IsRescue(): // until the coordinator has stored it
		s.Reason = err.Error()
	case r.isReplaced(v, p):
		s.State, s.Reason = mirroring.Failed, err.Error()
	case r.err != nil:
		s.Reason = fmt.Sprintf("cannot reach the source: %v", r.err)
	case s.State == mirroring.Paused:
	case err != nil:
		s.Reason = err.Error()
	case wider != nil:
		s.Reason = wider.Cause()
	case copied.Err != nil:
		s.Reason = copied.Err.Error()
	case l.source.Quota.Debt() > 0:
		s.Reason = "waiting for the bandwidth limit"
	default:
		s.Reason = "waiting for the source's leader, or for a quota there"
	}
}

// addDetails adds the open transactions, and what retention would delete.
func (l *link) addDetails(p partitionView, s *mirroring.Partition) {
	hosted := l.hosted(p)
	if hosted == nil || p.state.State != mirroring.Mirroring {
		return
	}
	s.Transactions, s.Expiring = hosted.OpenTransactions(), expiring(hosted, p.configs)
}

// merge combines the brokers' parts of a mirror's status. A partition that no broker has reported has an unknown lag.
func merge(v *mirrorView, pattern *regexp.Regexp, parts []answer) mirroring.Mirror {
	s := v.header()
	type key struct {
		topic             string
		partition, leader int32
	}
	reported := map[key]mirroring.Partition{}
	var ofGroups []mirroring.Groups
	for _, a := range parts {
		if a.err != nil || len(a.Mirrors) != 1 {
			s.Problems = append(s.Problems, fmt.Sprintf("broker %d does not report its part of the mirror: %v", a.broker, a.err))
			ofGroups = append(ofGroups, mirroring.Groups{Error: fmt.Sprintf("broker %d does not respond", a.broker)})
			continue
		}
		part := &a.Mirrors[0]
		for _, t := range part.Topics {
			for _, p := range t.Partitions {
				reported[key{t.Name, p.Partition, a.broker}] = p
			}
		}
		s.LastContact, ofGroups = max(s.LastContact, part.LastContact), append(ofGroups, part.Groups)
		s.Problems, s.Notices = append(s.Problems, part.Problems...), append(s.Notices, part.Notices...)
		s.Risks = append(s.Risks, slices.DeleteFunc(part.Risks, func(r mirroring.Risk) bool { return slices.Contains(s.Risks, r) })...)
	}
	for _, t := range v.matching(pattern) {
		partitions := make([]mirroring.Partition, len(t.Partitions))
		for i, p := range t.Partitions {
			status, ok := reported[key{t.Name, int32(i), p.Leader}]
			if !ok {
				status = storedStatus(v, partitionView{t, int32(i)})
				status.Reason = cmp.Or(status.Reason, unreported(p.Leader))
			}
			partitions[i] = status
		}
		addTopic(&s, t, partitions)
	}
	s.Groups, s.Problems, s.Notices = mergeGroups(ofGroups), distinct(s.Problems), distinct(s.Notices)
	conclude(v, pattern, &s)
	return s
}

func unreported(leader int32) string {
	if leader < 0 {
		return "the partition has no leader in this cluster"
	}
	return fmt.Sprintf("its leader, broker %d, has not reported it", leader)
}

func distinct(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

func mergeGroups(parts []mirroring.Groups) (sum mirroring.Groups) {
	for i, g := range parts {
		sum.Copied, sum.TakenOver, sum.Error = sum.Copied+g.Copied, append(sum.TakenOver, g.TakenOver...), cmp.Or(sum.Error, g.Error)
		sum.Running, sum.Problems = append(sum.Running, g.Running...), append(sum.Problems, g.Problems...)
		if i == 0 || g.Synced < sum.Synced {
			sum.Synced = g.Synced
		}
	}
	sum.TakenOver, sum.Running, sum.Problems = distinct(sum.TakenOver), distinct(sum.Running), groups.LimitProblems(sum.Problems)
	if shard, found := unserved(parts); found && sum.Error == "" {
		sum.Error = fmt.Sprintf("no broker has copied the groups of %s-%d, because its leader was changing", topic.ConsumerOffsets, shard)
	}
	return sum
}

// unserved returns a partition of __consumer_offsets whose groups each broker has left to the others.
func unserved(parts []mirroring.Groups) (shard int32, found bool) {
	if len(parts) == 0 {
		return 0, false
	}
	for _, shard := range parts[0].Unserved {
		if !slices.ContainsFunc(parts, func(g mirroring.Groups) bool { return !slices.Contains(g.Unserved, shard) }) {
			return shard, true
		}
	}
	return 0, false
}
