package logview

import "github.com/gregor-kafka/gregor/internal/support/human"

const byCompaction = "compaction"

// compaction explains what cleanings do with the record.
func (x *explainer) compaction() {
	x.subject = "Compaction"
	c, r := x.Log.Compaction, x.Record
	switch {
	case r == nil:
	case c.CheckMs == 0:
		x.keeps = "the log cleaner is disabled"
		x.add("cleaner-disabled", "The log cleaner is disabled on the leader. Check log.cleaner.enable and log.cleaner.threads.")
	case c.Uncleanable:
		x.keeps = "compaction of the partition has stopped after an error"
		x.add("uncleanable", `Compaction of the partition has stopped after an error. The leader's log has the error, and "gregor topics clean" tries again.`)
	case x.Segment.Corrupt:
		x.keeps = "its segment has a corrupt range"
		x.add("corrupt-segment", "The record's segment has a quarantined range, and is not compacted until it is repaired.")
	case r.Unreadable:
		x.keeps = "its batch cannot be decoded"
		x.add("unreadable", "The record's batch cannot be decoded, so compaction copies it unchanged.")
	case r.Transaction == "undecided":
		x.keeps = "its transaction is undecided"
		x.add("kept-undecided", "Compaction keeps the records of an undecided transaction.")
	case r.Marker:
		x.marker()
	case r.Transaction == "aborted":
		x.add("aborted-removable", "The first cleaning that reaches an aborted record removes it.")
		x.schedule(byCompaction, x.cleaning(x.Cleaning))
	case r.Keyless:
		x.add("keyless", "The record has no key, so the first cleaning that reaches it removes it.")
		x.schedule(byCompaction, x.cleaning(x.Cleaning))
	case r.Key != nil: // nil if cleanup.policy has just changed
		x.keyed()
	}
}

// keyed explains a value or a tombstone.
func (x *explainer) keyed() {
	r, key := x.Record, x.Record.Key
	switch {
	case key.SupersededBy >= 0 && key.Open:
		x.add("superseded-if-committed", "The record at offset %d has the same key, and supersedes this one if its open transaction commits.", key.SupersededBy)
		x.cleaning(x.Cleaning)
	case key.SupersededBy >= 0:
		x.add("superseded", "The record at offset %d has the same key, and supersedes this one. A cleaning must reach both.", key.SupersededBy)
		x.schedule(byCompaction, x.cleaning(x.Cleaning))
	case key.GaveUpAt >= 0:
		x.keeps = "the search for a later record with its key gave up"
		x.add("search-gave-up", "No record before offset %d supersedes this one. The search gave up there, so a later record may, and compaction may remove this one sooner.", key.GaveUpAt)
	case !r.Tombstone:
		x.keeps = "it is the latest value of its key"
		x.add("latest-value", "The record is the latest value of its key. Compaction keeps it until another value or a tombstone is written for the key.")
	}
	switch {
	case !r.Tombstone:
	case !r.DeleteHorizon.IsZero():
		x.horizon("tombstone")
	case key.SupersededBy >= 0:
	case x.OldFormat && x.Offset < x.Log.Compaction.FirstDirty:
		x.keeps = "the tombstone has no delete horizon"
		x.add("old-tombstone", "The tombstone has no delete horizon, as in message formats v0 and v1. "+
			"A cleaning removes it once its segment is delete.retention.ms older than the newest clean segment.")
	default:
		ms := x.Log.Compaction.DeleteRetentionMs
		x.add("tombstone", "The record is a tombstone, and needs two cleanings. The first sets its delete horizon %s ahead (delete.retention.ms). "+
			"The second must start after that horizon.", FormatMs(ms))
		first := x.cleaning(x.Cleaning)
		if !x.keptForOthers("tombstone") {
			x.schedule(byCompaction, Window{Earliest: after(first.Earliest, ms)})
		}
	}
}

func (x *explainer) marker() {
	if !x.Record.DeleteHorizon.IsZero() {
		x.horizon("marker")
		return
	}
	x.keeps = "the marker has no delete horizon yet"
	x.add("marker-in-use", "A marker stays until no record of its transaction is left. A cleaning then sets its delete horizon %s ahead "+
		"(delete.retention.ms), and a cleaning after that horizon removes it.", FormatMs(x.Log.Compaction.DeleteRetentionMs))
	x.keptForOthers("marker")
}

// horizon explains a tombstone or a marker that has a delete horizon.
func (x *explainer) horizon(noun string) {
	horizon := x.Record.DeleteHorizon
	if horizon.After(x.Log.Now) {
		x.add("delete-horizon", "The %s stays until its delete horizon, %s. The first cleaning after that removes it.", noun, formatTime(horizon))
	} else {
		x.add("delete-horizon-passed", "The delete horizon of the %s, %s, has passed. The next cleaning removes it.", noun, formatTime(horizon))
	}
	switch {
	case x.keptForOthers(noun):
	case x.Cleaning != nil: // it is also superseded, and that cleaning has been explained
		x.schedule(byCompaction, x.HorizonCleaning.Window)
	default:
		x.schedule(byCompaction, x.cleaning(x.HorizonCleaning))
	}
}

// keptForOthers explains what keeps a tombstone or a marker beyond delete.retention.ms, and reports whether anything does.
func (x *explainer) keptForOthers(noun string) bool {
	lagging := x.Log.Compaction.OutOfSync
	if len(lagging) > 0 {
		x.keeps = "the " + noun + " waits for a replica that is out of sync"
		x.add("waits-for-replica", "No %s is removed while a replica is out of sync, because that replica may lack it. Out of sync: %s.", noun, brokers(lagging))
	}
	if x.UnseenRecords {
		x.keeps = "the " + noun + " follows records that cannot be compacted"
		x.add("waits-for-repair", "An earlier segment is corrupt or has an undecided transaction. Every later %s is kept until that is resolved.", noun)
	}
	return len(lagging) > 0 || x.UnseenRecords
}

// cleaning explains when a cleaning reaches an offset, and returns its window.
func (x *explainer) cleaning(next *Cleaning) Window {
	l, c := x.Log, x.Log.Compaction
	switch next.Limit {
	case LimitActive:
		x.keeps = "compaction waits for the active segment to roll"
		x.add("waits-for-roll", "Offset %d is in the active segment, which is never compacted. %s", next.Offset, x.roll())
	case LimitTransaction:
		x.keeps = "compaction waits for an open transaction"
		x.add("waits-for-transaction", "Compaction stops before the segment with offset %d, where a transaction is still open.", l.LastStable)
	case LimitHighWatermark:
		x.keeps = "compaction waits for the high watermark"
		x.add("waits-for-high-watermark", "Compaction stops before the segment with the high watermark, %d.", l.HighWatermark)
	case LimitMinLag:
		x.keeps = "min.compaction.lag.ms protects it"
		if next.Cleanable.IsZero() {
			x.add("min-lag", "min.compaction.lag.ms keeps compaction from offset %d for more than 200 years.", next.Offset)
		} else {
			x.add("min-lag", "min.compaction.lag.ms keeps compaction from offset %d until %s.", next.Offset, formatTime(next.Cleanable))
		}
	}
	switch ratio, limit := 100*c.DirtyRatio, 100*c.MinDirtyRatio; {
	case next.Cleanable.IsZero():
	case !next.Latest.IsZero() && next.Overdue:
		x.add("max-lag", "max.compaction.lag.ms starts a cleaning %s, whatever the dirty ratio.", next.Times())
	case !next.Latest.IsZero():
		x.add("cleaning-due", "The dirty ratio starts a cleaning %s, because it then exceeds min.cleanable.dirty.ratio (%.0f%%).", next.Times(), limit)
	case !next.Earliest.IsZero():
		x.add("later-cleaning", "The next cleaning comes too early. The one after it starts when the dirty ratio exceeds min.cleanable.dirty.ratio (%.0f%%) again.", limit)
	default:
		x.keeps = "compaction waits for more records to be written"
		more := ""
		if c.MissingBytes > 0 {
			more = " That takes " + human.Bytes(c.MissingBytes) + " more in rolled segments."
		}
		x.add("dirty-ratio", `The dirty ratio is %.0f%%, and a cleaning starts above %.0f%% (min.cleanable.dirty.ratio).%s "gregor topics clean" starts one now.`, ratio, limit, more)
	}
	if c.Running != nil {
		x.add("cleaning-running", "A cleaning is running and is %.0f%% done.", 100*c.Running.Done)
	}
	return next.Window
}
