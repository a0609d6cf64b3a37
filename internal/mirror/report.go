package mirror

import (
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// caughtUpSteps is how often mirrorstate.Partition.CaughtUp is stored in one delete.retention.ms.
const caughtUpSteps = 8

// reportInterval returns the time between two reports, which grows with their cost. A failure is reported at once.
func reportInterval(partitions int) time.Duration {
	return min(max(time.Duration(partitions)*time.Millisecond, time.Second), stallMax/3)
}

func (l *link) reportLoop() {
	for {
		select {
		case <-time.After(periodic.Delay(reportInterval(len(l.view.Load().led)))):
		case <-l.reports:
		case <-l.ctx.Done():
			return
		}
		l.report()
	}
}

// report stores what the partitions that this broker leads have found, and follows the source's log start offsets.
func (l *link) report() {
	v, now := l.view.Load(), time.Now()
	var changes []mirrorstate.PartitionChange
	l.trends.begin()
	for _, p := range v.led {
		hosted := l.hosted(p)
		if hosted == nil || p.state.State != mirroring.Mirroring || p.own().Failure != "" {
			continue
		}
		s, o := hosted.MirrorStatus(), offsetsOf(hosted)
		l.trends.observe(p.id(), s.SourceEnd-o.HighWatermark, v.Paused || l.advances(s, now), now)
		change, due := reportOf(p, s, o.End)
		change.Starts = l.followStart(p, hosted, s, now)
		if due || change.Starts != nil {
			changes = append(changes, change)
		}
	}
	l.trends.end()
	l.commitReports(changes)
}

// reportOf returns what the controller must store about a partition whose log has the given end, if anything.
func reportOf(p partitionView, s replica.MirrorStatus, end int64) (_ mirrorstate.PartitionChange, due bool) {
	change := p.change()
	switch {
	case s.Failure != nil:
		change.Fail, change.CopyAgain = s.Failure.Reason, s.Failure.CopyAgain
		return change, true
	case !s.Verified || end < 0:
	case p.own().CaughtUp.Time == 0, s.CaughtUp-p.caughtUp(end) > p.tombstonesKept().Milliseconds()/caughtUpSteps:
		change.CaughtUp = mirrorstate.CaughtUp{Time: s.CaughtUp, End: end}
		return change, true
	}
	return change, false
}

// offsetsOf returns the offsets of a leader's log. They are -1 if it is unavailable.
func offsetsOf(p *replica.Partition) *commitlog.Offsets {
	log, _, err := p.LeaderLog()
	if err != nil {
		return &commitlog.Offsets{LogStart: -1, HighWatermark: -1, End: -1}
	}
	return log.Offsets()
}

// advances reports whether a partition receives what the source has, as far as the bandwidth limit allows.
func (l *link) advances(s replica.MirrorStatus, now time.Time) bool {
	return isFetched(s, now.UnixMilli()) || s.Err == nil && s.Failure == nil && l.source.Quota.Debt() > 0
}

func (l *link) commitReports(changes []mirrorstate.PartitionChange) {
	_, err := l.commitPartitions(l.ctx, changes)
	if err != nil {
		return // the next round repeats them, and the status shows a failure meanwhile
	}
	for _, c := range changes {
		id := topic.Partition{Topic: l.nameOf(c.TopicID).name, Partition: c.Partition}
		if p, ok := l.view.Load().find(id); ok && c.Fail != "" && !l.recoversItself(p) {
			l.logger.Error("a mirrored partition has failed, and keeps its records", "partition", id, "reason", c.Fail, "remedy", recoverRemedy(l.name))
		}
	}
}

// trends has the recent history of the partitions that are being mirrored. It is safe for concurrent use.
type trends struct {
	mu      sync.Mutex
	round   int
	entries map[topic.Partition]*trend
}

// A trend is the recent history of one partition.
type trend struct {
	round    int
	began    time.Time // when this broker began to copy it
	advanced time.Time // when it last did, or began

	// The lag at the start of the current window, and how fast it fell in the previous one.
	lag       int64
	since     time.Time
	perSecond float64
}

// trendWindow is the time over which the decrease of the lag is measured.
const trendWindow = 5 * time.Second

// begin starts a round. end forgets the partitions that it has not observed.
func (t *trends) begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.round++
	if t.entries == nil {
		t.entries = map[topic.Partition]*trend{}
	}
}

func (t *trends) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, e := range t.entries {
		if e.round != t.round {
			delete(t.entries, id)
		}
	}
}

func (t *trends) observe(id topic.Partition, lag int64, advances bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[id]
	if e == nil {
		e = &trend{began: now, advanced: now}
		t.entries[id] = e
	}
	e.round = t.round
	switch window := now.Sub(e.since); {
	case !advances:
		e.since, e.perSecond = time.Time{}, 0
		return
	case e.since.IsZero() || e.lag <= 0:
		e.lag, e.since = lag, now
	case window >= trendWindow:
		e.perSecond, e.lag, e.since = float64(e.lag-lag)/window.Seconds(), lag, now
	}
	e.advanced = now
}

// of returns the zero value for a partition that is not being mirrored.
func (t *trends) of(id topic.Partition) trend {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.entries[id]; e != nil {
		return *e
	}
	return trend{}
}
