package disks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A DirectoryController receives a broker's reports about its log directories.
type DirectoryController interface {
	AssignDirectories(ctx context.Context, broker int32, brokerEpoch int64, list []controller.DirectoryAssignment) ([]error, error)
	DirectoriesOffline(ctx context.Context, broker int32, brokerEpoch int64, dirs []uuid.UUID) error
	CordonDirectories(ctx context.Context, broker int32, brokerEpoch int64, dirs []uuid.UUID) error
}

const (
	// reportBackoff is the delay after a failed report.
	reportBackoff = time.Second
	// assignmentsMax limits the assignments in one request, as Kafka does.
	assignmentsMax = 2250
)

// DirectoryReports tells the controller which log directory holds each of this broker's replicas, and which directories
// have failed or are cordoned. It retries until the controller has the report. If a failure cannot be reported in time,
// the broker shuts down, because only then can other replicas take over. (Kafka classes AssignmentsManager and
// BrokerLifecycleManager.)
type DirectoryReports struct {
	opts ReportOptions

	wake   chan struct{} // capacity 1
	cancel context.CancelFunc
	ended  sync.WaitGroup
	warned string // the last warning since all reports have succeeded; belongs to run

	// mu guards the pending reports: at most one for each partition and each directory.
	mu      sync.Mutex
	assign  map[topic.Partition]controller.DirectoryAssignment
	offline map[uuid.UUID]time.Time // the deadline for reporting each directory
	cordons *[]uuid.UUID            // the cordoned directories, or nil if already reported
}

// ReportOptions configure DirectoryReports.
type ReportOptions struct {
	Controller DirectoryController
	Broker     int32
	Epoch      int64
	Timeout    time.Duration // log.dir.failure.timeout.ms
	Fail       func(error)
	Logger     *slog.Logger
}

// StartReports sends reports until Close.
func StartReports(o ReportOptions) *DirectoryReports {
	r := &DirectoryReports{opts: o}
	r.wake = make(chan struct{}, 1)
	r.assign = make(map[topic.Partition]controller.DirectoryAssignment)
	r.offline = make(map[uuid.UUID]time.Time)
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.ended.Go(func() { r.run(ctx) })
	return r
}

// Close ends the reports, including those that are pending.
func (r *DirectoryReports) Close(context.Context) error {
	r.cancel()
	r.ended.Wait()
	return nil
}

// Assigned queues a report of a replica's directory.
func (r *DirectoryReports) Assigned(p topic.Partition, topicID, dir uuid.UUID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.assign[p] = controller.DirectoryAssignment{TopicID: topicID, Partition: p.Partition, Directory: dir}
	component.Signal(r.wake)
}

// Failed queues a report that a directory is offline.
func (r *DirectoryReports) Failed(dir uuid.UUID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.offline[dir] = time.Now().Add(r.opts.Timeout)
	component.Signal(r.wake)
}

// Cordon queues a report of the cordoned directories.
func (r *DirectoryReports) Cordon(dirs []uuid.UUID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cordons = &dirs
	component.Signal(r.wake)
}

func (r *DirectoryReports) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		}
		if backoff.Retry(ctx, backoff.Fixed(reportBackoff), func() bool { return r.report(ctx) }) != nil {
			return
		}
		r.warned = ""
	}
}

// report sends all pending reports, failures first, and returns whether it succeeded.
func (r *DirectoryReports) report(ctx context.Context) bool {
	return r.reportOffline(ctx) && r.reportCordoned(ctx) && r.reportAssigned(ctx)
}

// warn logs a failed report, unless it is a retry or shutdown interrupted it.
func (r *DirectoryReports) warn(ctx context.Context, message string, args ...any) {
	if message != r.warned && !errors.Is(ctx.Err(), context.Canceled) {
		r.warned = message
		r.opts.Logger.Warn(message, args...)
	}
}

func (r *DirectoryReports) reportCordoned(ctx context.Context) bool {
	r.mu.Lock()
	dirs := r.cordons
	r.mu.Unlock()
	if dirs == nil {
		return true
	}
	if err := r.opts.Controller.CordonDirectories(ctx, r.opts.Broker, r.opts.Epoch, *dirs); err != nil {
		r.warn(ctx, "cannot report cordoned log directories to the controller; retrying", "directories", *dirs, "err", err)
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cordons == dirs { // otherwise they have changed meanwhile
		r.cordons = nil
	}
	return true
}

func (r *DirectoryReports) reportOffline(ctx context.Context) bool {
	dirs, deadline := r.firstOffline()
	if len(dirs) == 0 {
		return true
	}
	within, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := r.opts.Controller.DirectoriesOffline(within, r.opts.Broker, r.opts.Epoch, dirs)
	if err != nil {
		r.warn(ctx, "cannot report offline log directories to the controller", "directories", dirs, "err", err)
		if ctx.Err() == nil && !time.Now().Before(deadline) {
			r.opts.Fail(fmt.Errorf("could not report offline log directories to the controller within log.dir.failure.timeout.ms (%v): %w", r.opts.Timeout, err))
			return true
		}
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, dir := range dirs {
		delete(r.offline, dir)
	}
	return true
}

// firstOffline returns the failed directories that are not reported yet, and their earliest deadline.
func (r *DirectoryReports) firstOffline() (dirs []uuid.UUID, deadline time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for dir, until := range r.offline {
		if dirs = append(dirs, dir); len(dirs) == 1 || until.Before(deadline) {
			deadline = until
		}
	}
	return dirs, deadline
}

func (r *DirectoryReports) reportAssigned(ctx context.Context) bool {
	for {
		partitions, list := r.nextAssigned()
		if len(list) == 0 {
			return true
		}
		rejected, err := r.opts.Controller.AssignDirectories(ctx, r.opts.Broker, r.opts.Epoch, list)
		if err != nil {
			r.warn(ctx, "cannot report the log directories of replicas to the controller; retrying", "replicas", len(list), "err", err)
			return false
		}
		r.mu.Lock()
		for i, p := range partitions {
			if rejected[i] != nil { // the topic or the replica was removed meanwhile
				r.opts.Logger.Info("the controller rejected a replica's log directory assignment", "partition", p, "reason", rejected[i])
			}
			if r.assign[p] == list[i] { // otherwise it has moved again
				delete(r.assign, p)
			}
		}
		r.mu.Unlock()
	}
}

func (r *DirectoryReports) nextAssigned() (partitions []topic.Partition, list []controller.DirectoryAssignment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, a := range r.assign {
		if len(list) == assignmentsMax {
			break
		}
		partitions, list = append(partitions, p), append(list, a)
	}
	return partitions, list
}

// Compare reports the changed replicas whose actual directory differs from the one in the metadata. Replicas
// that are assigned to uuid.Lost are handled by withdrawals. A withheld log is not reported, because that would get it elected.
func (r *DirectoryReports) Compare(d *metadata.Delta, logs *logdir.Manager, replicas *replica.Manager) {
	for _, c := range d.ChangedTopics {
		for n, change := range c.Partitions() {
			if !slices.Contains(change.New.Replicas, r.opts.Broker) {
				continue
			}
			id := topic.Partition{Topic: c.New.Name, Partition: n}
			if p, err := replicas.Partition(id); err != nil || !p.Withheld() {
				r.CompareReplica(id, c.New.ID, change.New, logs)
			}
		}
	}
}

// CompareReplica is Compare for one partition, whose metadata mp may be nil.
func (r *DirectoryReports) CompareReplica(p topic.Partition, topicID uuid.UUID, mp *metadata.Partition, logs *logdir.Manager) {
	if mp == nil || !slices.Contains(mp.Replicas, r.opts.Broker) {
		return
	}
	known, _ := mp.Directory(r.opts.Broker)
	if dir, ok := logs.DirectoryID(p); ok && dir != known && known != uuid.Lost {
		r.Assigned(p, topicID, dir)
	}
}
