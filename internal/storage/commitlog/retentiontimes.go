package commitlog

import (
	"math"
	"time"
)

// The first use of a segment's largest timestamp reads the ends of three files, unless a clean shutdown has stored it.

// unreadTimestamp stands for a timestamp that retention does not need. It never makes a segment expire.
const unreadTimestamp = math.MaxInt64

// retentionSizes describes the segments without their timestamps. It reads nothing.
func (o *Offsets) retentionSizes() []retentionInfo {
	list := make([]retentionInfo, len(o.segments))
	for i, s := range o.segments {
		list[i] = retentionInfo{base: s.BaseOffset(), end: o.End, size: s.Size(), largest: unreadTimestamp, last: i == len(o.segments)-1}
		if i > 0 {
			list[i-1].end = s.BaseOffset()
		}
	}
	return list
}

// retentionInfos describes the segments with all their timestamps.
func (o *Offsets) retentionInfos() (list []retentionInfo, err error) {
	list = o.retentionSizes()
	for i := range list {
		list[i].largest, err = o.retentionTimestamp(i)
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// retentionInfosAt is retentionInfos for one check. Unless the log is tiered, it reads only the timestamps of the segments
// that retention.ms deletes, and of the first one that it keeps.
func (o *Offsets) retentionInfosAt(c *Config, now time.Time) (list []retentionInfo, err error) {
	if c.Tiered {
		return o.retentionInfos()
	}
	list = o.retentionSizes()
	if !c.Delete || c.RetentionMs < 0 {
		return list, nil
	}
	byOtherRules, _ := expired(list, c, o.LogStart, o.HighWatermark, now)
	for i := byOtherRules; i < len(list); i++ {
		list[i].largest, err = o.retentionTimestamp(i)
		if err != nil {
			return nil, err
		}
		if now.UnixMilli()-list[i].largest <= c.RetentionMs {
			break
		}
	}
	return list, nil
}

// LoadTimestamps reads the largest timestamps that are not known yet, so that a lookup by time need not. It takes no lock
// of the log, and ends early if stop returns true. It ignores errors, because the next use of a timestamp reports them.
func (l *Log) LoadTimestamps(stop func() bool) {
	for _, s := range l.offsets.Load().segments {
		if stop() || l.Failed() != nil {
			return
		}
		if s.Size() > 0 && s.KnownTimestamp() == 0 {
			_, _, _ = s.MaxTimestamp()
		}
	}
}
