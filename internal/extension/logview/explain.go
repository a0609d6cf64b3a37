package logview

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A State says whether a log has a record at an offset.
type State string

// The states of an offset.
const (
	Present   State = "present"
	Corrupt   State = "quarantined"
	Deleted   State = "deleted"   // below the log start offset
	Compacted State = "compacted" // in a gap of the log
	Unwritten State = "unwritten"
)

// An Explanation says why a record is still in a log, and when it will be removed.
type Explanation struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"`
	Now       time.Time `json:"now"`

	State   State  `json:"state"`
	Summary string `json:"summary"`
	Rule    string `json:"rule,omitempty"` // what removes the record first: a key of retention, or "compaction"
	Window

	Record  *Record  `json:"record,omitempty"` // nil unless it was read from the leader's disk
	Segment *Segment `json:"segment,omitempty"`
	Local   *Removal `json:"localCopy,omitempty"` // in a tiered log, when the record leaves the leader's disk
	Reasons []Reason `json:"reasons"`
}

// A Reason is one fact that keeps a record, or that will remove it.
type Reason struct {
	Subject string `json:"subject"` // Record, Retention, Compaction or Tiering
	Code    string `json:"code"`    // stable, for programs
	Text    string `json:"text"`
}

// A Record has the properties of a record that determine its lifetime.
type Record struct {
	Timestamp   time.Time `json:"timestamp,omitzero"`
	Transaction string    `json:"transaction,omitempty"` // committed, aborted, open or undecided
	ProducerID  int64     `json:"producerId"`            // -1 if there is none
	Marker      bool      `json:"marker,omitempty"`
	Keyless     bool      `json:"keyless,omitempty"`
	Tombstone   bool      `json:"tombstone,omitempty"` // has a key and a null value
	Unreadable  bool      `json:"unreadable,omitempty"`

	DeleteHorizon time.Time  `json:"deleteHorizon,omitzero"`
	Key           *KeySearch `json:"keySearch,omitempty"` // only in a compacted log
}

// A KeySearch is the result of the search for a record that supersedes another.
type KeySearch struct {
	SupersededBy int64 `json:"supersededBy"`   // an offset, or -1
	Open         bool  `json:"open,omitempty"` // the transaction of that record is open
	GaveUpAt     int64 `json:"gaveUpAt"`       // the offset at which the search reached its limit, or -1
}

// Facts are the input of Explain. For an offset outside the log, only Log and Offset are needed.
type Facts struct {
	Log    *Log
	Offset int64

	Segment Segment
	Holder  Segment   // the segment with the newest timestamp among those that must expire for the record to expire
	Arrived time.Time // the latest arrival among those segments
	Removal Removal
	Local   *Removal

	Record      *Record
	OldFormat   bool         // the record is a message in format v0 or v1
	Missing     bool         // the local segment has no record with the offset
	Quarantined *Quarantined // the range that contains the offset

	// Cleaning is the first that can remove the record, or give it a delete horizon. HorizonCleaning is the first after
	// its delete horizon.
	Cleaning, HorizonCleaning *Cleaning

	// UnseenRecords means that a cleaning cannot compact some earlier records, and so keeps all later tombstones.
	UnseenRecords bool
}

// A Cleaning predicts the cleaning that reaches an offset.
type Cleaning struct {
	Offset    int64
	Limit     string    // what keeps cleanings from the offset now, or ""
	Cleanable time.Time // when the limit ends, if it depends only on time
	Window
	Overdue bool // max.compaction.lag.ms causes it, and not the dirty ratio
}

// An explainer builds an Explanation.
type explainer struct {
	*Facts
	out     Explanation
	subject string // of the reasons that are added
	keeps   string // why nothing is scheduled, for the summary
}

func (x *explainer) add(code, format string, args ...any) {
	x.out.Reasons = append(x.out.Reasons, Reason{x.subject, code, fmt.Sprintf(format, args...)})
}

// schedule records that a rule removes the record within a window. The first removal counts.
func (x *explainer) schedule(rule string, w Window) {
	if !w.Earliest.IsZero() && (x.out.Earliest.IsZero() || w.Earliest.Before(x.out.Earliest)) {
		x.out.Earliest, x.out.Rule = w.Earliest, rule
	}
	if !w.Latest.IsZero() && (x.out.Latest.IsZero() || w.Latest.Before(x.out.Latest)) {
		x.out.Latest = w.Latest
	}
}

// Explain returns the explanation for some facts, without the topic and the partition.
func Explain(f *Facts) *Explanation {
	x := explainer{Facts: f, subject: "Record", out: Explanation{Offset: f.Offset, Now: f.Log.Now, State: Present}}
	if x.absence() {
		return &x.out
	}
	x.out.Record, x.out.Segment, x.out.Local = f.Record, &f.Segment, f.Local
	x.record()
	x.retention()
	if f.Log.Compaction != nil && f.Quarantined == nil {
		x.compaction()
	}
	if f.Log.Tier != nil {
		x.tiering()
	}
	x.summarize()
	return &x.out
}

// absence explains an offset without a record, and reports whether it is one.
func (x *explainer) absence() bool {
	switch l := x.Log; {
	case x.Offset < l.LogStart:
		x.out.State, x.out.Summary = Deleted, "The record has been deleted."
		x.add("below-log-start", "The log starts at offset %d. Retention or a DeleteRecords request has removed the earlier records.", l.LogStart)
	case x.Offset < l.HiddenBelow:
		x.out.State, x.out.Summary = Deleted, "The record has been deleted, but can still be brought back."
		x.add("in-grace-period", "A changed setting has deleted the records before offset %d. During their grace period, "+
			"gregor topics undelete-records brings them back.", l.HiddenBelow)
	case x.Offset >= l.End:
		x.out.State, x.out.Summary = Unwritten, "The record has not been written yet."
		x.add("beyond-log-end", "The next record gets offset %d.", l.End)
	case x.Missing && x.Quarantined == nil:
		x.out.State, x.out.Summary = Compacted, "Compaction has removed the record."
		if l.Compaction == nil {
			x.out.Summary = "The log has no record with this offset."
			x.add("gap", "The offset is in a gap of the log. The topic is not compacted now, but it may have been earlier.")
		} else {
			x.add("gap", "The offset is in a gap of the log. Compaction never reuses the offsets of the records that it removes.")
		}
	default:
		return false
	}
	return true
}

// record explains what keeps consumers from seeing the record.
func (x *explainer) record() {
	l, r := x.Log, x.Record
	if q := x.Quarantined; q != nil {
		x.out.State = Corrupt
		x.add("quarantined", "The leader's copy of %s is corrupt and quarantined, so reads fail. "+
			"The bytes stay until the segment is repaired from another replica or deleted.", Offsets(q.Start, q.End))
	}
	if x.Offset >= l.HighWatermark {
		x.add("not-replicated", "The record is not below the high watermark, %d. Consumers cannot read it yet, and a change of leader may discard it.", l.HighWatermark)
	}
	switch {
	case r == nil:
	case r.Marker:
		x.add("marker", "This is the marker of a transaction that producer %d has %s. Consumers never see markers.", r.ProducerID, r.Transaction)
	case r.Transaction == "aborted":
		x.add("aborted", "Producer %d has aborted the record's transaction. Consumers with read_committed skip the record, but an abort deletes nothing.", r.ProducerID)
	case r.Transaction == "open":
		x.add("open-transaction", "The record's transaction, of producer %d, is still open. Consumers with read_committed stop at offset %d.", r.ProducerID, l.LastStable)
	case r.Transaction == "undecided":
		x.add("undecided", `The marker of the record's transaction is corrupt or lost. Resolve the transaction with "gregor topics decide".`)
	}
}

func (x *explainer) retention() {
	x.subject = "Retention"
	limits, r := &x.Log.Retention, &x.Removal
	switch {
	case !limits.Enabled:
		x.keeps = "cleanup.policy does not include delete"
		x.add("no-retention", "cleanup.policy does not include delete, so retention.ms and retention.bytes do not apply.")
		return
	case limits.Ms < 0 && limits.Bytes < 0:
		x.keeps = "retention is unlimited"
		x.add("unlimited", "retention.ms and retention.bytes are both unlimited.")
		return
	case r.WaitsFor == ForMetadata:
		x.keeps = "the leader has not loaded the remote log metadata yet"
		x.add("metadata", "Retention waits until the leader has loaded the remote log metadata.")
		return
	}
	if r.Rule != BySize {
		x.retentionByTime()
	}
	if r.Due.After(x.Log.Now) && x.mayBeMerged() {
		x.add("merge", "A cleaning may merge the record's segment with newer ones, which postpones its expiry.")
		r.Latest = time.Time{}
	}
	x.schedule(r.Rule, r.Window)
	switch segment := Offsets(r.Base, x.Segment.End); {
	case r.Rule == BySize:
		x.add("size-exceeded", "The partition has %s, and still has retention.bytes (%s) without the record's segment, %s.",
			human.Bytes(x.Log.Bytes), human.Bytes(limits.Bytes), segment)
	case r.MissingBytes > 0:
		x.keeps = "retention.bytes deletes it only after " + human.Bytes(r.MissingBytes) + " more are written"
		x.add("size", "retention.bytes deletes a segment once the later segments have %s. That takes %s more after the record's segment, %s.",
			human.Bytes(limits.Bytes), human.Bytes(r.MissingBytes), segment)
	}
	if x.Segment.Active {
		x.add("active-segment", "The record is in the active segment, so each further record postpones its deletion until the segment rolls. %s", x.roll())
	}
	switch r.WaitsFor {
	case ForHighWatermark:
		x.add("high-watermark", "Retention keeps a segment until the high watermark has passed it. The high watermark is %d, and the segment ends at %d.", x.Log.HighWatermark, x.Segment.End)
	case ForClock:
		x.keeps = "the leader deletes nothing by time until its clock agrees with those of the other nodes"
		x.add("clock", "The leader deletes nothing by time, because its clock is far ahead of those of the other nodes, or it has not compared them yet.")
	case ForUpload:
		x.add("upload-first", "retention.bytes deletes the segment once it has been uploaded.")
	}
	x.retentionCheck()
}

// mayBeMerged reports whether a cleaning that needs no further writes could join the record's segment with a later one.
func (x *explainer) mayBeMerged() bool {
	c, segments := x.Log.Compaction, x.Log.Segments
	if c == nil || c.CheckMs == 0 || len(segments) == 0 || x.Segment.End >= segments[len(segments)-1].Base {
		return false
	}
	return c.Due || c.Running != nil || !c.OverdueAt.IsZero() || c.Limit != LimitActive
}

func (x *explainer) retentionByTime() {
	ms, now, holder := x.Log.Retention.Ms, x.Log.Now, &x.Holder
	switch due := x.Removal.Due; {
	case ms < 0:
		x.add("no-time-limit", "retention.ms is unlimited.")
		return
	case due.IsZero():
		x.keeps = "retention.ms does not expire it within 200 years"
		x.add("time", "retention.ms is %s, and does not expire the record's segment within 200 years.", FormatMs(ms))
	case due.After(now):
		x.add("time", "retention.ms is %s. The record's segment, %s, expires at %s.", FormatMs(ms), Offsets(x.Segment.Base, x.Segment.End), formatTime(due))
	default:
		x.add("expired", "retention.ms is %s, and the record's segment, %s, has expired.", FormatMs(ms), Offsets(x.Segment.Base, x.Segment.End))
		return
	}
	stayMs := x.Log.Retention.StayMs
	if r := x.Removal; x.Log.Tier != nil && r.Rule == ByTime && !x.Segment.Remote && r.Earliest.After(r.Due) {
		x.add("stay-after-upload", "A remote segment also stays for %s after its upload, which follows the roll. "+
			"If the segment rolls earlier or cannot be uploaded, it can be deleted before the predicted time.", FormatMs(stayMs))
	}
	byTimestamps := after(holder.Newest, ms)
	if !byTimestamps.IsZero() && after(x.Arrived, stayMs).Sub(byTimestamps) >= time.Second {
		x.add("arrival", "Whatever its timestamps, a segment stays for %s after the broker got its last record, and keeps all later ones. Here that counts from %s. "+
			"The timestamps alone expire at %s.", FormatMs(stayMs), formatTime(x.Arrived), formatTime(byTimestamps))
		return
	}
	code, future := "newer-timestamp", ""
	if holder.Newest.After(now) {
		code, future = "future-timestamp", ", which is in the future"
	}
	switch {
	case holder.End <= x.Segment.Base && holder.Newest.After(x.Segment.Newest):
		x.add(code+"-earlier", "Segments are deleted in order. An earlier segment, %s, has the newer timestamp %s%s.", Offsets(holder.Base, holder.End), formatTime(holder.Newest), future)
	case future != "" || x.Record == nil || holder.Newest.Sub(x.Record.Timestamp) >= time.Second:
		x.add(code, "A segment expires as a whole, by its newest timestamp. That is %s%s.", formatTime(holder.Newest), future)
	}
}

func (x *explainer) retentionCheck() {
	switch l := x.Log; {
	case x.Removal.Due.IsZero():
	case l.Tier != nil && x.Segment.Remote:
		x.add("check-interval", "Remote retention runs every %s (remote.log.manager.task.interval.ms).", FormatMs(l.Tier.CheckMs))
	case l.Retention.CheckMs > 0:
		x.add("check-interval", "Retention runs every %s (%s).", FormatMs(l.Retention.CheckMs), l.Retention.CheckKey)
	default:
		x.keeps = "retention does not run on the leader"
		x.add("no-checks", "Retention does not run for this partition. Check %s.", l.Retention.CheckKey)
	}
}

// roll says when the active segment rolls.
func (x *explainer) roll() string {
	switch r := x.Log.Roll; {
	case r.After.IsZero():
		return fmt.Sprintf("It rolls after %s more.", human.Bytes(r.BytesLeft))
	case r.After.Before(x.Log.Now):
		return "It is old enough to roll, but rolls only when the next record is written."
	default:
		return fmt.Sprintf("It rolls after %s more, or when a record is written after %s.", human.Bytes(r.BytesLeft), formatTime(r.After))
	}
}

func (x *explainer) tiering() {
	x.subject = "Tiering"
	t, local := x.Log.Tier, x.Local
	switch {
	case !x.Segment.Local:
		x.add("remote-only", "The record is only in remote storage. It was not read, so its timestamp and its transaction are not shown.")
		if t.ReadProblem != "" {
			x.add("remote-unreadable", "In this partition, %s. The cluster's health has the cause.", t.ReadProblem)
		}
		return
	case x.Segment.Remote:
		x.add("both-tiers", "The record is on the leader's disk and in remote storage.")
	default:
		x.add("upload-pending", "The record is not in remote storage yet, and stays on the disks until it is uploaded or expires. Next upload: %s.", t.Upload)
	}
	switch {
	case local == nil:
	case local.Earliest.After(x.Log.Now) || !local.Latest.IsZero():
		x.add("local-retention", "The leader deletes its local copy %s (%s).", local.Times(), local.Rule)
	case !local.Earliest.IsZero():
		x.add("local-retention", "The leader deletes its local copy at the first retention check after the upload (%s).", local.Rule)
	case local.MissingBytes > 0:
		x.add("local-size", "The leader deletes its local copy after %s more (local.retention.bytes).", human.Bytes(local.MissingBytes))
	default:
		x.add("local-unlimited", "Local retention does not delete the local copy.")
	}
}

func (x *explainer) summarize() {
	out, now := &x.out, x.Log.Now
	actor, verb := "Retention", "deletes"
	if out.Rule == byCompaction {
		actor, verb = "Compaction", "removes"
	}
	switch {
	case out.Earliest.IsZero():
		out.Summary = "No removal is scheduled: " + x.keeps + "."
	case out.Latest.IsZero() && !out.Earliest.After(now) && out.Rule != byCompaction:
		out.Summary = "Retention is due, but waits for the " + x.Removal.WaitsFor + "."
	case out.Latest.IsZero() && !out.Earliest.After(now):
		out.Summary = "A later cleaning removes the record."
	default:
		out.Summary = fmt.Sprintf("%s %s the record %s.", actor, verb, out.When(now))
	}
	if out.State == Corrupt {
		out.Summary = "The record is corrupt. " + out.Summary
	}
}
