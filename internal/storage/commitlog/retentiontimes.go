package commitlog

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// The first use of a segment's largest timestamp reads the ends of three files, unless a clean shutdown has stored it.

// unreadTimestamp stands for a timestamp that retention does not need. It never makes a segment expire.
const unreadTimestamp = math.MaxInt64

// retentionSizes describes the segments without their timestamps. It reads nothing.
func (o *Offsets) retentionSizes() []retentionInfo {
	list := make([]retentionInfo, len(o.segments))
	for i, s := range o.segments {
		list[i] = retentionInfo{
			base:    s.BaseOffset(),
			end:     o.End,
			size:    s.Size(),
			largest: unreadTimestamp,
			arrived: UnknownArrival,
			last:    i == len(o.segments)-1,
		}
		if i > 0 {
			list[i-1].end = s.BaseOffset()
		}
	}
	return list
}

// retentionInfos describes the segments with all their timestamps and arrivals.
func (o *Offsets) retentionInfos(now time.Time) (list []retentionInfo, err error) {
	list = o.retentionSizes()
	for i := range list {
		list[i].largest, err = o.retentionTimestamp(i)
		if err == nil {
			list[i].arrived, err = o.arrival(i, now)
		}
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// retentionInfosAt is retentionInfos for a check that deletes segments. A segment whose timestamp is not confirmed
// counts as written now, so that no time limit deletes it; see ConfirmExpired.
func (o *Offsets) retentionInfosAt(c *Config, now time.Time) ([]retentionInfo, error) {
	return o.retentionInfosWith(c, now, func(i int) (int64, error) {
		confirmed := o.segments[i].TimestampConfirmed() // first, because a confirmation can raise the timestamp
		largest, err := o.retentionTimestamp(i)
		if !confirmed {
			largest = max(largest, now.UnixMilli())
		}
		return largest, err
	})
}

// ConfirmExpired loads the timestamps that DeleteOldSegments needs, and confirms those that are past a time limit. It
// may read whole segments, so the caller must hold no lock. DeleteOldSegments reports a timestamp that cannot be
// loaded. A failed confirmation is only logged, so that the other retention rules still apply.
func (l *Log) ConfirmExpired(now time.Time) { l.confirmExpired(l.limitsInEffect(l.config.Load()), now) }

func (l *Log) confirmExpired(c *Config, now time.Time) {
	o := l.offsets.Load()
	_, _ = o.retentionInfosWith(c, now, func(i int) (int64, error) {
		s := o.segments[i]
		largest, err := o.retentionTimestamp(i)
		if err != nil || !c.pastTimeLimit(now.UnixMilli()-largest) {
			return largest, err
		}
		// A time index with too low a timestamp would otherwise make retention delete records that have not expired.
		_, err = s.ConfirmedTimestamp()
		if err == nil {
			return o.retentionTimestamp(i)
		}
		// The error is expected if the log has failed or was closed, or if the segment has left it.
		if l.Failed() == nil && slices.Contains(l.offsets.Load().segments, s) {
			l.logger.Warn("cannot read the timestamps of a segment; retention by time keeps it until a read succeeds; check the disk",
				"partition", l.partition,
				"segment", s.BaseOffset(),
				"err", err)
		}
		return unreadTimestamp, nil
	})
}

// pastTimeLimit reports whether an age exceeds retention.ms, or local.retention.ms in a tiered log.
func (c *Config) pastTimeLimit(ageMs int64) bool {
	localMs, _ := c.LocalRetention()
	pastTotal := c.RetentionMs >= 0 && ageMs > c.RetentionMs
	pastLocal := c.Tiered && localMs >= 0 && ageMs > localMs
	return pastTotal || pastLocal
}

// retentionInfosWith describes the segments for one check. Unless the log is tiered, it calls timestamp only for the
// segments whose timestamps are past retention.ms, and for the first one after them. It reads only the arrivals of the
// former.
func (o *Offsets) retentionInfosWith(
	c *Config,
	now time.Time,
	timestamp func(i int) (int64, error),
) (list []retentionInfo, err error) {
	list = o.retentionSizes()
	byOtherRules := 0
	if !c.Tiered {
		// Without a time limit, no timestamp is needed.
		if !c.Delete || c.RetentionMs < 0 {
			return list, nil
		}
		// No timestamp is read yet, so this counts the segments that the log start offset and retention.bytes delete.
		byOtherRules, _ = expired(list, c, o.LogStart, o.HighWatermark, now)
	}
	for i := byOtherRules; i < len(list); i++ {
		list[i].largest, err = timestamp(i)
		if err != nil {
			return nil, err
		}
		pastRetention := list[i].age().timestampsExpired(c.RetentionMs, now)
		// Retention stops at the first segment that it keeps. Local retention has its own limits, and may go further.
		if !pastRetention && !c.Tiered {
			break
		}
		if pastRetention {
			list[i].arrived, err = o.arrival(i, now)
		}
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// LoadTimestamps reads the largest timestamps that are not known yet, so that a lookup by time need not. It takes no
// lock of the log, and ends early if stop returns true. It ignores errors, because the next use of a timestamp reports
// them.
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

// ExpiredUnder returns the offset to which retention would raise the log start with other settings, or 0 if it would
// delete nothing. It considers only local segments. It may read whole segments, so the caller must hold no lock.
func (l *Log) ExpiredUnder(c *Config, now time.Time) (int64, error) {
	c = l.limitsInEffect(c)
	l.confirmExpired(c, now)
	o := l.offsets.Load()
	infos, err := o.retentionInfosAt(c, now)
	if err != nil {
		return 0, fmt.Errorf("%v: %w", l.partition, err)
	}
	limits := *c
	if o.hasRemoteOnly() { // as in expireTiered
		limits.RetentionMs = -1
	}
	count, _ := expired(infos, &limits, o.LogStart, o.HighWatermark, now)
	if count == 0 {
		return 0, nil
	}
	return infos[count-1].end, nil
}
