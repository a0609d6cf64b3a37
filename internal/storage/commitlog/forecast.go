package commitlog

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// forecastMs is how far FirstTime looks ahead: 200 years, which a time.Duration can hold.
const forecastMs = 200 * 365 * 24 * 3600_000

// FirstTime returns the first millisecond from now on at which holds is true. Once true, holds must stay true.
// Forecasts use FirstTime to apply the broker's real rules to future times.
func FirstTime(now time.Time, holds func(time.Time) bool) (at time.Time, ok bool) {
	if holds(now) {
		return now, true
	}
	low, high := now.UnixMilli(), now.UnixMilli()+forecastMs
	if !holds(time.UnixMilli(high)) {
		return time.Time{}, false
	}
	for low+1 < high {
		if middle := low + (high-low)/2; holds(time.UnixMilli(middle)) {
			high = middle
		} else {
			low = middle
		}
	}
	return time.UnixMilli(high), true
}

// A Forecast is a snapshot of a log that predicts what retention does if nothing more is appended. Its methods do no
// I/O.
type Forecast struct {
	*Offsets
	Config    Config
	TieredEnd int64

	now          time.Time
	infos, local []retentionInfo // for total and for local retention
}

// A ForecastSegment is a segment of a Forecast, with the offsets [Base, End).
type ForecastSegment struct {
	Base, End, Size int64
	Age             // Largest is 0 if it was not read
	Corrupt         bool
}

// timestampReadsMax is the number of segments above which a Forecast reads no timestamps that retention does not need.
const timestampReadsMax = 1000

// Forecast returns a snapshot of the log. It takes no lock of the log. It may read the timestamps of segments that
// retention has not checked yet.
func (l *Log) Forecast(now time.Time) (*Forecast, error) {
	for {
		f := &Forecast{
			Offsets:   l.offsets.Load(),
			Config:    l.Config(),
			TieredEnd: l.TieredEnd(),
			now:       now,
		}
		err := f.load()
		if err == nil {
			return f, nil
		}
		if slices.Equal(l.offsets.Load().segments, f.segments) { // otherwise the file may have been deleted
			return nil, fmt.Errorf("%v: %w", l.partition, err)
		}
	}
}

func (f *Forecast) load() (err error) {
	retentionUsesTime := f.Config.Delete || f.Config.Tiered
	if !retentionUsesTime && len(f.segments) > timestampReadsMax {
		for _, s := range f.CleanSegments() {
			f.infos = append(f.infos, retentionInfo{
				base:    s.BaseOffset(),
				end:     s.Next,
				size:    s.Bytes,
				largest: s.KnownTimestamp(),
				arrived: UnknownArrival,
				last:    s.Segment == f.active(),
			})
		}
		return nil
	}
	if f.infos, err = f.retentionInfos(f.now); err != nil || !f.Config.Tiered {
		return err
	}
	f.local = slices.Clone(f.infos)
	return f.replaceFutureTimestamps(f.local, f.now)
}

// Len returns the number of segments. The last one is active.
func (f *Forecast) Len() int { return len(f.infos) }

// Find returns the index of the segment that contains an offset, or -1 if the offset is below all segments.
func (f *Forecast) Find(offset int64) int { return f.floor(offset) }

// Segment returns the segment with index i.
func (f *Forecast) Segment(i int) ForecastSegment {
	s := f.infos[i]
	return ForecastSegment{
		Base:    s.base,
		End:     s.end,
		Size:    s.size,
		Age:     s.age(),
		Corrupt: len(f.segments[i].CorruptRanges()) > 0,
	}
}

// An Expiry is the time from which a rule deletes a segment.
type Expiry struct {
	At   time.Time // not before the time of the Forecast
	Rule string    // a configuration key, or another reason
	End  int64     // the end of the last segment that is deleted at that time
}

// Expiry returns when total retention allows the deletion of segment i, provided that the high watermark has passed the
// segment by then. ok is false if time alone never allows it.
func (f *Forecast) Expiry(i int) (e Expiry, ok bool) {
	return f.expiry(i, func(c *Config, at time.Time) (int, string) {
		return expired(f.infos, c, f.LogStart, f.End, at)
	})
}

// DueWithoutTime returns the offset below which total retention deletes the segments whatever their timestamps.
func (f *Forecast) DueWithoutTime() int64 {
	timeless := f.Config
	timeless.RetentionMs = -1
	if count, _ := expired(f.infos, &timeless, f.LogStart, f.End, f.now); count > 0 {
		return f.infos[count-1].end
	}
	return 0
}

// LocalExpiry is like Expiry for the local copy of a tiered segment, provided that it has been uploaded by then.
func (f *Forecast) LocalExpiry(i int) (e Expiry, ok bool) {
	uploaded := max(min(f.TieredEnd+1, f.LastStable), f.infos[i].end)
	return f.expiry(i, func(c *Config, at time.Time) (int, string) {
		count, rule, _ := f.leavingDisk(f.local, c, uploaded, at)
		return count, rule
	})
}

func (f *Forecast) expiry(i int, rules func(*Config, time.Time) (count int, rule string)) (e Expiry, ok bool) {
	e.At, ok = FirstTime(f.now, func(at time.Time) bool {
		count, _ := rules(&f.Config, at)
		return count > i
	})
	if !ok {
		return e, false
	}
	count, rule := rules(&f.Config, e.At)
	e.Rule = rule
	e.End = f.infos[count-1].end

	// The rules name only the last one that applied, which may concern a later segment.
	timeless := f.Config
	timeless.RetentionMs, timeless.LocalRetentionMs = -1, -1
	if count, rule := rules(&timeless, e.At); count > i {
		e.Rule = rule
	}
	if f.infos[i].end <= f.LogStart {
		e.Rule = "log start offset"
	}
	return e, true
}

// NextRoll returns the conditions under which an append rolls the active segment: its timestamp is later than afterMs,
// or it has more than bytesLeft bytes. afterMs is math.MaxInt64 if the segment is empty.
func (l *Log) NextRoll() (afterMs, bytesLeft int64, err error) {
	c := l.config.Load()
	active := l.offsets.Load().active()
	afterMs = math.MaxInt64
	bytesLeft = max(int64(c.SegmentBytes)-active.Size(), 0)
	if active.Size() == 0 {
		return afterMs, bytesLeft, nil
	}
	var q rollInput
	if q.first, err = active.FirstTimestamp(); err != nil {
		return 0, 0, fmt.Errorf("%v: %w", l.partition, err)
	}
	l.mu.Lock()
	created := l.mu.created
	age := c.maxSegmentMs() - l.mu.jitterMs
	l.mu.Unlock()
	if !q.hasTimestamps() {
		q.first = created.UnixMilli()
	}
	// The limit keeps a large segment.ms from overflowing the sum.
	return q.first + min(age, math.MaxInt64-q.first), bytesLeft, nil
}
