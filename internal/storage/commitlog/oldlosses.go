package commitlog

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// Earlier releases treated the unsynced tail that a power loss takes as corruption. They listed it in a gregor-losses
// file of version 0, or kept its torn bytes at the end of a segment. This file turns such tails into gaps.

// upgradeLosses reports whether the log must be opened again, because it still has the tails in quarantine.
func (l *Log) upgradeLosses(torn bool) (reopen bool) {
	t := l.mu.losses.Table()
	var tails []checkpoint.Loss
	if t.Unclassified {
		tails = slices.DeleteFunc(slices.Clone(t.Lost), func(r checkpoint.Loss) bool { return !l.wasTail(r) })
		t.Lost = slices.DeleteFunc(t.Lost, l.wasTail)
	}
	var cuts []Quarantined
	if torn {
		cuts = l.tornTails()
	}
	for _, d := range cuts {
		tails = append(tails, checkpoint.Loss{First: d.First, End: d.End})
	}
	if len(tails) == 0 && !t.Unclassified { // a file of version 0 is rewritten anyway, so that it is classified once
		return false
	}
	slices.SortFunc(tails, func(a, b checkpoint.Loss) int { return cmp.Compare(a.First, b.First) })
	t.Skipped = tails
	last := len(tails) - 1
	endsLog := last >= 0 && tails[last].End == l.Offsets().End
	if endsLog && len(t.Unsynced) == 0 {
		t.Skipped, t.Unsynced = tails[:last], tails[last:] // the replica has not continued after it
	}
	t.Unclassified = false
	// This comes first, because a transaction is found to be undecided only while the range is quarantined.
	err := l.abortUndecidedIn(tails)
	if err == nil {
		l.mu.Lock()
		l.mu.losses, err = l.mu.losses.Replace(l.fs, l.dirLocked(), t)
		l.mu.Unlock()
	}
	// The bytes are removed only once gregor-losses explains the gap, which would otherwise count as a loss.
	for _, d := range cuts {
		if err == nil {
			err = l.cutTornTail(d)
		}
	}
	if err != nil {
		l.logger.Warn("cannot turn the offsets that a power loss has taken into a gap; they stay quarantined",
			"partition", l.partition,
			"err", err)
		return false
	}
	for _, r := range tails {
		l.logger.Warn("offsets that a power loss has taken are now a gap, which consumers pass",
			"partition", l.partition,
			"first", r.First,
			"last", r.End-1)
	}
	return len(tails) > 0
}

// wasTail recognizes a range that was the end of the log at a startup: a leader epoch had begun before it, and ends
// with it. A follower that lost all its records has also lost that epoch, because it stored its epochs only with a
// flush.
func (l *Log) wasTail(r checkpoint.Loss) bool {
	epochs := l.epochs.Entries()
	inKnownEpoch := len(epochs) > 0 && epochs[0].StartOffset <= r.First
	began := r.First == 0 || inKnownEpoch
	startsAtEnd := func(e checkpoint.EpochEntry) bool { return e.StartOffset == r.End }
	ended := r.End == l.Offsets().End || slices.ContainsFunc(epochs, startsAtEnd)
	// With flush.messages=1 every acknowledged record was synced, so its loss must stay quarantined. Those releases had
	// that value only if someone set it.
	c := l.config.Load()
	wasDurable := c.durable() && !c.DurableByDefault
	return began && ended && !wasDurable
}

// tornTails finds the tails that have left torn bytes. A segment that cannot be read is left to its readers.
func (l *Log) tornTails() (list []Quarantined) {
	segments := l.Offsets().segments
	for i, s := range segments[:len(segments)-1] {
		end := segments[i+1].BaseOffset()
		if !l.wasTail(checkpoint.Loss{First: end - 1, End: end}) {
			continue
		}
		// The read makes the segment find and quarantine corruption at its end.
		if r, err := l.Read(end-1, 1, ReadLogEnd, segment.WholeFirst); err == nil {
			r.Slice.Release()
		}
		for _, d := range s.CorruptRanges() {
			hasBytes := d.Size != 0
			endsFile := d.Position+d.Size >= s.Size() // otherwise the truncation would remove valid batches too
			hasOffsets := d.First != d.End            // otherwise there is nothing to turn into a gap
			if !hasBytes || !endsFile || !hasOffsets {
				continue
			}
			if unwritten, _ := s.LooksUnwritten(d, segment.AssumeFlipped); unwritten {
				list = append(list, Quarantined{s.BaseOffset(), d})
			}
		}
	}
	return list
}

func (l *Log) cutTornTail(d Quarantined) error {
	o := l.Offsets()
	f, err := l.fs.OpenFile(o.segments[o.floor(d.Segment)].Path(segment.LogFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(d.Position), f.Sync(), f.Close())
}

// abortUndecidedIn aborts the transactions whose marker may have been in one of the ranges.
func (l *Log) abortUndecidedIn(ranges []checkpoint.Loss) error {
	if len(ranges) == 0 {
		return nil
	}
	undecided, err := l.UndecidedTxns()
	for _, txn := range undecided {
		endsTxn := func(r checkpoint.Loss) bool { return r.End == txn.EndOffset }
		if err == nil && slices.ContainsFunc(ranges, endsTxn) {
			err = l.DecideTxn(txn.ProducerID, txn.FirstOffset, false)
		}
	}
	return err
}
