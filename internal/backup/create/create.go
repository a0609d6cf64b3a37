package create

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	defaultPatience = 30 * time.Second

	// checkpointInterval is the shortest time between two checkpoints. A large manifest makes it longer.
	checkpointInterval    = 2 * time.Second
	checkpointIntervalMax = 5 * time.Minute
)

// Options configure a backup. Cluster and Repository must be set.
type Options struct {
	Cluster    *source.Cluster
	Repository *archive.Repository

	Topics, Exclude []string // patterns of path.Match; without Topics, all topics are selected
	SkipGroups      bool
	SkipACLs        bool
	SkipQuotas      bool

	Full           bool          // use no objects of earlier backups
	BytesPerSecond int64         // limits the fetches; 0 means no limit
	Patience       time.Duration // how long a failing request is retried; 0 means 30 seconds

	Progress func(bytes int64) // gets the bytes that were written so far; may be nil; not called concurrently
}

// A Result describes a finished backup.
type Result struct {
	archive.Entry
	URL      string        `json:"url"`
	Written  int64         `json:"writtenBytes"` // by this run, including objects that it has abandoned
	Unread   []archive.Gap `json:"unread"`
	Warnings []string      `json:"warnings"`
}

// A run is one backup.
type run struct {
	Options
	clusterID string
	historyID string // empty if it is unknown
	writer    *archive.Writer
	earlier   []func(*archive.Topic) *archive.Topic // the indexes of the manifests whose objects may be used, the newest first
	throttle  *throttle.Throttler
	written   atomic.Int64
	impatient atomic.Bool // a partition has used up the patience, so others without a leader are given up sooner

	// mu guards the following fields, and the archive.Partition of each partition.
	mu          sync.Mutex
	metadata    *source.Metadata
	unconfirmed bool // see source.Placement.Confirmed
	topics      map[string]*topicCopy
	gaps        []archive.Gap // except those of topics
	notes       []string
}

// Run takes a backup. After an error, the next backup continues with the objects that this one has written.
func Run(ctx context.Context, o Options) (*Result, error) {
	r := &run{Options: o, topics: map[string]*topicCopy{}}
	r.Patience = cmp.Or(o.Patience, defaultPatience)
	if o.BytesPerSecond > 0 {
		r.throttle = throttle.New(float64(o.BytesPerSecond))
	}
	md, err := r.refresh(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.checkPatterns(md); err != nil {
		return nil, err
	}
	r.historyID = r.readHistoryID(ctx)
	subject := archive.Subject{ClusterID: md.ClusterID, HistoryID: r.historyID, Scope: o.scope()}
	if r.writer, err = o.Repository.Begin(ctx, subject, time.Now()); err != nil {
		return nil, err
	}
	for _, m := range r.writer.Earlier {
		if !o.Full {
			r.earlier = append(r.earlier, m.Index())
		}
	}
	if err := r.discover(ctx); err != nil {
		return nil, err
	}
	baselines, err := r.groupBaselines(ctx)
	if err != nil {
		return nil, err
	}
	var m *archive.Manifest
	err = r.withCheckpoints(ctx, func(ctx context.Context) (err error) {
		m, err = r.read(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	r.addVanished(m)
	r.addLostGroups(ctx, m, baselines)
	r.addRescueProblems(ctx, m)
	r.addOmissions(m)
	r.addSurprises(m)
	result := &Result{URL: o.Repository.URL(), Written: r.written.Load(), Unread: append([]archive.Gap{}, m.Gaps...), Warnings: append([]string{}, m.Notes...)}
	result.Warnings = slices.DeleteFunc(result.Warnings, archive.IsRoutineNote)
	if result.Summary, err = r.writer.Commit(ctx, m); err != nil {
		return nil, err
	}
	result.State, result.Warnings = archive.Complete, append(result.Warnings, r.writer.Warnings...)
	if len(m.Gaps) > 0 {
		result.State = archive.Partial
	}
	return result, nil
}

// read copies the cluster and returns the manifest.
func (r *run) read(ctx context.Context) (*archive.Manifest, error) {
	if err := r.catchUp(ctx); err != nil {
		return nil, err
	}
	c, err := r.copyToCut(ctx)
	if err != nil {
		return nil, err
	}
	r.updateConfigs(ctx)
	if err := r.findLosses(ctx, r.historyID); err != nil {
		return nil, err
	}
	if err := r.dropDeleted(ctx); err != nil {
		return nil, err
	}
	guards := r.readGuards(ctx) // before the ACLs, or one that is applied meanwhile would count as removed
	acls, authorizer := r.readACLs(ctx)
	quotas := r.readQuotas(ctx)
	policy := r.readTopicPolicy(ctx)
	m := r.manifest(c.ends)
	m.TopicPolicy = policy
	m.Authorizer, m.Guards = authorizer, guards
	if authorizer == nil { // the ACLs that the backup lacks must not count as removed
		m.Guards.Applied = nil
	}
	m.Time, m.HistoryID, m.Groups, m.ACLs, m.Quotas = c.time.UTC(), r.historyID, c.groups.list(m), acls, quotas
	m.GroupLogs = c.groups.positions(r.latest())
	m.Controllers = r.readControllers(ctx, m.Brokers)
	m.Gaps, m.Notes = slices.Concat(m.Gaps, c.groups.gaps, c.gaps), append(m.Notes, c.notes...)
	r.addUnselected(m)
	r.checkHidden(ctx, m)
	return m, ctx.Err()
}

// previous returns archive.Writer.Previous, or an empty backup.
func (r *run) previous() *archive.Manifest { return cmp.Or(r.writer.Previous, new(archive.Manifest)) }

// readHistoryID returns "" if the ID is unknown. Later backups and gregor repair then only know less about this backup.
func (r *run) readHistoryID(ctx context.Context) (id string) {
	r.retry(ctx, func() error {
		h, err := r.Cluster.History(ctx)
		id = h.ID
		if r.latest().IsRescue() {
			id = h.Serves
		}
		return err
	})
	return id
}

// withCheckpoints runs work, and records the progress meanwhile and after a failure.
func (r *run) withCheckpoints(ctx context.Context, work func(context.Context) error) error {
	working, stop := context.WithCancel(ctx)
	checkpoint := func(ctx context.Context) {
		m := r.manifest(nil)
		m.Time = time.Now().UTC()
		r.writer.Checkpoint(ctx, m) // a failure only loses progress, and Commit reports one that lasts
	}
	var running sync.WaitGroup
	running.Go(func() {
		for interval := checkpointInterval; backoff.Sleep(working, interval) == nil; {
			began := time.Now()
			checkpoint(ctx)
			interval = min(max(checkpointInterval, 50*time.Since(began)), checkpointIntervalMax)
			if r.writer.KeepsCheckpoints() {
				interval = checkpointIntervalMax
			}
		}
	})
	err := work(ctx)
	stop()
	running.Wait()
	if err != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		checkpoint(last)
	}
	return err
}

// manifest returns a copy of the topics' state. Each partition ends at its entry in ends, as far as it was copied.
func (r *run) manifest(ends offsets) *archive.Manifest {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := &archive.Manifest{Brokers: slices.Collect(maps.Keys(r.metadata.Brokers)), Gaps: slices.Clone(r.gaps), Notes: slices.Clone(r.notes)}
	if r.unconfirmed {
		m.Gaps = append(m.Gaps, newGap(archive.Incomplete, "", "any topics and records that only the other brokers know", errUnconfirmed))
	}
	m.InternalPartitions = map[string]int32{}
	for _, name := range []string{topic.ConsumerOffsets, topic.ShareGroupState} {
		t := r.metadata.Topics[name]
		if t != nil && len(t.Partitions) > 0 {
			m.InternalPartitions[name] = int32(len(t.Partitions))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.topics)) {
		t := r.topics[name]
		copied := t.Topic
		m.Gaps = append(m.Gaps, t.gaps...)
		for _, p := range t.partitions {
			log := p.log
			log.Objects = slices.Clone(log.Objects)
			end, isCut := ends[p]
			if isCut && p.err == nil {
				log.End = end
			} else if isCut {
				log.End = min(log.End, end)
			}
			log.End = max(log.End, log.Start)
			copied.Partitions, m.Brokers, m.Gaps = append(copied.Partitions, &log), append(m.Brokers, log.Replicas...), append(m.Gaps, p.gaps(log.End)...)
		}
		if len(copied.Partitions) > 0 {
			m.Topics = append(m.Topics, &copied)
		}
	}
	m.Brokers = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(m.Brokers))), isPlaceholder)
	return m
}

func newGap(code archive.GapCode, topic, what string, reason error) archive.Gap {
	return archive.Gap{Code: code, Topic: topic, What: what, Reason: reasonOf(reason)}
}

func reasonOf(err error) string {
	return strings.ReplaceAll(err.Error(), "the mirror's principal", "the backup's principal")
}

// retry calls attempt until it succeeds, fails for good, or the patience has passed.
func (r *run) retry(ctx context.Context, attempt func() error) error {
	began, wait := time.Now(), backoff.Exponential(50*time.Millisecond, time.Second)
	for {
		err := attempt()
		if err == nil || isFinal(err) || time.Since(began) > r.Patience || wait.Wait(ctx) != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
}

func isFinal(err error) bool {
	return errors.Is(err, source.ErrDenied) || errors.Is(err, source.ErrNoAuthorizer) || errors.Is(err, source.ErrCannotList) || errors.Is(err, errOtherCluster)
}
