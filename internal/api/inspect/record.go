package inspect

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/compaction"
)

// The limits of the search for a later record with the same key.
const (
	searchBytesMax = 256 << 20
	searchTimeMax  = 2 * time.Second
	searchBuffer   = 1 << 20
)

// facts collects what determines the lifetime of the record at an offset.
func (s *snapshot) facts(ctx context.Context, offset int64) (*logview.Facts, error) {
	f := &logview.Facts{Log: &s.view, Offset: offset}
	if offset < s.view.LogStart || offset >= s.view.End {
		return f, nil
	}
	p := s.locate(offset)
	f.Segment, f.Holder, f.Arrived, f.Removal = p.segment, p.holder, p.arrived, s.removal(p)
	if p.local < 0 {
		return f, nil
	}
	if s.view.Tier != nil {
		f.Local = s.localRemoval(p.local)
	}
	examiner := compaction.New(compaction.Options{BufferBytes: searchBuffer, Now: s.o.Now, Random: s.o.Random})
	found, err := examiner.Examine(ctx, s.log, offset, compaction.Budget{Bytes: searchBytesMax, Time: searchTimeMax})
	s.findCorruption(f)
	if f.Quarantined != nil { // after the read, which may have found it
		return f, nil
	}
	if err != nil {
		return nil, err
	}
	if !found.Exists {
		s.explainMissing(f)
		return f, nil
	}
	f.Record, f.OldFormat = recordOf(&found), found.OldFormat
	if s.compaction == nil {
		return f, nil
	}
	return f, s.predictCleanings(f)
}

// explainMissing tells a gap from a segment that retention has deleted since the snapshot was taken.
func (s *snapshot) explainMissing(f *logview.Facts) {
	switch o := s.log.Offsets(); {
	case f.Offset < o.LogStart:
		s.view.LogStart = o.LogStart
	case f.Offset < o.LocalStart():
		f.Segment.Local, f.Segment.Remote, f.Local = false, true, nil
	default:
		f.Missing = true
	}
}

func (s *snapshot) findCorruption(f *logview.Facts) {
	for _, q := range s.log.Quarantine() {
		if q.First <= f.Offset && f.Offset < q.End {
			f.Quarantined = new(quarantined(q))
		}
		f.Segment.Corrupt = f.Segment.Corrupt || q.Segment == f.Segment.Base
		f.UnseenRecords = f.UnseenRecords || q.Segment <= f.Offset
	}
}

func recordOf(found *compaction.Finding) *logview.Record {
	r := &logview.Record{
		Timestamp: logview.TimeOf(found.Timestamp), Transaction: string(found.Outcome), ProducerID: found.ProducerID,
		Marker: found.Marker, Keyless: found.Keyless, Tombstone: found.Tombstone, Unreadable: found.Unreadable,
	}
	if found.Marker || found.Tombstone {
		r.DeleteHorizon = logview.TimeOf(found.DeleteHorizon)
	}
	if found.Searched {
		r.Key = &logview.KeySearch{SupersededBy: found.SupersededBy, Open: found.SupersededByOpen, GaveUpAt: found.GaveUpAt}
	}
	return r
}

// predictCleanings sets the cleanings that matter for f.Record.
func (s *snapshot) predictCleanings(f *logview.Facts) (err error) {
	f.UnseenRecords = f.UnseenRecords || slices.ContainsFunc(s.compaction.Undecided, func(u cleaner.UndecidedTxn) bool { return u.FirstOffset < f.Offset })
	r, superseded := f.Record, f.Record.Key != nil && f.Record.Key.SupersededBy >= 0
	if !r.DeleteHorizon.IsZero() {
		if f.HorizonCleaning, err = s.cleaning(f.Offset, r.DeleteHorizon); err != nil || !superseded {
			return err
		}
	}
	reach := f.Offset
	if superseded {
		reach = max(reach, r.Key.SupersededBy)
	}
	f.Cleaning, err = s.cleaning(reach, time.Time{})
	return err
}

func (s *snapshot) cleaning(offset int64, notBefore time.Time) (*logview.Cleaning, error) {
	f, err := s.o.Cleaner.Forecast(s.id, offset, notBefore, s.now)
	c := &logview.Cleaning{Offset: offset, Limit: string(f.Limit), Cleanable: f.Cleanable.UTC(), Overdue: f.Overdue}
	c.Earliest = f.Earliest.UTC()
	if !f.Latest.IsZero() {
		c.Latest = f.Latest.UTC().Add(s.checkEvery)
	}
	return c, err
}
