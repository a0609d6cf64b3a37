package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// RepairSettings are the values of the gregor.self.repair.* keys.
type RepairSettings struct {
	Enabled        bool
	Absence        time.Duration
	BytesPerSecond int64 // 0 for no throttle
	MaxMoves       int
	DiskPercent    int
}

const (
	// The intervals between two steps, while there is no plan and while there is one.
	repairIdleInterval = time.Second
	repairBusyInterval = 250 * time.Millisecond
)

// A Repairer runs self-repair while its Controller is the active one. See docs/cluster.md#self-repair.
//
// Each step has three parts. A repairWatch observes the cluster, package balance schedules moves if necessary, and a
// repairEdit turns both into records. Only the last part is a decision on the Controller's goroutine, so planning
// delays no request. The methods may be called concurrently.
type Repairer struct {
	c        *Controller
	settings func(*metadata.Image) RepairSettings
	wake     chan struct{}

	// mu guards reports, which is replaced rather than modified.
	mu      sync.Mutex
	reports map[int32]*diskReport

	progress           atomic.Pointer[repairProgress] // nil unless the last step was on the active controller
	completed, givenUp atomic.Int64                   // moves

	// These fields belong to Run.
	watch    *repairWatch
	next     *schedule // nil if a new one is needed
	premises string    // of next
	planned  time.Time // when next was made
	logged   []string  // the last logged reasons for being blocked
}

// NewRepairer returns the Repairer of a Controller. settings returns the configuration according to an image.
func NewRepairer(c *Controller, settings func(*metadata.Image) RepairSettings) *Repairer {
	return &Repairer{c: c, settings: settings, wake: make(chan struct{}, 1)}
}

// Wake must be called when the cluster-wide broker configs have changed.
func (r *Repairer) Wake() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run repairs the cluster until ctx is done. While self-repair is off, it only waits for Wake.
func (r *Repairer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		tail := r.c.opts.Quorum.Tail()
		s := r.settings(tail.Image)
		interval := repairIdleInterval
		// After self-repair is turned off, the steps continue until its moves and throttles are removed.
		on := s.Enabled || storedRepairState(tail.Image) != ""
		formatted := tail.Image.Feature(metadata.MetadataVersion) != 0 // no record may precede that feature
		if !on || !r.c.opts.Leads() || !formatted {
			r.reset()
		} else if r.step(ctx, tail.Image, tail.Epoch, s) {
			interval = repairBusyInterval
		}
		if on {
			_ = backoff.Sleep(ctx, interval) // the loop checks ctx
			continue
		}
		select {
		case <-r.wake:
		case <-ctx.Done():
		}
	}
}

// reset forgets all that is not in the metadata.
func (r *Repairer) reset() {
	if r.watch != nil {
		r.watch = nil
		r.next = nil
		r.logged = nil
		r.progress.Store(nil)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.reports = nil
	}
}

// step observes, plans and decides once. It reports whether a plan is running.
func (r *Repairer) step(ctx context.Context, img *metadata.Image, epoch int32, s RepairSettings) (busy bool) {
	now := time.Now()
	if r.watch == nil || r.watch.epoch != epoch {
		r.watch = newRepairWatch(epoch, now)
		r.next = nil
	}
	v := r.watch.observe(img, s, r.currentReports(), now)
	if !s.Enabled {
		r.next = new(schedule)
	} else if premises := v.premises(); r.needsSchedule(premises, now) {
		r.next = v.schedule(&r.c.opts.Rules)
		r.premises = premises
		r.planned = now
	}
	next := r.next
	current := r.planned.Equal(now)
	result, err := r.c.decide(ctx, false,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, *repairResult, error) {
			if g.epoch != epoch || storedRepairState(img) != storedRepairState(v.img) { // the observation is stale
				return nil, nil, nil
			}
			return advanceRepair(img, g, v, next, current)
		})
	if result == nil || err != nil {
		r.next = nil
		if err != nil && !IsUnavailable(err) && ctx.Err() == nil {
			r.logBlocked([]string{err.Error()})
		}
		return false
	}
	r.record(v, result, now)
	return result.state.Plan != nil
}

// needsSchedule reports whether a step has to plan again.
func (r *Repairer) needsSchedule(premises string, now time.Time) bool {
	if r.next == nil || premises != r.premises {
		return true
	}
	// The premises do not cover sizes and ISRs, whose changes can make a move possible.
	return len(r.next.moves) == 0 && now.Sub(r.planned) >= selfrepair.ReportInterval
}

// A repairResult is the outcome of a step's decision.
type repairResult struct {
	*repairEdit
	previous *repairPlan // the plan before the decision, with the moves that have completed since
	used     int         // of the scheduled moves
}

// advanceRepair decides one step. current means that the schedule was made from this view, so that a plan for which it
// has no move is over.
func advanceRepair(
	img *metadata.Image, g decisionContext, v *repairView, next *schedule, current bool,
) ([]metadata.Record, *repairResult, error) {
	e := newRepairEdit(img, &g.Rules)
	result := &repairResult{repairEdit: e, previous: e.state.Plan}
	e.collect()
	if !v.Enabled {
		e.stop("self-repair was turned off")
	} else if e.cancelled == nil {
		e.updateBrokers(v, next.filled)
		// v is older than img, so an operator may have started a reassignment since.
		mayStart := !v.paused && e.others == 0
		replaced := len(next.moves) > 0 && e.state.working(next.Reason) == nil
		complete := current && len(next.moves) == 0 && !v.state.planRuns()
		if mayStart && (replaced || complete) {
			e.state.Plan = nil
		}
		e.supervise(v.stalled)
		if mayStart {
			result.used = e.follow(next, v.MaxMoves, g.now.UnixMilli())
		}
	}
	records, err := e.finish(v.Enabled, v.throttle(v.reports))
	return records, result, err
}

func (s *RepairSettings) throttle(reports map[int32]*diskReport) repairThrottle {
	t := repairThrottle{rate: s.BytesPerSecond}
	for id, report := range reports {
		if report.OwnRate {
			t.ownRate = append(t.ownRate, id)
		}
	}
	return t
}

// record updates the schedule, the log and the status after a step has committed.
func (r *Repairer) record(v *repairView, result *repairResult, now time.Time) {
	next := r.next
	plan := result.state.Plan
	next.moves = next.moves[result.used:]
	r.logEdit(result.repairEdit)
	r.logPlan(result, next)
	r.logBlocked(slices.Concat(v.blocked, next.blocked))
	r.progress.Store(newRepairProgress(v, next, plan))
	for _, m := range result.ended {
		r.watch.moved(&m, now)
		if m.givenUp != "" {
			// The schedule has counted on that move.
			r.next = nil
		}
	}
	outOfMoves := plan != nil && len(next.moves) == 0 && !result.state.planRuns()
	if outOfMoves && !v.paused {
		r.next = nil // the next step finds further moves, or ends the plan
	}
}

// Report stores the report of a broker.
func (r *Repairer) Report(broker int32, brokerEpoch int64, report *selfrepair.Report) error {
	if !r.c.opts.Leads() {
		return reject(NotController, "this node is not the active controller")
	}
	if err := checkBrokerEpoch(r.c.opts.Quorum.Tail().Image.Broker(broker), broker, brokerEpoch); err != nil {
		return err
	}
	stored := &diskReport{
		Report:   report,
		sizes:    make(map[partitionID]int64, len(report.Replicas)),
		received: time.Now(),
	}
	for _, replica := range report.Replicas {
		stored.sizes[partitionID{replica.Topic, replica.Partition}] = max(replica.Size, 0)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	reports := map[int32]*diskReport{}
	maps.Copy(reports, r.reports)
	reports[broker] = stored
	r.reports = reports
	return nil
}

// currentReports returns the reports of the registered brokers, and drops the others. The caller must not modify the
// map.
func (r *Repairer) currentReports() map[int32]*diskReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	img := r.c.opts.Quorum.Tail().Image // an image from before the lock could lack a broker that has just reported
	r.reports = maps.Clone(r.reports)
	maps.DeleteFunc(r.reports, func(id int32, _ *diskReport) bool { return img.Broker(id) == nil })
	return r.reports
}

// Cancel stops the plan, ends its moves and removes its throttles. The same work does not start again until its cause
// has ended or Resume is called. Cancel returns that cause, or none if no plan was running.
func (r *Repairer) Cancel(ctx context.Context) ([]selfrepair.Cause, error) {
	e, err := r.edit(ctx, func(e *repairEdit) {
		e.collect()
		if e.cancelled == nil {
			e.cancel()
		}
	})
	if err != nil || e.cancelled == nil {
		return nil, err
	}
	return []selfrepair.Cause{e.cancelled.Cause}, nil
}

// Resume lets the cancelled work start again, and returns its causes.
func (r *Repairer) Resume(ctx context.Context) ([]selfrepair.Cause, error) {
	e, err := r.edit(ctx, func(e *repairEdit) { e.state.Cancelled = nil })
	if err != nil {
		return nil, err
	}
	resumed := loadRepairState(e.img).Cancelled
	for _, cause := range resumed {
		r.c.opts.Logger.Info("self-repair resumed by an operator", "reason", cause.Reason, "brokers", cause.Brokers)
	}
	return resumed, nil
}

// edit commits an operator's change to the state.
func (r *Repairer) edit(ctx context.Context, change func(*repairEdit)) (*repairEdit, error) {
	e, err := r.c.decide(ctx, false,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, *repairEdit, error) {
			e := newRepairEdit(img, &g.Rules)
			s := r.settings(img)
			change(e)
			records, err := e.finish(storedRepairState(img) != "", s.throttle(r.currentReports()))
			return records, e, err
		})
	if err == nil {
		r.logEdit(e)
	}
	return e, err
}
