package replica

import (
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// If a log's oldest segments are missing, consumers start after them. The log start offset and the quarantined ranges
// do not change, so followers, mirrors and backups keep their copies, and the segments can still be put back.

// replicaWait is how long after its election a leader waits for a replica outside the ISR that may have the missing
// segments. After a restart of the whole cluster, the replica that lacks them can be the first to lead.
const replicaWait = 30 * time.Second

// EarliestOffset returns the first offset for consumers. That is the log start offset, or the end of the missing oldest
// segments. While a repair may restore those, it returns their end together with ErrRepairPending. It never waits for
// the disk.
func (p *Partition) EarliestOffset(log *commitlog.Log) (int64, error) {
	o := log.Offsets()
	end := o.LogStart
	repairable := false
	for _, d := range log.Quarantine() {
		if d.End <= end {
			continue
		}
		followsReadable := d.First > end // skipping the range would hide the records before it
		bytesExist := d.Size > 0         // the segment is corrupt, not missing
		if followsReadable || bytesExist {
			break
		}
		if log.Tiered() {
			break // the tier may have a copy
		}
		end = d.End
		// Once consumers have skipped a range, they do not wait for it again in a later leader epoch.
		if !repairable && end > p.skipsBelow.Load() {
			repairable = p.mayBeRepaired(d.Segment)
		}
	}
	switch {
	case repairable:
		return end, ErrRepairPending
	case end == o.LogStart:
		p.skipBelow(0)
	default:
		p.skipBelow(end)
	}
	return min(end, o.HighWatermark), nil
}

func (p *Partition) skipBelow(offset int64) {
	if p.skipsBelow.Load() != offset {
		p.skipsBelow.Store(offset)
		p.markChanged() // sessions must report the new start offset also for an idle partition
	}
}

// mayBeRepaired reports whether it is worth waiting for another replica to supply a missing segment.
func (p *Partition) mayBeRepaired(base int64) bool {
	s := p.State()
	last := p.lastRepair(base)
	switch {
	case len(s.Replicas()) == 1:
		return false
	case last.status == corruptEverywhere && len(last.isr) == len(s.Replicas()):
		return false // the repairer has tried every replica, and none has the segment
	case s.leadership == nil:
		return true // a follower has no election from which replicaWait could count
	case last.status == repairPending && len(s.ISR) > 1:
		return true // another in-sync replica has not responded yet, or the repair is running
	}
	// A replica outside the ISR may have the segment, but may also never return.
	return p.topic.manager.nowMs()-s.leadership.sinceMs < replicaWait.Milliseconds()
}

// requestEarliest is EarliestOffset for a client. If the client has to wait, the repairer starts its next round early.
func (p *Partition) requestEarliest(log *commitlog.Log) (int64, error) {
	earliest, err := p.EarliestOffset(log)
	if err != nil {
		p.RequestRepair()
	}
	return earliest, err
}

// reviewEarliest applies the results of the repairer's last round, and wakes the consumers that may be waiting for
// them.
func (p *Partition) reviewEarliest() {
	if log, _, err := p.hosted(); err == nil {
		if _, err := p.EarliestOffset(log); err == nil {
			p.wakeFetches()
		}
	}
}

// consumerOffsets returns o with the log start offset that consumers see: the last result of EarliestOffset, or the end
// of the hidden records. It costs an ordinary log two loads.
func (p *Partition) consumerOffsets(o *commitlog.Offsets) *commitlog.Offsets {
	return startingAt(o, max(p.skipsBelow.Load(), p.HiddenBelow()))
}

// startingAt returns o with a log start offset of at least earliest, but not above the high watermark. o may be nil.
func startingAt(o *commitlog.Offsets, earliest int64) *commitlog.Offsets {
	if earliest == 0 || o == nil || earliest <= o.LogStart {
		return o
	}
	raised := *o
	raised.LogStart = min(earliest, o.HighWatermark)
	return &raised
}

// readAsConsumer is readLocal for a consumer. For corrupt or lost offsets that another replica may still supply, the
// error is ErrRepairPending. Otherwise missing oldest segments are out of range.
func (p *Partition) readAsConsumer(log *commitlog.Log, q reader.Query, try tryRead) (commitlog.ReadResult, error) {
	if hidden := p.HiddenBelow(); hidden > 0 && q.Offset < hidden {
		return commitlog.ReadResult{Offsets: p.consumerOffsets(log.Offsets())}, commitlog.ErrOffsetOutOfRange
	}
	read, err := p.readLocal(log, q, try)
	if err != nil && errors.Is(err, segment.ErrCorrupt) {
		switch earliest, waiting := p.requestEarliest(log); {
		case q.Offset < earliest && waiting != nil:
			err = waiting
		case q.Offset < earliest:
			// The leader no longer waits for the oldest segments. This error makes the consumer reset its offset.
			err = commitlog.ErrOffsetOutOfRange
		case p.expectsRepair(log, q.Offset) && p.RequestRepair():
			err = ErrRepairPending
		case log.Offsets() != read.Offsets: // a repair may have ended since the read
			read, err = p.readLocal(log, q, try)
		}
	}
	read.Offsets = p.consumerOffsets(read.Offsets)
	return read, err
}
