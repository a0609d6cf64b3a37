package commitlog

import (
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// Values of the tiering keys that stand for another key.
const (
	AsTotalRetention = -2 // in local.retention.ms and local.retention.bytes
	AsLocalRetention = -1 // in remote.copy.lag.ms and remote.copy.lag.bytes
)

// LocalRetention returns the limits of a tiered log's local segments. A negative value is no limit.
func (c *Config) LocalRetention() (ms, bytes int64) {
	ms = orElse(c.LocalRetentionMs, AsTotalRetention, c.RetentionMs)
	bytes = orElse(c.LocalRetentionBytes, AsTotalRetention, c.RetentionBytes)
	return ms, bytes
}

// copyLag returns how long uploads are delayed. A negative value is no limit.
func (c *Config) copyLag() (ms, bytes int64) {
	ms, bytes = c.LocalRetention()
	return orElse(c.CopyLagMs, AsLocalRetention, ms), orElse(c.CopyLagBytes, AsLocalRetention, bytes)
}

func orElse(value, unset, other int64) int64 {
	if value == unset {
		return other
	}
	return value
}

// expireTiered applies total retention to the local segments of a tiered log by raising its log start, whether or not
// they are uploaded, so that the disk does not fill while the store is down (KAFKA-19952). While older records are
// remote, only retention.bytes applies: a local segment with old timestamps must not expire the records before it.
// The log start is stored in any case, because the segments that are deleted next no longer show it.
func (l *Log) expireTiered(c Config, now time.Time) error {
	o := l.offsets.Load()
	infos, err := o.retentionInfosAt(&c, now)
	if err != nil {
		return fmt.Errorf("%v: %w", l.partition, err)
	}
	if o.hasRemoteOnly() { // raising the log start would also expire the remote records, whose age is unknown here
		c.RetentionMs = -1
	}
	start := o.LogStart
	count, reason := expired(infos, &c, o.LogStart, o.HighWatermark, now)
	l.noteLate(o, infos, count, &c, now)
	if count > 0 && infos[count-1].end > start { // count includes segments that are already below the log start
		start = infos[count-1].end
		first := max(l.TieredEnd()+1, o.LogStart)
		if first < start && !c.CopyDisabled { // with copying disabled, no upload is expected
			l.logger.Info("retention expires records that are not known to be in remote storage",
				"partition", l.partition,
				"first", first,
				"end", start,
				"reason", reason)
		}
	}
	return l.IncrementLogStart(start)
}

// expiredLocally returns how many of the oldest segments of a tiered log to delete: those below the log start, and
// those beyond local retention that end at or below uploaded. roll is true if only the active segment is left and it
// is beyond local retention too, because it cannot be uploaded before it is sealed.
func expiredLocally(
	segments []retentionInfo,
	c *Config,
	logStart, uploaded int64,
	now time.Time,
) (count int, reason string, roll bool) {
	used := func(s retentionInfo) bool { return !s.isUnusedActive() }
	for count < len(segments) && segments[count].end <= logStart && used(segments[count]) {
		count, reason = count+1, "log start offset"
	}
	ms, bytes := c.LocalRetention()
	due, rule := count, ""
	if n := beyondSize(segments[due:], bytes, used); n > 0 {
		due, rule = due+n, "local.retention.bytes"
	}
	// No record is lost with a local copy, so the arrival does not count. A backfill thus leaves the disk early.
	if n := beyondTime(segments[due:], ms, now, Age.timestampsExpired, used); n > 0 {
		due, rule = due+n, "local.retention.ms"
	}
	// A segment that is due but not uploaded has the only copy of its records.
	for count < due && segments[count].end <= uploaded {
		count, reason = count+1, rule
	}
	activeIsDue := count < due && segments[count].last
	return count, reason, activeIsDue && !c.CopyDisabled // without uploads, a roll would free nothing
}

// LimitLocalRetention makes local retention call limit before it deletes uploaded segments. limit receives the offset
// after them, and returns the offset below which records may leave the disk. It must not block or call the log.
func (l *Log) LimitLocalRetention(limit func(wanted int64) int64) {
	l.retentionState().localLimit.Store(&limit)
}

// planLocalRetention applies local retention to the log, and keeps the producer state that the deletion would lose.
func (l *Log) planLocalRetention(
	o *Offsets,
	infos []retentionInfo,
	c *Config,
	now time.Time,
) (count int, reason string, roll bool, err error) {
	if err := o.replaceFutureTimestamps(infos, now); err != nil {
		return 0, "", false, err
	}
	// The records of an open transaction stay on the disk, even if another replica has uploaded them.
	uploaded := min(l.TieredEnd()+1, o.LastStable)
	limit := l.retentionState().localLimit.Load()
	count, reason, roll = o.leavingDisk(infos, c, uploaded, now)
	if o.active().Size() < ordinarySize && l.isRemoteFull(c) {
		roll = false // it would free little of the disk, and make one more remote segment at each check
	}
	if limit != nil && count > 0 {
		count, reason, _ = o.leavingDisk(infos, c, min(uploaded, (*limit)(infos[count-1].end)), now)
	}
	if invariant.Enabled() {
		invariant.Assert(o.checkLocalDeletion(infos[:count], uploaded))
	}
	// If all segments are deleted, the roll writes the snapshot for the new one.
	deletesSome := count > 0 && count < len(infos)
	if deletesSome && o.LogStart < infos[count].base { // some of the deleted records stay in the log, as remote ones
		err = l.keepProducers(o, count)
	}
	return count, reason, roll, err
}

// replaceFutureTimestamps makes a segment whose largest timestamp is in the future count by the time of its file, or it
// would keep all later segments on the disk (KAFKA-20609).
func (o *Offsets) replaceFutureTimestamps(infos []retentionInfo, now time.Time) error {
	for i := range infos {
		if infos[i].largest > now.UnixMilli() {
			modified, err := o.segments[i].ModTime()
			if err != nil {
				return err
			}
			infos[i].largest = modified.UnixMilli()
		}
	}
	return nil
}

// leavingDisk is expiredLocally with one more rule. An uploaded segment that has become corrupt is deleted early, with
// those before it, so that reads use its intact copy in remote storage.
func (o *Offsets) leavingDisk(
	infos []retentionInfo,
	c *Config,
	uploaded int64,
	now time.Time,
) (count int, reason string, roll bool) {
	count, reason, roll = expiredLocally(infos, c, o.LogStart, uploaded, now)
	// The active segment, which is the last, has not been uploaded.
	for i := count; i+1 < len(infos) && infos[i].end <= uploaded; i++ {
		if len(o.segments[i].CorruptRanges()) > 0 {
			count, reason = i+1, "corrupt, and intact in remote storage"
		}
	}
	return count, reason, roll
}

// keepProducers makes sure that the producer snapshot at segments[i] is on disk. Once the segments before it are
// deleted, only that snapshot knows the transactions that begin in remote records. The caller must hold l.files.
func (l *Log) keepProducers(o *Offsets, i int) error {
	base := o.segments[i].BaseOffset()
	snapshots := l.snapshotsNow()
	state, err := snapshots.Read(base)
	if err != nil {
		return err
	}
	// A missing or corrupt snapshot can be rebuilt only now, while the segments before it exist.
	if state == nil || !slices.Contains(snapshots.Offsets, base) {
		recorded := l.txns.Recorded().List()
		state, err = producer.Replay(&snapshots, o.segments[:i], recorded, o.segments[0].BaseOffset(), base)
		if err != nil {
			return err
		}
		l.mu.Lock()
		if err = l.usableLocked(); err == nil {
			err = l.mu.snapshots.Restore(state)
		}
		l.mu.Unlock()
	}
	if err == nil {
		err = producer.SyncSnapshot(l.fs, snapshots.Path(base))
	}
	if vfs.IsFull(err) { // the deletion is the remedy for a full disk
		return nil
	}
	return err
}
