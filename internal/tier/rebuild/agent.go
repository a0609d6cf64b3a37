package rebuild

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

const (
	// pollWait is how long a request waits for its step to finish.
	pollWait = time.Second

	// abandonedAfter is how long a step continues without being polled.
	abandonedAfter = 15 * time.Second

	// jobsMax limits the runs that a broker serves at the same time.
	jobsMax = 4
)

// Options configure an Agent.
type Options struct {
	Cluster tier.Cluster
	Manager *tier.Manager
	Catalog *catalog.Catalog
	Keeper  *catalog.Keeper
	Storage *remote.Storage
	Gate    *owner.Gate
	Now     func() time.Time
	Logger  *slog.Logger
}

// An Agent runs the steps of rebuilds. Its methods may be called concurrently.
type Agent struct {
	o       Options
	running sync.WaitGroup

	mu   sync.Mutex     // is not held while other locks are taken
	jobs map[jobID]*job // nil after Close
}

type jobID struct {
	run  string
	step extension.RebuildStep
}

// A job is one step of one run.
type job struct {
	*Options
	order        extension.RebuildOrder
	listed, read atomic.Int64

	cancel    context.CancelFunc
	abandoned *time.Timer
	done      chan struct{}
	report    extension.RebuildReport // valid once done is closed
}

// New returns an idle Agent.
func New(o Options) *Agent { return &Agent{o: o, jobs: map[jobID]*job{}} }

// Close cancels the steps and waits for them.
func (a *Agent) Close() {
	a.mu.Lock()
	for _, j := range a.jobs {
		j.abandoned.Stop()
		j.cancel()
	}
	a.jobs = nil
	a.mu.Unlock()
	a.running.Wait()
}

// Serve starts a step unless it is running, waits briefly, and returns its state. If the final report is lost, the
// repeated order runs the step again, which is harmless.
func (a *Agent) Serve(ctx context.Context, order extension.RebuildOrder) (report extension.RebuildReport) {
	j := a.jobFor(order)
	if j == nil {
		return extension.RebuildReport{Finished: true, Error: "the broker is shutting down, or runs too many rebuilds"}
	}
	select {
	case <-j.done:
		a.forget(j)
		report = j.report
	case <-time.After(pollWait):
	case <-ctx.Done():
	}
	report.Read, report.Listed = int(j.read.Load()), int(j.listed.Load())
	return report
}

// jobFor returns nil if no further job can start.
func (a *Agent) jobFor(order extension.RebuildOrder) *job {
	a.mu.Lock()
	defer a.mu.Unlock()
	id := jobID{order.Run, order.Step}
	if j := a.jobs[id]; j != nil {
		j.abandoned.Reset(abandonedAfter)
		return j
	}
	if a.jobs == nil || len(a.jobs) >= jobsMax {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	j := &job{Options: &a.o, order: order, cancel: cancel, done: make(chan struct{})}
	j.abandoned = time.AfterFunc(abandonedAfter, func() { a.forget(j) })
	a.jobs[id] = j
	a.running.Go(func() {
		defer close(j.done)
		if err := j.run(ctx); err != nil {
			j.report.Error = err.Error()
		}
		j.report.Finished = true
	})
	return j
}

func (a *Agent) forget(j *job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	j.abandoned.Stop()
	j.cancel()
	if id := (jobID{j.order.Run, j.order.Step}); a.jobs[id] == j {
		delete(a.jobs, id)
	}
}

func (j *job) run(ctx context.Context) (err error) {
	switch step := j.order.Step; {
	case step == extension.RebuildInspect:
		err = j.inspect(ctx)
	case step == extension.RebuildAttach:
		err = j.attachAll(ctx)
	case step == extension.RebuildSalvage && !j.order.DryRun:
		j.report.Handled, err = j.Keeper.Salvage(ctx, j.order.Affected)
	case step == extension.RebuildSeal && !j.order.DryRun:
		j.report.Handled, err = j.Keeper.Seal(ctx, j.order.Affected)
	default:
		err = fmt.Errorf("the step %q is unknown, or not part of a dry run", step)
	}
	return err
}

func (j *job) inspect(ctx context.Context) error {
	conditions, total, err := j.Keeper.Inspect(ctx)
	r := &j.report
	r.Total = total
	for _, c := range conditions {
		r.Handled = append(r.Handled, c.Partition)
		if c.Corrupt {
			r.Corrupt = append(r.Corrupt, c.Partition)
		} else if c.Incomplete {
			r.Incomplete = append(r.Incomplete, c.Partition)
		}
	}
	return err
}
