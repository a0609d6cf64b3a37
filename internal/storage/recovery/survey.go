package recovery

import (
	"cmp"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Survey says which offsets a log lacks, as a broker that loads the log would find.
type Survey struct {
	End          int64          // the offset after all that the log has used
	Missing      []MissingRange // ascending
	MissingFiles []int64        // base offsets of the .log files that are gone, also if they had no records

	// WrongOffset is true if the last batch is quarantined because its base offset is corrupt.
	WrongOffset bool
}

// A MissingRange is a range of offsets [First, End) for which the log has no bytes.
type MissingRange struct {
	checkpoint.Loss
	Kind     MissingKind
	Recorded bool  // gregor-losses already has it
	Cause    error // of a Lost range that is not recorded yet
}

// A MissingKind says why offsets are missing.
type MissingKind int

const (
	Lost     MissingKind = iota // the records had been synced; reads of them fail
	Unsynced                    // a power loss has taken the records; the replica fetches them again or skips them
	Skipped                     // the same, and a leader has continued after them

	// Unexplained offsets lie between two segments of a log that is not compacted, and no file shows that they had
	// records. A broker serves such a log, because it may have been compacted under an earlier cleanup.policy.
	Unexplained
)

// NewSurvey scans a directory and plans its recovery, but does not apply that plan. An interrupted swap or a split must
// be carried out before the log can be read, so o.FS should be an overlay.
func NewSurvey(o *Options) (*Survey, error) {
	var previous *Findings
	for {
		f, err := Scan(o, previous)
		if err != nil {
			return nil, err
		}
		p := NewPlan(f)
		if !p.Rescan {
			defer f.abandon()
			return f.survey(p)
		}
		if _, err := Apply(f, p); err != nil {
			return nil, err
		}
		previous = f
	}
}

// survey collects the missing offsets from a plan, and adds those that a broker finds only when it reads a segment.
func (f *Findings) survey(p *Plan) (*Survey, error) {
	s := &Survey{End: p.End, WrongOffset: f.wrongOffset}
	recorded := f.lossFile.Table()
	planned := recorded
	causes := map[int64]error{}
	for _, a := range p.Actions {
		switch {
		case a.Kind == WriteLosses:
			planned = a.table
		case a.Kind == QuarantineLoss:
			causes[a.loss.first] = a.loss.cause
		case a.Reason == reasonMissing:
			s.MissingFiles = append(s.MissingFiles, a.Offset)
		}
	}
	lists := [...][]checkpoint.Loss{Lost: planned.Lost, Unsynced: planned.Unsynced, Skipped: planned.Skipped}
	for kind, list := range lists {
		for _, l := range list {
			isRecorded := len(without(l, recorded.All())) == 0
			s.add(MissingRange{l, MissingKind(kind), isRecorded, causes[l.First]}, p.LogStart)
			s.End = max(s.End, l.End) // the log ends before its last gap
		}
	}
	for i := range len(f.segments) - 1 {
		gap, err := f.gapAfter(i)
		if err != nil {
			return nil, err
		}
		isCompactionGap := gap.Kind == Unexplained && f.options.Compact
		if isCompactionGap {
			continue
		}
		for _, part := range without(gap.Loss, planned.All()) {
			gap.Loss = part
			s.add(gap, p.LogStart)
		}
	}
	slices.SortFunc(s.Missing, func(a, b MissingRange) int { return cmp.Compare(a.First, b.First) })
	return s, nil
}

// add adds the part of a range that has not been deleted.
func (s *Survey) add(r MissingRange, logStart int64) {
	r.First = max(r.First, logStart)
	if r.First < r.End {
		s.Missing = append(s.Missing, r)
	}
}

// gapAfter returns the offsets between the last batch of segments[i] and the next segment. The range may be empty.
func (f *Findings) gapAfter(i int) (MissingRange, error) {
	seg := f.segments[i]
	gap := MissingRange{First: math.MaxInt64, End: f.segments[i+1].base, Kind: Unexplained}
	if seg.verified != nil { // the scan has compared its indexes with its batches
		gap.First = seg.verified.end
		return gap, nil
	}
	end, err := seg.NextOffset()
	if err != nil {
		return gap, segment.IgnoreCorrupt(err) // corrupt bytes are not missing ones
	}
	gap.First = end
	d, lost, err := seg.LostEnd()
	// Opening the index may already have quarantined the range, which LostEnd then does not return.
	if list := seg.CorruptRanges(); !lost && len(list) > 0 && list[len(list)-1].Size == 0 {
		d, lost = list[len(list)-1], true
	}
	if lost {
		gap = MissingRange{First: d.First, End: d.End, Kind: Lost, Cause: d.Err}
	}
	return gap, err
}

// Without returns the parts of a range of offsets that the survey does not list.
func (s *Survey) Without(first, end int64) []checkpoint.Loss {
	listed := make([]checkpoint.Loss, len(s.Missing))
	for i, r := range s.Missing {
		listed[i] = r.Loss
	}
	return without(checkpoint.Loss{First: first, End: end}, listed)
}

// without returns the parts of a range that are in none of the others.
func without(l checkpoint.Loss, others []checkpoint.Loss) []checkpoint.Loss {
	if l.First >= l.End {
		return nil
	}
	parts := []checkpoint.Loss{l}
	for _, other := range others {
		parts = checkpoint.Without(parts, other)
	}
	return parts
}
