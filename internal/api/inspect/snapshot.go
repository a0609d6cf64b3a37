package inspect

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier"
)

// A snapshot is the state of one partition for one request.
type snapshot struct {
	*Inspector
	id  topic.Partition
	log *commitlog.Log
	now time.Time

	local  *commitlog.Forecast
	remote *tier.Forecast // nil unless the log is tiered and its remote log metadata is loaded

	// remoteDue and remoteDueBySize are the offsets below which remote retention deletes at its next check.
	remoteDue, remoteDueBySize int64

	nextCheck  time.Time // of the local segments; zero if only the interval is known
	checkEvery time.Duration

	compaction *cleaner.PartitionReport // nil unless the log is compacted
	view       logview.Log
}

// snapshot describes a partition. Without withConfigs, it leaves out all that reveals a config, and cannot explain a record.
func (n *Inspector) snapshot(id topic.Partition, withConfigs bool) (*snapshot, error) {
	p, err := n.o.Replicas.Partition(id)
	if err != nil {
		return nil, err
	}
	s := &snapshot{Inspector: n, id: id, now: n.o.Now().Truncate(time.Millisecond).UTC()}
	if s.log, _, err = p.LeaderLog(); err != nil {
		return nil, err
	}
	followers := p.Followers() // before the log's offsets, so that no follower is ahead of them
	if s.local, err = s.log.Forecast(s.now); err != nil {
		return nil, err
	}
	f := s.local
	s.view = logview.Log{
		Now: s.now, LogStart: f.LogStart, LocalStart: f.LocalStart(), LastStable: f.LastStable, HighWatermark: f.HighWatermark, End: f.End,
		HiddenBelow: p.HiddenBelow(),
	}
	s.describeTier()
	s.describeSegments()
	s.describeFollowers(followers)
	s.describeEpochs()
	s.describeQuarantine()
	if s.view.ConfigsHidden = !withConfigs; s.view.ConfigsHidden {
		for i := range s.view.Segments {
			s.view.Segments[i].Arrived = time.Time{} // the time of an upload shows local.retention.ms or remote.copy.lag.ms
		}
		return s, nil
	}
	if err := s.describeRoll(); err != nil {
		return nil, err
	}
	s.describeTierPolicy()
	s.describeRetention()
	return s, s.describeCompaction()
}

func (s *snapshot) describeRoll() error {
	afterMs, bytesLeft, err := s.log.NextRoll()
	if err != nil {
		return err
	}
	s.view.Roll.BytesLeft = bytesLeft
	if afterMs < s.now.AddDate(200, 0, 0).UnixMilli() {
		s.view.Roll.After = logview.TimeOf(afterMs)
	}
	return nil
}

func (s *snapshot) describeTier() {
	if s.local.Config.Tiered && s.o.Tier != nil {
		s.remote = s.o.Tier.Forecast(s.id)
		s.view.Tier = &logview.Tier{Loaded: s.remote != nil, End: max(s.local.TieredEnd+1, s.view.LocalStart)}
		s.view.Tier.ReadProblem = s.o.RemoteReads().Summary(s.id)
	}
}

func (s *snapshot) describeTierPolicy() {
	if s.view.Tier == nil {
		return
	}
	p := &logview.TierPolicy{Upload: "waiting for the remote log metadata"}
	p.LocalMs, p.LocalBytes = s.local.Config.LocalRetention()
	if s.remote != nil {
		p.Upload, p.CheckMs = s.remote.Upload, s.remote.Interval.Milliseconds()
	}
	s.view.Tier.TierPolicy = p
}

// describeSegments lists the segments that are only remote, and then the local ones.
func (s *snapshot) describeSegments() {
	expected, firstLocal := s.local.Len(), s.local.Segment(0).Base
	if s.remote != nil { // most local segments below the tiered end are also counted as remote ones
		expected += s.remote.Count - max(s.local.Find(s.local.TieredEnd+1), 0)
	}
	summary := logview.NewSummary(expected)
	if s.remote != nil {
		s.remoteDue, s.remoteDueBySize = s.remote.Walk(func(r tier.ForecastSegment) {
			s.view.Tier.Segments, s.view.Tier.Bytes = s.view.Tier.Segments+1, s.view.Tier.Bytes+r.Size
			if r.End = min(r.End, firstLocal); r.Base < r.End {
				summary.Add(remoteSegment(r))
			}
		})
	}
	for i := range s.local.Len() {
		segment := s.localSegment(i)
		summary.Add(segment)
		s.view.LocalBytes += segment.Bytes
	}
	s.view.Segments, s.view.SegmentCount, s.view.Bytes, s.view.LocalSegments = summary.Segments, summary.Count, summary.Bytes, s.local.Len()
}

func remoteSegment(r tier.ForecastSegment) logview.Segment {
	return logview.Segment{Base: r.Base, End: r.End, Count: 1, Bytes: r.Size, Newest: logview.TimeOf(r.Largest), Arrived: arrival(r.Age), Remote: true}
}

func arrival(a commitlog.Age) time.Time {
	if a.Arrived == commitlog.UnknownArrival {
		return time.Time{}
	}
	return logview.TimeOf(a.Arrived)
}

func (s *snapshot) localSegment(i int) logview.Segment {
	l, active := s.local.Segment(i), i == s.local.Len()-1
	segment := logview.Segment{Base: l.Base, End: l.End, Count: 1, Bytes: l.Size, Local: true, Active: active, Corrupt: l.Corrupt}
	segment.Remote = s.view.Tier != nil && l.Base < l.End && l.End <= s.local.TieredEnd+1
	if l.Size > 0 || !active {
		segment.Newest, segment.Arrived = logview.TimeOf(l.Largest), arrival(l.Age)
	}
	return segment
}

func (s *snapshot) describeFollowers(followers []replica.ReplicaState) {
	for _, r := range followers {
		f := logview.Follower{Broker: r.ID, LogStart: r.LogStart, End: r.LogEnd}
		if r.LogEnd < s.view.End {
			f.CaughtUp = logview.TimeOf(r.CaughtUpMs)
		}
		s.view.Followers = append(s.view.Followers, f)
	}
}

func (s *snapshot) describeEpochs() {
	epochs := s.log.Epochs()
	s.view.EpochCount = len(epochs)
	for i := max(len(epochs)-logview.ListMax, 0); i < len(epochs); i++ {
		e := logview.Epoch{Epoch: epochs[i].Epoch, Start: epochs[i].StartOffset, End: max(s.view.End, epochs[i].StartOffset)}
		if i+1 < len(epochs) {
			e.End = epochs[i+1].StartOffset
		}
		s.view.Epochs = append(s.view.Epochs, e)
	}
}

func (s *snapshot) describeQuarantine() {
	list := s.log.Quarantine()
	s.view.QuarantineCount = len(list)
	for _, q := range list[:min(len(list), logview.ListMax)] {
		s.view.Quarantine = append(s.view.Quarantine, quarantined(q))
	}
}

func quarantined(q commitlog.Quarantined) logview.Quarantined {
	return logview.Quarantined{Segment: q.Segment, Start: q.First, End: q.End, Bytes: q.Size}
}

func (s *snapshot) describeCompaction() error {
	if !s.local.Config.Compact {
		return nil
	}
	r, err := s.o.Cleaner.ExplainPartition(s.id)
	if err != nil {
		return err
	}
	c := &logview.Compaction{
		CheckMs: s.o.Cleaner.Interval().Milliseconds(), Uncleanable: r.Uncleanable != "",
		FirstDirty: r.FirstDirty, FirstUncleanable: r.FirstUncleanable, Limit: string(r.Limit),
		CleanBytes: r.CleanBytes, CleanableBytes: r.CleanableBytes, HeldBytes: r.HeldBytes,
		DirtyRatio: r.DirtyRatio, MinDirtyRatio: r.MinDirtyRatio, MissingBytes: r.MissingBytes, Due: r.Due,
		DeleteRetentionMs: s.local.Config.DeleteRetentionMs, OutOfSync: r.OutOfSync,
	}
	if r.OverdueAt != nil {
		c.OverdueAt = logview.TimeOf(r.OverdueAt.UnixMilli())
	}
	if p := r.Progress; p != nil {
		c.Running = &logview.RunningCleaning{Phase: p.Phase, Done: p.Done(), RemainingMs: p.RemainingMs}
	}
	if o := r.Last; o != nil {
		c.Last = &logview.LastCleaning{
			Started: o.Started.UTC(), Failed: o.Error != "", BytesBefore: o.BytesBefore, BytesAfter: o.BytesAfter, Removed: o.RecordsRead - o.RecordsKept,
		}
	}
	s.compaction, s.view.Compaction = r, c
	return nil
}
