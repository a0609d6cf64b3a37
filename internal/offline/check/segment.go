package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A recordVisitor is called for each record of a valid batch.
type recordVisitor func(b record.Batch, r *record.Record) error

// A segmentCheck holds the state of the check of one segment.
type segmentCheck struct {
	*partition
	scan   *files.Scanner
	path   string // of the .log file
	base   int64
	size   int64
	active bool

	indexes     indexWalk
	afterGap    bool // an offset gap precedes the segment
	batches     int  // number of valid batches so far
	sawMessages bool // a batch in format v0 was seen
	sawTimes    bool // a batch in a format with timestamps was seen
	holes       []hole
	growths     int  // how often the file has grown during the check
	misplaced   bool // see checkCoordinatorPartition
}

// A hole is a byte range of the file without a valid batch.
type hole struct{ from, to int64 }

func (s *segmentCheck) inHole(position int64) bool {
	for _, h := range s.holes {
		if h.from <= position && position < h.to {
			return true
		}
	}
	return false
}

// checkHoles checks that the walk has reported no byte twice, although it reads the end of a growing file again.
func (s *segmentCheck) checkHoles() error {
	var end int64
	for _, h := range s.holes {
		if h.from < end || h.to < h.from {
			return fmt.Errorf("%s: the corrupt range [%d, %d) follows one that ends at byte %d",
				s.path, h.from, h.to, end)
		}
		end = h.to
	}
	return nil
}

// walkSegment checks a .log file and its indexes.
func (p *partition) walkSegment(ctx context.Context, base int64, active bool) (err error) {
	path := p.path(base, segment.LogFile)
	scan, err := files.OpenScanner(p.fs, path, base)
	if errors.Is(err, fs.ErrNotExist) {
		p.vanished(path)
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	if !p.shallow {
		scan.CheckRecords()
	}
	s := &segmentCheck{partition: p, scan: scan, path: path, base: base, size: scan.Size(), active: active}
	p.loadIndexes(s)
	p.offsets.segment(s)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		sp, err := scan.Next()
		switch {
		case err == io.EOF:
			if invariant.Enabled() {
				invariant.Assert(s.checkHoles())
			}
			s.finishIndexes()
			return nil
		case errors.Is(err, io.ErrUnexpectedEOF):
			p.damage(path, scan.Position(), -1, "file was truncated while it was being checked")
			return nil
		case err != nil:
			return err
		case sp.Err == nil:
			s.good(sp)
		case s.growing(sp):
			continue
		default:
			s.bad(sp)
		}
		p.read(sp.End - sp.Position)
	}
}

// vanished reports a file that was deleted after the directory was listed. If a broker deleted it, the next attempt
// does not list it, and the finding is dropped.
func (p *partition) vanished(path string) {
	p.damage(path, -1, -1, "file was deleted while it was being checked")
}

// growthMax limits how often the end of a growing file is read again.
const growthMax = 16

// growing reports whether invalid bytes at the end of the file are just an append in progress. If so, the walk resumes
// with the file's new size.
func (s *segmentCheck) growing(sp files.Span) bool {
	if sp.End < s.size || !s.grown() {
		return false
	}
	s.growths++
	if s.growths > growthMax {
		return true // stop here
	}
	if err := s.scan.Reread(sp.Position); err != nil {
		return false
	}
	s.size = s.scan.Size()
	return true
}

// grown reports whether the file has grown since its size was read, in which case other files may refer to batches that
// were not read.
func (s *segmentCheck) grown() bool {
	return s.active && s.scan.Grown()
}

// bad reports a span that is not a valid batch.
func (s *segmentCheck) bad(sp files.Span) {
	offset := s.offsets.expected
	switch {
	case sp.Batch != nil:
		s.damage(s.path, sp.Position, offset,
			"corrupt batch of %d bytes: %s; consumers cannot read it unless it is repaired from another replica",
			sp.Batch.Size(), plain(sp.Err))
	case sp.End < s.size:
		s.damage(s.path, sp.Position, offset, "corrupt data: %s; the next valid batch is at byte %d",
			plain(sp.Err), sp.End)
	default:
		isTornWrite := s.active && s.mayBeTornWrite(offset)
		s.addf(damageIf(!isTornWrite), s.path, sp.Position, offset,
			"%s; the last %d bytes of the segment contain no valid batch", plain(sp.Err), sp.End-sp.Position)
		s.torn = s.torn || s.active
	}
	s.holes = append(s.holes, hole{sp.Position, sp.End})
	// The bytes may have held any batch, so the comparisons that depend on earlier batches are relaxed.
	s.offsets.lost = true
	s.offsets.lostIn = s.path
	s.txns.lost = true
	s.producers.lost = true
}

// mayBeTornWrite reports whether a power loss may have interrupted the write at an offset.
func (p *partition) mayBeTornWrite(offset int64) bool {
	return p.hasLogDir && !p.clean && offset >= p.recoveryPoint
}

// plain returns the text of an error without the location, which the finding already has.
func plain(err error) string {
	if e, ok := errors.AsType[*record.CorruptError](err); ok {
		return e.Reason
	}
	return err.Error()
}

// good checks a batch that has a valid checksum.
func (s *segmentCheck) good(sp files.Span) {
	b := sp.Batch
	in, err := s.inspect(b, sp.Records)
	if err != nil {
		s.damage(s.path, sp.Position, b.BaseOffset(),
			"batch of %d bytes has a valid checksum but malformed records: %v", b.Size(), err)
	}
	s.batches++
	if b.Magic() == 0 {
		s.sawMessages = true
	} else {
		s.sawTimes = true
	}
	if b.Magic() == 2 && in.holed() {
		// The log was compacted at some time, whatever its policy is now.
		s.partition.compacted = true
		s.partition.holed = true
	}
	if !s.offsets.batch(s, sp.Position, in) {
		// The other files describe the batch under its right offsets, so comparing them would blame intact files.
		s.holes = append(s.holes, hole{sp.Position, sp.End})
		return
	}
	s.checkOffsetEntries(sp.Position, b, in)
	s.checkTimeEntries(b, in)
	s.epochs.batch(s, sp.Position, b)
	s.txns.batch(s, b, in)
	s.producers.batch(s, b, in)
	s.recordSnapshotTime(b)
	s.checkCoordinatorPartition(sp.Position, b)
}

// A batchInfo is the result of inspecting a batch.
type batchInfo struct {
	first, last int64
	count       int64 // number of records
	control     record.ControlType

	coordinatorEpoch int32 // of an ABORT or COMMIT marker
}

// holed reports whether compaction has removed records from the batch.
func (in *batchInfo) holed() bool { return in.count >= 0 && in.count <= in.last-in.first }

// endsTransaction reports whether the batch is an ABORT or COMMIT marker.
func (in *batchInfo) endsTransaction() bool {
	return in.control == record.ControlAbort || in.control == record.ControlCommit
}

const noControl record.ControlType = -1

// inspect checks that the records of a batch can be decoded, match the count in the header, and have increasing offsets
// within the batch. known is the error that the scanner has already found in them, if any. inspect decodes the records
// only where necessary.
func (s *segmentCheck) inspect(b record.Batch, known error) (in batchInfo, err error) {
	in = batchInfo{first: b.BaseOffset(), last: b.LastOffset(), count: int64(b.Count()), control: noControl}
	// An old format has its first offset and its count only in the records.
	headerSuffices := b.Magic() == 2 && !b.IsControl() && s.records == nil
	if known != nil || headerSuffices {
		return in, known
	}
	before := int64(math.MinInt64)
	var n int64
	for r, err := range b.AllRecords() {
		if err != nil {
			return in, err
		}
		switch {
		case r.Offset <= before:
			return in, fmt.Errorf("record offset %d is not above the previous offset %d", r.Offset, before)
		case r.Offset > in.last || b.Magic() == 2 && r.Offset < in.first:
			return in, fmt.Errorf("record offset %d is outside the batch's offsets %d-%d", r.Offset, in.first, in.last)
		case n == 0 && b.Magic() < 2:
			in.first = r.Offset
		}
		before = r.Offset
		n++
		if err := s.visit(b, &r, &in); err != nil {
			return in, fmt.Errorf("record at offset %d: %w", r.Offset, err)
		}
	}
	if b.Magic() < 2 && n > 0 && before != in.last {
		return in, fmt.Errorf("wrapper message has offset %d, but its last record has offset %d", in.last, before)
	}
	in.count = n
	return in, nil
}

func (s *segmentCheck) visit(b record.Batch, r *record.Record, in *batchInfo) error {
	if b.IsControl() {
		t, err := record.ParseControl(r.Key)
		if err != nil {
			return err
		}
		in.control = t
		if in.endsTransaction() {
			in.coordinatorEpoch, err = record.ParseEndTxn(r.Value)
		}
		return err
	}
	if s.records != nil {
		return s.records(b, r)
	}
	return nil
}
