package commitlog

import (
	"errors"
	"fmt"
)

// Check reads the whole log and reports every broken invariant. It checks the framing, checksums, offsets and indexes
// of each segment, the order of the segments, the published offsets, the leader epochs and the producer state.
// Quarantined ranges are not errors. The log must not change while it runs.
func (l *Log) Check() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.offsets.Load()
	errs := []error{o.checkOrder(), o.checkEnd(), l.epochs.Check(o.End)}
	for i, s := range o.segments {
		if err := s.Check(); err != nil {
			errs = append(errs, err)
			continue
		}
		end := o.End
		if i+1 < len(o.segments) {
			end = o.segments[i+1].BaseOffset()
		}
		if next, err := s.NextOffset(); err != nil {
			errs = append(errs, err)
		} else if next > end {
			errs = append(errs, fmt.Errorf("segment %d ends at offset %d, beyond the next base offset or log end %d",
				s.BaseOffset(), next, end))
		}
	}
	errs = append(errs, l.checkProducersLocked(o))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%v: %w", l.partition, err)
	}
	return nil
}

func (o *Offsets) checkOrder() error {
	if o.LogStart > o.LastStable || o.LastStable > o.HighWatermark || o.HighWatermark > o.End {
		return fmt.Errorf("offsets out of order: log start %d, last stable %d, high watermark %d, end %d",
			o.LogStart, o.LastStable, o.HighWatermark, o.End)
	}
	for i := 1; i < len(o.segments); i++ {
		if o.segments[i-1].BaseOffset() >= o.segments[i].BaseOffset() {
			return fmt.Errorf("segments are out of order: %d follows %d",
				o.segments[i].BaseOffset(), o.segments[i-1].BaseOffset())
		}
	}
	return nil
}

// checkEnd holds only between operations, because a follower rolls to the base offset of a batch before it appends that
// batch.
func (o *Offsets) checkEnd() error {
	if o.End < o.ActiveBase() {
		return fmt.Errorf("log end offset %d is below the active segment %d", o.End, o.ActiveBase())
	}
	if active := o.active(); o.end.Segment != active || o.end.Position != active.Size() {
		return fmt.Errorf("log end is at byte %d, but the active segment has %d bytes", o.end.Position, active.Size())
	}
	return nil
}

// checkProducersLocked compares the producer state with the batches.
func (l *Log) checkProducersLocked(o *Offsets) error {
	if end := l.mu.producers.End; end != o.End {
		return fmt.Errorf("producer state ends at offset %d, but the log ends at %d", end, o.End)
	}
	if len(l.txns.Recorded().List()) > 0 || len(l.Quarantine()) > 0 {
		return nil // the batches to compare with may be corrupt
	}
	return l.mu.producers.CheckAgainst(o.segments, o.LocalStart())
}
