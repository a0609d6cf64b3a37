package commitlog

import (
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
)

// A producer chooses the timestamps of its records, so they can be older than retention.ms on arrival. Retention by
// time therefore has two conditions, and needs a clock that the other nodes do not contradict (docs/decisions/0065).

const (
	// minimumStayMs is how long a record stays after its arrival, unless retention.ms is shorter.
	minimumStayMs = 24 * 3600_000

	// ordinaryDelayMs is by how much retries, batching and retention checks are expected to delay a record or a copy.
	ordinaryDelayMs = 10 * 60_000
)

// UnknownArrival is an Age.Arrived that keeps nothing. It is for a segment without records, and for one whose timestamps
// keep it anyway.
const UnknownArrival = math.MinInt64 / 2

// MinimumStay returns for how many milliseconds after its arrival a record is kept, whatever its timestamp.
func MinimumStay(retentionMs int64) int64 { return min(retentionMs, minimumStayMs) }

// An Age has the two times of a segment from which retention.ms counts, in ms.
type Age struct {
	Largest int64 // its largest timestamp
	Arrived int64 // when the broker got its last record, or a later time
}

// Since returns the one time from which retention.ms must pass so that both conditions hold.
func (a Age) Since(retentionMs int64) int64 {
	if a.Arrived == UnknownArrival || retentionMs < 0 {
		return a.Largest
	}
	return max(a.Largest, a.Arrived-(retentionMs-MinimumStay(retentionMs)))
}

// Expired reports whether retention.ms allows the deletion of the segment. A negative value is no limit.
func (a Age) Expired(retentionMs int64, now time.Time) bool {
	return retentionMs >= 0 && now.UnixMilli()-a.Since(retentionMs) > retentionMs
}

// timestampsExpired reports whether the timestamps alone are past retention.ms.
func (a Age) timestampsExpired(retentionMs int64, now time.Time) bool {
	return Age{a.Largest, UnknownArrival}.Expired(retentionMs, now)
}

// keptByArrival reports whether only its arrival keeps the segment.
func (a Age) keptByArrival(retentionMs int64, now time.Time) bool {
	return a.timestampsExpired(retentionMs, now) && !a.Expired(retentionMs, now)
}

// A LateSegment is a segment whose records may have arrived too late for their timestamps to keep them.
type LateSegment struct {
	Age
	Base, End int64
	// Produced is true if this broker got the records from producers. Otherwise Arrived may be the time of a copy.
	Produced bool
}

// IsNotable reports whether only its arrival keeps the segment, and whether an operator should know that.
func (s LateSegment) IsNotable(retentionMs int64, now time.Time) bool {
	if !s.keptByArrival(retentionMs, now) {
		return false
	}
	if s.Produced {
		extensionMs := s.Since(retentionMs) - s.Largest
		return extensionMs > min(retentionMs, ordinaryDelayMs)
	}
	// The oldest records of a new replica expire soon after it has copied them, which is no fault of their timestamps.
	overdueOnArrivalMs := s.Arrived - s.Largest - retentionMs
	return overdueOnArrivalMs > ordinaryDelayMs
}

// Until returns when retention.ms allows the deletion of the segment. It must be kept only by its arrival.
func (s LateSegment) Until(retentionMs int64) time.Time {
	return time.UnixMilli(s.Arrived + MinimumStay(retentionMs))
}

// SetLateRemote records the oldest remote segment, if it is notable. Otherwise s is nil.
func (l *Log) SetLateRemote(s *LateSegment) { l.retentionState().lateRemote.Store(s) }

// OldestLate returns the oldest notable segment that the last retention checks have found, and until when it is kept.
// It takes no lock and does no I/O. A change of retention.ms or of the log start offset takes effect at once.
func (l *Log) OldestLate(now time.Time) (_ LateSegment, until time.Time, found bool) {
	state := l.retention.Load()
	if state == nil {
		return LateSegment{}, time.Time{}, false
	}
	for _, s := range []*LateSegment{state.lateRemote.Load(), state.lateLocal.Load()} {
		if s == nil {
			continue
		}
		c := l.config.Load()
		if c.Delete && s.End > l.offsets.Load().LogStart && s.IsNotable(c.RetentionMs, now) {
			return *s, s.Until(c.RetentionMs), true
		}
	}
	return LateSegment{}, time.Time{}, false
}

// noteLate stores the first notable one of the segments that their timestamps alone would expire. infos describe the
// segments of o, whose first count are being deleted. It reports whether the active segment is kept only by its arrival.
func (l *Log) noteLate(o *Offsets, infos []retentionInfo, count int, c *Config, now time.Time) (activeIsLate bool) {
	var first *LateSegment
	for i, s := range infos[count:] {
		if !c.Delete || s.isUnusedActive() || !s.age().timestampsExpired(c.RetentionMs, now) {
			break
		}
		late := LateSegment{Age: s.age(), Base: s.base, End: s.end, Produced: o.segments[count+i].Produced()}
		if first == nil && late.IsNotable(c.RetentionMs, now) {
			first = &late
		}
		activeIsLate = s.last && late.keptByArrival(c.RetentionMs, now)
	}
	if first != nil || l.retention.Load() != nil {
		l.retentionState().lateLocal.Store(first)
	}
	return activeIsLate
}

// mustRollLate reports whether an active segment that only its arrival keeps is older than the minimum stay. Each append
// renews the time of its file, and segment.ms is measured by timestamps, so it might otherwise stay until it is full.
func (l *Log) mustRollLate(c *Config, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return now.Sub(l.mu.created).Milliseconds() > MinimumStay(c.RetentionMs)
}

// arrival returns Age.Arrived of segments[i].
func (o *Offsets) arrival(i int, now time.Time) (int64, error) {
	if o.segments[i].Size() == 0 {
		return UnknownArrival, nil
	}
	return o.segments[i].Arrival(now)
}

// HasStayed reports whether retention.ms may delete all records of the log if their timestamps allow it.
func (l *Log) HasStayed(now time.Time) bool {
	o := l.offsets.Load()
	stayMs := MinimumStay(l.config.Load().RetentionMs)
	for i := range slices.Backward(o.segments) {
		arrived, err := o.arrival(i, now)
		if err != nil || now.UnixMilli()-arrived <= stayMs {
			return false
		}
	}
	return l.TrustsClock()
}

// TrustsClock reports whether the log may delete anything because time has passed.
func (l *Log) TrustsClock() bool { return !l.disk.Holds.Stops(hold.TrustClock, l.partition.Topic) }

// limitsInEffect returns c, without its time limits if the log does not trust the clock.
func (l *Log) limitsInEffect(c *Config) *Config {
	if l.TrustsClock() {
		return c
	}
	timeless := *c
	timeless.RetentionMs = -1
	timeless.LocalRetentionMs = -1
	return &timeless
}
