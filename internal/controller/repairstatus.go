package controller

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A repairProgress is the part of the status that is not in the metadata, as of the last step. It is immutable.
type repairProgress struct {
	pending          int // the scheduled moves
	pendingBytes     int64
	copied           map[partitionID]int64
	waiting, blocked []string
}

func newRepairProgress(v *repairView, next *schedule, plan *repairPlan) *repairProgress {
	p := &repairProgress{copied: map[partitionID]int64{}}
	if v.Enabled {
		p.waiting = slices.Concat(v.waiting, next.waiting)
		p.blocked = slices.Concat(v.blocked, next.blocked)
	}
	if plan != nil && plan.Reason == next.Reason {
		p.pending = len(next.moves)
		p.pendingBytes = bytesOf(next.moves)
	}
	for _, m := range v.state.Moves {
		p.copied[m.id()] = v.copied(&m)
	}
	return p
}

func bytesOf(moves []repairMove) (n int64) {
	for _, m := range moves {
		n += m.Size
	}
	return n
}

// Status returns what self-repair is doing according to the committed metadata. Only the active controller knows all of
// it.
func (r *Repairer) Status(img *metadata.Image) *selfrepair.Status {
	settings := r.settings(img)
	state := loadRepairState(img)
	progress := r.progress.Load()
	if progress == nil {
		progress = new(repairProgress)
	}
	s := &selfrepair.Status{
		Enabled:   settings.Enabled,
		Waiting:   progress.waiting,
		Blocked:   progress.blocked,
		Cancelled: state.Cancelled,
	}
	for _, m := range state.Moves {
		if t, _ := m.find(img); t != nil {
			s.Moves = append(s.Moves, selfrepair.Move{
				Partition: topic.Partition{Topic: t.Name, Partition: m.Partition},
				From:      m.From,
				To:        m.To,
				Size:      m.Size,
				Copied:    progress.copied[m.id()],
			})
		}
	}
	if p := state.Plan; p != nil {
		s.Plan = &selfrepair.Plan{
			Cause:          p.Cause,
			Started:        time.UnixMilli(p.StartedMs).UTC(),
			BytesPerSecond: settings.BytesPerSecond,
			Done:           p.Done,
			Total:          p.Done + len(state.Moves) + progress.pending,
			DoneBytes:      p.DoneBytes,
			TotalBytes:     p.DoneBytes + bytesOf(state.Moves) + progress.pendingBytes,
		}
	}
	return s
}

// RepairStats are the metrics of self-repair on one controller.
type RepairStats struct {
	Remaining          int  // the running and the scheduled moves; 0 unless the controller is active
	Blocked            bool // work is due and cannot be done
	Completed, GivenUp int64
}

// Stats returns the metrics.
func (r *Repairer) Stats() RepairStats {
	s := RepairStats{Completed: r.completed.Load(), GivenUp: r.givenUp.Load()}
	if p := r.progress.Load(); p != nil {
		s.Remaining = p.pending + len(loadRepairState(r.c.opts.Quorum.Tail().Image).Moves)
		s.Blocked = len(p.blocked) > 0
	}
	return s
}

// logEdit logs and counts the moves that a committed decision has ended.
func (r *Repairer) logEdit(e *repairEdit) {
	logger := r.c.opts.Logger
	if p := e.cancelled; p != nil {
		logger.Info("self-repair plan cancelled by an operator; `gregor cluster repair resume` continues it",
			"reason", p.Reason,
			"brokers", p.Brokers)
	}
	for _, m := range e.ended {
		if m.givenUp == "" {
			r.completed.Add(1)
			logger.Debug("self-repair moved a replica",
				"partition", m.partition,
				"from", m.From,
				"to", m.To,
				"bytes", m.Size)
		} else {
			r.givenUp.Add(1)
			logger.Info("self-repair gave up a move because "+m.givenUp,
				"partition", m.partition,
				"from", m.From,
				"to", m.To)
		}
	}
}

// logPlan logs the end and the start of a plan.
func (r *Repairer) logPlan(result *repairResult, next *schedule) {
	before, after := result.previous, result.state.Plan
	if before != nil && before != after && result.cancelled == nil {
		r.c.opts.Logger.Info("self-repair plan ended",
			"reason", before.Reason,
			"brokers", before.Brokers,
			"moved_replicas", before.Done,
			"moved_bytes", before.DoneBytes,
			"duration", r.c.opts.Now().Sub(time.UnixMilli(before.StartedMs)).Round(time.Second))
	}
	if after != nil && before != after {
		r.c.opts.Logger.Info("self-repair plan started: "+after.Cause.String(),
			"reason", after.Reason,
			"brokers", after.Brokers,
			"replicas", len(result.state.Moves)+len(next.moves),
			"bytes", bytesOf(result.state.Moves)+bytesOf(next.moves))
	}
}

// logBlocked logs the reasons that are new.
func (r *Repairer) logBlocked(reasons []string) {
	for _, reason := range reasons {
		if !slices.Contains(r.logged, reason) {
			r.c.opts.Logger.Warn("self-repair is blocked", "reason", reason)
		}
	}
	r.logged = reasons
}
