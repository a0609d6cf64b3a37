package tier

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Counters count the uploads and deletions of segments, for one topic or for all.
type Counters struct {
	CopyRequests, CopyErrors, CopyBytes atomic.Int64
	DeleteRequests, DeleteErrors        atomic.Int64
}

func (m *Manager) count(p *partition, add func(*Counters)) {
	add(p.counters)
	add(&m.total)
}

func (m *Manager) countersLocked(topicName string) *Counters {
	if m.counters[topicName] == nil {
		m.counters[topicName] = new(Counters)
	}
	return m.counters[topicName]
}

// forgetCounters drops the counters of the topics that have no partition left.
func (m *Manager) forgetCounters() {
	m.mu.Lock()
	defer m.mu.Unlock()
	used := map[*Counters]bool{}
	for _, p := range m.allLocked() {
		used[p.counters] = true
	}
	maps.DeleteFunc(m.counters, func(_ string, c *Counters) bool { return !used[c] })
}

func (m *Manager) allLocked() []*partition {
	return slices.AppendSeq(slices.Collect(maps.Values(m.partitions)), maps.Values(m.orphans))
}

// sorted returns the tracked partitions and the orphans in order.
func (m *Manager) sorted() []*partition {
	m.mu.Lock()
	list := m.allLocked()
	m.mu.Unlock()
	slices.SortFunc(list, func(a, b *partition) int {
		return cmp.Or(localID(a.id).Compare(localID(b.id)), uuid.Compare(a.id.TopicID, b.id.TopicID))
	})
	return list
}

// Stats are the values of a Manager's metrics that its Status lacks.
type Stats struct {
	Total  *Counters // including those of deleted topics
	Topics map[string]*Counters
	Store  *Store

	StoreFailing  bool
	Disagreements int           // health problems that say that the disks, the metadata and the tier disagree
	Failing       int           // partitions whose uploads or deletions keep failing
	Stalled       int           // uploads and deletions of objects that make no progress
	Lagging       int           // partitions that are written faster than they are uploaded
	Abandoned     int64         // unfinished uploads that were swept
	Throttled     time.Duration // total wait for the copy quota
	Idle          float64       // fraction of the copiers that are idle
}

// Stats returns the current values.
func (m *Manager) Stats() Stats {
	_, err := m.monitor.failure()
	running, limit := m.copies.load()
	partitions := m.sorted()
	failing, _ := m.failing(partitions)
	stalled, _ := m.o.Store.writes.stalled()
	lagging, _ := lagging(partitions)
	disagreements := len(m.disagreements(partitions))
	m.mu.Lock()
	defer m.mu.Unlock()
	return Stats{
		Total: &m.total, Topics: maps.Clone(m.counters), Store: m.o.Store, StoreFailing: err != nil,
		Failing: len(failing), Lagging: len(lagging), Stalled: stalled, Disagreements: disagreements,
		Abandoned: m.abandoned.Load(), Throttled: time.Duration(m.throttled.Load()), Idle: 1 - min(float64(running)/float64(max(limit, 1)), 1),
	}
}

// persistent is how long a job must keep failing to be a problem.
const persistent = 30 * time.Second

// failing names the partitions that have a persistent failure, and describes the first.
func (m *Manager) failing(list []*partition) (names []string, first string) {
	now := m.o.Now()
	afterStall := m.o.Store.writes.gaveUpWithin(persistent + cleanupTimeout) // the problem began before the error
	for _, p := range list {
		t := p.tenure.Load()
		if t == nil {
			continue
		}
		for kind, f := range t.get().failures {
			if f.err == nil || now.Sub(f.since) < persistent && !afterStall {
				continue
			}
			names = append(names, localID(p.id).String())
			if len(names) == 1 {
				what := [jobKinds]string{"load its remote log metadata", "upload", "delete remote segments"}[kind]
				first = fmt.Sprintf("%v, which has failed to %s for %s: %s", p.id, what, human.Duration(now.Sub(f.since)), human.ErrorLine(f.err))
			}
			break
		}
	}
	return names, first
}

// laggingAfter is how long a backlog of uploads must last to be a problem.
const laggingAfter = 10 * time.Minute

// lagging names the partitions whose backlog of uploads has lasted and grown, and describes the first.
func lagging(list []*partition) (names []string, first string) {
	for _, p := range list {
		t := p.tenure.Load()
		if t == nil {
			continue
		}
		if s := t.get(); !s.behindSince.IsZero() && time.Since(s.behindSince) >= laggingAfter && s.backlog > s.firstBacklog {
			names = append(names, localID(p.id).String())
			if len(names) == 1 {
				first = fmt.Sprintf("%v, whose backlog has grown to %s in %s", p.id, human.Bytes(s.backlog), human.Duration(time.Since(s.behindSince)))
			}
		}
	}
	return names, first
}

// jobProblems describes a failing store, or else failing, stalled or lagging jobs.
func (m *Manager) jobProblems(partitions []*partition) (list []problem.Problem) {
	if failure := m.monitor.describe(); failure != "" {
		return []problem.Problem{problem.TierStoreFailing.New(failure, "check the store, the network and the credentials")}
	}
	if names, first := m.failing(partitions); len(names) > 0 {
		cause := fmt.Sprintf("partitions whose tiering fails: %d, the first is %s", len(names), first)
		list = append(list, problem.TierPartitionsFailing.New(cause, "gregor explain TOPIC shows each").Affecting(names))
	}
	if n, oldest := m.o.Store.writes.stalled(); n > 0 {
		list = append(list, problem.TierRequestsStalled.New(fmt.Sprintf("tiered storage has stalled requests: %d; %s", n, oldest), "check the store and the network"))
	}
	if names, first := lagging(partitions); len(names) > 0 {
		cause := fmt.Sprintf("partitions that are written faster than they are uploaded: %d, the first is %s", len(names), first)
		const remedy = "check the store's speed, remote.log.manager.copy.max.bytes.per.second and remote.log.manager.copier.thread.pool.size"
		list = append(list, problem.TierUploadsLagging.New(cause, remedy).Affecting(names))
	}
	return list
}

// Status returns the state of the partitions of a topic, or of all topics if topicName is empty.
func (m *Manager) Status(topicName string) Status {
	s := Status{NodeID: m.o.NodeID, Store: m.o.URL, Problems: problem.Lines(m.Problems()), Partitions: []PartitionStatus{}}
	for _, p := range m.sorted() {
		if topicName != "" && p.id.Topic != topicName {
			continue
		}
		if p.orphan != nil {
			if d := m.deletionStatus(p); d.Segments > 0 {
				s.Deletions = append(s.Deletions, d)
			}
		} else if log, err := p.replica.Log(); err == nil {
			s.Partitions = append(s.Partitions, m.partitionStatus(p, log))
		}
	}
	return s
}

func (m *Manager) partitionStatus(p *partition, log *commitlog.Log) PartitionStatus {
	o := log.Offsets()
	s := PartitionStatus{
		Topic: p.id.Topic, Partition: p.id.Index, LogStart: o.LogStart, LocalStart: o.LocalStart(), TieredEnd: log.TieredEnd(),
		LastStable: o.LastStable, End: o.End, LocalBytes: log.Size(),
	}
	if view, err := m.o.Catalog.Partition(p.id); err == nil {
		s.RemoteSegments, s.RemoteBytes = view.Finished()
		s.MetadataEntries = view.Len()
	}
	t := p.tenure.Load()
	if s.Leader = t != nil; !s.Leader {
		return s
	}
	state, c := t.get(), log.Config()
	lag := log.UploadLag()
	_, localMax := c.LocalRetention()
	s.RetentionPercent, s.LocalRetentionPercent = percent(s.RemoteBytes+lag.OnlyLocal, c.RetentionBytes), percent(s.LocalBytes, localMax)
	if c.Tiered && !c.CopyDisabled {
		s.LagSegments, s.LagBytes = lag.Segments, lag.Bytes
		if !lag.Oldest.IsZero() {
			s.LagMs = max(m.o.Now().Sub(lag.Oldest).Milliseconds(), 0)
		}
	}
	s.DeleteLagSegments, s.DeleteLagBytes, s.Retention = state.dueSegments, state.dueBytes, state.retention
	s.RetentionCheck = state.checkTime
	for _, f := range state.failures {
		if f.err != nil && (s.LastErrorAt == nil || f.last.After(*s.LastErrorAt)) {
			s.LastError, s.LastErrorAt = human.ErrorLine(f.err), &f.last
		}
	}
	s.Upload = m.explainUpload(t, &state, log, &s)
	return s
}

func percent(size, limit int64) int64 {
	if limit <= 0 {
		return 0
	}
	return int64(100 * float64(size) / float64(limit))
}

// explainUpload says what the next upload of a partition is doing or waiting for.
func (m *Manager) explainUpload(t *tenure, state *progress, log *commitlog.Log, s *PartitionStatus) string {
	c, next := log.Config(), max(s.TieredEnd+1, s.LogStart)
	unwritable, storeErr := m.monitor.failure()
	switch {
	case !c.Tiered:
		return "tiering is off for the topic"
	case c.CopyDisabled:
		return "copying is disabled by remote.log.copy.disable"
	case state.mismatch.gap.exists() && log.LacksRemoteEpochs():
		return "waiting for the leader epochs of the remote records; gregor cluster health names the remedy"
	case !t.loaded.Load():
		return "waiting for the replay of __remote_log_metadata"
	case next >= s.End:
		return "all records are uploaded"
	case s.LagSegments == 0:
		return fmt.Sprintf("offsets from %d are in the active segment, which is uploaded after it rolls "+
			"(segment.bytes, segment.ms, local.retention.ms or gregor.tier.upload.lag.max.ms)", next)
	case unwritable:
		return "waiting for the object store, which is failing: " + human.ErrorLine(storeErr)
	case state.uploading != nil:
		return fmt.Sprintf("uploading offsets %d to %d (%s)", state.uploading.Start, state.uploading.End, human.Bytes(state.uploading.Size))
	case state.throttled:
		return "waiting for the quota remote.log.manager.copy.max.bytes.per.second"
	case state.stopped:
		return "stopped after an error"
	case state.failures[copying].err != nil:
		return "retrying after an error"
	}
	switch o := log.Offsets(); {
	case o.SegmentEnd(next) <= o.LastStable && c.CopyLagMs != 0 && c.CopyLagBytes != 0:
		return "delayed by remote.copy.lag.ms and remote.copy.lag.bytes"
	case o.SegmentEnd(next) <= o.LastStable:
		return "queued; see remote.log.manager.copier.thread.pool.size"
	case o.LastStable < o.HighWatermark:
		return fmt.Sprintf("waiting for the transaction that is open at offset %d to end", o.LastStable)
	default:
		return fmt.Sprintf("waiting for the followers to replicate the segment; the high watermark is %d", o.HighWatermark)
	}
}

func (m *Manager) deletionStatus(p *partition) Deletion {
	d := Deletion{Topic: p.id.Topic, TopicID: p.id.TopicID.String(), Partition: p.id.Index, State: "deleting"}
	if view, err := m.o.Catalog.Partition(p.id); err == nil {
		for seg := range view.All() {
			d.Segments, d.Bytes = d.Segments+1, d.Bytes+seg.Size
		}
	}
	switch t := p.tenure.Load(); {
	case p.orphan.reason() == noReason:
		d.State = "kept, because the metadata does not record the topic's deletion"
	case !p.orphan.active.Load():
		d.State = "left to another broker while that makes progress"
	case t != nil:
		if err := t.get().failures[deleting].err; err != nil {
			d.State = "retrying after an error: " + human.ErrorLine(err)
		}
	}
	return d
}
