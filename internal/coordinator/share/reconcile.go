package share

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// logEpochs describes the leader's log at one moment.
type logEpochs struct {
	start, end int64
	epochs     []checkpoint.EpochEntry
}

// logEpochs fails unless this broker still leads afterwards, because a follower may have truncated its log.
func (p *partition) logEpochs() (logEpochs, error) {
	log, err := p.log()
	if err != nil {
		return logEpochs{}, err
	}
	o := log.Offsets()
	h := logEpochs{o.LogStart, o.End, log.Epochs()}
	_, err = p.log()
	return h, err
}

// epochBefore returns the epoch of the last record before end. If the log no longer has that record, it returns the first
// epoch, which is an upper limit.
func (h logEpochs) epochBefore(end int64) sharestate.LogEpoch {
	for i, e := range slices.Backward(h.epochs) {
		if e.StartOffset < end || i == 0 {
			return sharestate.LogEpoch{Known: true, Epoch: e.Epoch, StartOffset: e.StartOffset}
		}
	}
	return sharestate.LogEpoch{}
}

// validEnd returns the offset up to which a state that ends at end describes the records of this log. It is lower than end
// if the log was truncated, even if the log has grown again.
func (h logEpochs) validEnd(written sharestate.LogEpoch, end int64) int64 {
	valid := h.end
	switch {
	case written.Known:
		later := slices.IndexFunc(h.epochs, func(e checkpoint.EpochEntry) bool { return e.Epoch > written.Epoch })
		if later < 0 {
			later = len(h.epochs)
		} else {
			valid = min(valid, h.epochs[later].StartOffset)
		}
		if later > 0 && h.epochs[later-1].Epoch != written.Epoch { // the log has no record of that epoch
			valid = min(valid, written.StartOffset)
		}
	case end > h.end: // the point of truncation is unknown, and any record of the last epoch may be new
		valid = min(valid, h.epochBefore(h.end).StartOffset)
	}
	return min(end, max(valid, h.start))
}

// endOf returns the offset after the last one that a state covers.
func endOf(s sharestate.State) int64 {
	end := s.StartOffset
	for _, b := range s.Batches {
		end = max(end, b.Last+1)
	}
	return end
}

// truncated returns the state without the offsets from end on.
func truncated(s sharestate.State, end int64) sharestate.State {
	kept := sharestate.State{StateEpoch: s.StateEpoch, StartOffset: min(s.StartOffset, end)}
	for _, b := range s.Batches {
		b.First, b.Last = max(b.First, s.StartOffset), min(b.Last, end-1)
		if b.First > b.Last {
			continue
		}
		kept.Batches = append(kept.Batches, b)
		if isTerminal(b.State) {
			kept.DeliveryCompleteCount += toInt32(b.Last - b.First + 1)
		}
	}
	return kept
}

// reconcile removes the offsets that the log has lost from a stored state, because new records reuse them. A write cannot
// lower the start offset, so the state is initialized again. A failure after that only causes more redeliveries.
func (p *partition) reconcile(s sharestate.State) (sharestate.State, error) {
	h, err := p.logEpochs()
	end := endOf(s)
	valid := h.validEnd(s.LogEpoch, end)
	switch {
	case err != nil || valid == end:
		return s, err
	case s.LogEpoch.Epoch > p.seenEpoch.Load(): // this broker has not learned of its successor yet
		return s, errUnloaded
	}
	s = truncated(s, valid)
	_, err = stateError(p.m.o.States.Initialize(p.ctx, p.key, s.StateEpoch, s.StartOffset))
	if err != nil {
		return s, err
	}
	p.m.o.Logger.Warn("share group was ahead of the log, which has been truncated; delivery resumes at an earlier offset",
		"group", p.key.Group, "partition", p.source.ID(), "reached_offset", end, "resume_offset", valid, "log_end_offset", h.end)
	p.m.o.Repairs.RecordRepair(extension.ShareRepair{
		Group: p.key.Group, Topic: p.source.ID().Topic, Partition: p.key.Partition, Cause: extension.ShareLogTruncated,
		Detail: fmt.Sprintf("the group had reached offset %d, but the log was truncated; delivery resumed at offset %d", end, valid),
	})
	_, err = p.store(p.ctx, s, valid)
	return s, err
}

// store writes a change of a state that covers the offsets before end. Its results are those of stateError.
func (p *partition) store(ctx context.Context, change sharestate.State, end int64) (stale bool, _ error) {
	h, err := p.logEpochs()
	if err != nil {
		return true, err
	}
	change.LeaderEpoch, change.LogEpoch = p.leaderEpoch, h.epochBefore(end)
	return stateError(p.m.o.States.Write(ctx, p.key, change))
}

// Repairs returns the repairs that this broker has made, as a partition leader or as a group coordinator.
func (m *Manager) Repairs() *sharestate.RepairLog { return m.o.Repairs }
