package inspect

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/tier"
)

// describeRetention predicts the deletion of the oldest segment, and of the oldest local one.
func (s *snapshot) describeRetention() {
	c, v := &s.local.Config, &s.view
	v.Retention = logview.Retention{Enabled: c.Delete, Ms: c.RetentionMs, Bytes: c.RetentionBytes, CheckKey: "log.retention.check.interval.ms"}
	v.Retention.StayMs = max(commitlog.MinimumStay(c.RetentionMs), 0)
	if !c.Compact {
		s.nextCheck, s.checkEvery = s.o.Logs.RetentionSchedule()
	} else if s.checkEvery, v.Retention.CheckKey = s.o.Cleaner.Interval(), "log.cleaner.backoff.ms"; s.checkEvery == 0 {
		v.Retention.CheckKey = "log.cleaner.enable and log.cleaner.threads"
	}
	v.Retention.CheckMs = s.checkEvery.Milliseconds()

	holdsFrom := v.LogStart
	if first := v.Segments[0]; first.Bytes > 0 || !first.Active {
		v.Retention.Next = new(s.removal(&place{segment: first, holder: first, arrived: first.Arrived, local: s.local.Find(first.Base), bytesAfter: v.Bytes - first.Bytes}))
		holdsFrom = s.dueWithoutTime()
	}
	if c.Delete && c.RetentionMs >= 0 {
		logview.SetExpiry(v.Segments, holdsFrom, v.Retention)
	}
	if v.Tier != nil && v.LocalBytes > 0 {
		v.Tier.NextLocal = s.localRemoval(0)
	}
}

// dueWithoutTime returns the offset below which the next checks delete segments whatever their timestamps.
func (s *snapshot) dueWithoutTime() int64 {
	return max(s.view.LogStart, s.remoteDueBySize, s.local.DueWithoutTime())
}

// A place is the position of a record among the segments.
type place struct {
	segment    logview.Segment // the one whose deletion removes the record: in a tiered log, the remote one if there is one
	holder     logview.Segment // see logview.Facts
	arrived    time.Time       // likewise
	local      int             // the index of the local segment with the record, or -1
	bytesAfter int64           // of the later segments
}

// locate finds the place of an offset in the log.
func (s *snapshot) locate(offset int64) *place {
	p, from := &place{local: s.local.Find(offset)}, s.dueWithoutTime()
	var end int64
	visit := func(segment logview.Segment) {
		end = segment.End
		if segment.Base > offset {
			p.bytesAfter += segment.Bytes
			return
		}
		p.segment = segment
		if segment.End > from && !segment.Newest.Before(p.holder.Newest) {
			p.holder = segment
		}
		if segment.End > from {
			p.arrived = later(p.arrived, segment.Arrived)
		}
	}
	if s.remote != nil {
		s.remote.Walk(func(r tier.ForecastSegment) { visit(remoteSegment(r)) })
	}
	for i := range s.local.Len() {
		if segment := s.localSegment(i); segment.End > end {
			visit(segment)
		}
	}
	if p.local >= 0 {
		p.segment.Local, p.segment.Corrupt = true, s.local.Segment(p.local).Corrupt
	}
	return p
}

// removal predicts when total retention deletes the segment at a place.
func (s *snapshot) removal(p *place) logview.Removal {
	r, c := logview.Removal{Base: p.segment.Base, End: p.segment.End}, &s.local.Config
	if c.Delete && c.RetentionBytes >= 0 {
		r.MissingBytes = max(c.RetentionBytes-p.bytesAfter, 0)
	}
	var e commitlog.Expiry
	var expires bool
	if p.local >= 0 {
		e, expires = s.local.Expiry(p.local)
	}
	switch {
	case expires && (s.view.Tier == nil || e.Rule != logview.ByTime): // a tiered log applies these rules to its local segments too
		r.Rule, r.Due, r.End, r.Window = e.Rule, e.At.UTC(), max(e.End, r.End), s.localWindow(e.At)
	case s.view.Tier == nil:
	case s.remote == nil:
		r.WaitsFor = logview.ForMetadata
	default:
		s.tieredRemoval(&r, p)
	}
	if !r.Due.IsZero() && p.segment.End > s.view.HighWatermark {
		r.WaitsFor = logview.ForHighWatermark
		if !r.Due.After(s.now) {
			r.Window = logview.Window{Earliest: r.Due}
		}
	}
	if r.Rule == logview.ByTime && !s.log.TrustsClock() {
		r.WaitsFor, r.Window = logview.ForClock, logview.Window{}
	}
	return r
}

// tieredRemoval predicts when remote retention moves the log start offset past a segment.
func (s *snapshot) tieredRemoval(r *logview.Removal, p *place) {
	c, wait := &s.local.Config, s.remote.Interval
	if !p.segment.Remote { // the local check may have to follow the remote one
		wait += s.checkEvery
	}
	age := commitlog.Age{Largest: p.holder.Newest.UnixMilli(), Arrived: p.arrived.UnixMilli()}
	switch at, expires := s.remote.Expiry(age); {
	case r.End <= s.remoteDueBySize:
		r.Rule, r.Due, r.End = logview.BySize, s.now, s.remoteDue
	case r.End <= s.remoteDue:
		r.Rule, r.Due, r.End = logview.ByTime, s.now, s.remoteDue
	case c.Delete && c.RetentionBytes >= 0 && r.MissingBytes == 0 && !p.segment.Remote:
		r.Rule, r.Due, r.Earliest, r.WaitsFor = logview.BySize, s.now, s.now, logview.ForUpload
		return
	case expires:
		r.Rule, r.Due = logview.ByTime, later(at.UTC(), s.now)
	default:
		return
	}
	r.Window = logview.Window{Earliest: r.Due, Latest: r.Due.Add(wait)}
	if r.Rule == logview.ByTime && p.local >= 0 {
		s.allowForUpload(r, p, age, wait)
	}
}

// allowForUpload corrects the window of a segment that is still on the disk. Its minimum stay counts from the time of its
// file while no earlier record is only remote, and otherwise from its upload.
func (s *snapshot) allowForUpload(r *logview.Removal, p *place, age commitlog.Age, wait time.Duration) {
	byFile, ok := s.local.Expiry(p.local)
	byTimestamps, _ := s.remote.Expiry(commitlog.Age{Largest: age.Largest, Arrived: commitlog.UnknownArrival})
	if earliest := later(byFile.At, byTimestamps).UTC(); ok && earliest.Before(r.Earliest) {
		r.Earliest = earliest
	}
	leaves, ok := s.local.LocalExpiry(p.local)
	if p.segment.Remote || !ok {
		return
	}
	if upload, known := s.uploadAfterRoll(p, leaves.At); known && !byFile.At.Before(upload.Latest.Add(s.checkEvery)) {
		// The segment has left the disk before its file expires, so only the upload counts.
		s.countFromUpload(r, age, upload)
		return
	}
	age.Arrived = leaves.At.Add(wait).UnixMilli() // local retention has rolled it by then, so that it can be uploaded
	if byUpload, ok := s.remote.Expiry(age); ok {
		r.Latest = later(r.Latest, byUpload.UTC().Add(wait))
	}
}

// uploadAfterRoll predicts the upload of an active segment that local retention rolls from due on. known is false for
// another segment, and if the upload may come earlier or later than that roll.
func (s *snapshot) uploadAfterRoll(p *place, due time.Time) (upload logview.Window, known bool) {
	roll := s.localWindow(due)
	isNext := p.segment.Active && s.local.TieredEnd+1 >= p.segment.Base
	isStable := s.local.LastStable >= p.segment.End
	c := &s.local.Config
	uploadsAtOnce := !c.CopyDisabled && (c.CopyLagMs == 0 || c.CopyLagBytes == 0)
	rollsOnlyThen := !roll.Latest.IsZero() && !s.remote.LimitsLag
	return roll, isNext && isStable && uploadsAtOnce && rollsOnlyThen // a roll wakes the uploader
}

// countFromUpload sets the window of a segment that remote retention deletes after an upload in the given window.
func (s *snapshot) countFromUpload(r *logview.Removal, age commitlog.Age, upload logview.Window) {
	age.Arrived = upload.Earliest.UnixMilli()
	earliest, _ := s.remote.Expiry(age)
	age.Arrived = upload.Latest.UnixMilli()
	if latest, ok := s.remote.Expiry(age); ok {
		r.Window = logview.Window{Earliest: earliest.UTC(), Latest: latest.UTC().Add(s.remote.Interval)}
	}
}

// localRemoval predicts when the local segment i of a tiered log leaves the disk.
func (s *snapshot) localRemoval(i int) *logview.Removal {
	segment := s.localSegment(i)
	r := &logview.Removal{Base: segment.Base, End: segment.End}
	if r.MissingBytes = s.view.Tier.LocalBytes; r.MissingBytes > 0 {
		for later := i + 1; later < s.local.Len(); later++ {
			r.MissingBytes -= s.local.Segment(later).Size
		}
	}
	r.MissingBytes = max(r.MissingBytes, 0)
	if e, ok := s.local.LocalExpiry(i); ok {
		r.Rule, r.Due, r.End, r.Window = e.Rule, e.At.UTC(), e.End, s.localWindow(e.At)
		if !segment.Remote && e.Rule != logview.ByLogStart {
			r.WaitsFor, r.Window = logview.ForUpload, logview.Window{Earliest: r.Due}
		}
	}
	return r
}

// localWindow returns the time of the first check of the local segments that does not precede due.
func (s *snapshot) localWindow(due time.Time) logview.Window {
	due = due.UTC()
	switch {
	case s.checkEvery == 0:
		return logview.Window{}
	case s.nextCheck.After(s.now) && !due.After(s.nextCheck):
		return logview.Window{Earliest: s.nextCheck.UTC(), Latest: s.nextCheck.UTC()}
	}
	return logview.Window{Earliest: due, Latest: due.Add(s.checkEvery)}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
