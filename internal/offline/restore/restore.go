package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Bucket is a tier and its configuration.
type Bucket struct {
	Config  *config.Tier
	Storage *remote.Storage
}

// Options configure a restore. FS, Random, Now and either Source or Archive must be set.
type Options struct {
	// Archive is the repository of gregor backup. Time, AllowExpiry and OnlyNode apply only to it.
	Archive     *archive.Repository
	Time        time.Time // if not zero, later records are left out
	AllowExpiry bool      // restore although retention will delete restored records
	OnlyNode    *int32    // if not nil, Dir becomes the log directory of this node, and no other node is written

	Source Bucket
	// Target is the tier of the new cluster, to which the segments are copied. If it is nil, the new cluster takes over
	// the source.
	Target *Bucket

	FS vfs.FS
	// Dir is the log directory of the only node. With several nodes, each gets the subdirectory that is named by its ID.
	Dir string

	// Brokers and Controllers are the node IDs of the new cluster. Without Brokers, those of the backup are used.
	Brokers, Controllers []int32

	Backup    string   // the ID of a backup in Archive, or the generation or cluster ID of one in Source
	ClusterID string   // of the new cluster; "" keeps that of the backup
	Exclude   []string // names or IDs of topics to leave out
	DryRun    bool

	AllowWiderAccess bool // restore although topics may get more readers than they had

	Force          bool      // take over the source even if its owner is running
	KeepAll        bool      // give the topics that have segments unlimited retention
	WithoutBackup  bool      // restore only the segments
	UploadedBefore time.Time // if not zero, later segments are left out

	Random   io.Reader
	Now      func() time.Time
	Progress func(step string, done, total int) // may be nil; not called concurrently
	Waiting  func(atMost time.Duration)         // see owner.Takeover; may be nil

	// Run sets these fields.
	generation uuid.UUID // of the new cluster
	out        *outputDir
}

// Run restores a cluster, or with DryRun only reports what it would restore.
func Run(ctx context.Context, o Options) (_ *Report, err error) {
	run := runTier
	switch {
	case o.Archive != nil:
		run, err = runArchive, checkSeparate(o.Dir, o.Archive.Folder())
	case o.Target != nil && overlap(o.Source.Config, o.Target.Config):
		err = fmt.Errorf("the new tier %s overlaps with the source %s; choose a separate prefix, or take the source over", o.Target.Config.URL, o.Source.Config.URL)
	}
	if err == nil {
		o.out, err = openOutputDir(o.FS, o.Dir, o.DryRun)
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, o.out.close()) }()
	return run(ctx, &o)
}

// runTier is Run for a bucket of tiered storage.
func runTier(ctx context.Context, o *Options) (*Report, error) {
	o.generation = uuid.From(o.Random)
	if o.takesOver() {
		if err := o.checkStopped(ctx); err != nil {
			return nil, err
		}
	}
	p, err := prepare(ctx, o)
	if err == nil && o.takesOver() {
		err = p.fence(ctx)
		if err == nil && o.Force { // the owner may have changed the tier until now
			p, err = prepare(ctx, o)
		}
	}
	if err == nil && !o.DryRun {
		err = p.write(ctx)
	}
	if err != nil {
		return nil, err
	}
	return p.report, nil
}

// prepare returns a plan whose segments are in the new cluster's tier, unless this is a dry run.
func prepare(ctx context.Context, o *Options) (*plan, error) {
	s, err := newSurvey(ctx, o)
	if err != nil {
		return nil, err
	}
	var c *copier
	if o.Target != nil {
		if c, err = newCopier(ctx, o, s); err != nil {
			return nil, err
		}
	}
	for {
		p, err := newPlan(ctx, o, s)
		if err == nil && !o.DryRun && c != nil {
			if err = o.out.lockDir(o.Dir); err == nil {
				err = c.copy(ctx, p)
			}
		}
		if !errors.Is(err, errUnusable) {
			return p, err
		}
	}
}

// tier returns the tier of the new cluster.
func (o *Options) tier() *Bucket {
	if o.Target != nil {
		return o.Target
	}
	return &o.Source
}

// overlap reports whether the keys of one tier can be keys of the other. Buckets of the same name count as the same
// bucket, because one store can have several endpoints.
func overlap(a, b *config.Tier) bool {
	x, y := a.Location(), b.Location()
	return strings.HasPrefix(x, y) || strings.HasPrefix(y, x)
}

// The limits of concurrent requests for manifests and indexes, and of concurrent copies of segments.
const concurrentReads, concurrentCopies = 32, 8

// each calls do for the numbers below count, on several goroutines. It stops at the first error and returns it.
func (o *Options) each(ctx context.Context, step string, count, workers int, do func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	var next atomic.Int64
	var reporting sync.Mutex
	done := 0
	for range min(workers, count) {
		running.Go(func() {
			for i := int(next.Add(1) - 1); i < count && ctx.Err() == nil; i = int(next.Add(1) - 1) {
				if err := do(ctx, i); err != nil {
					cancel(err)
				} else if o.Progress != nil {
					reporting.Lock()
					done++
					o.Progress(step, done, count)
					reporting.Unlock()
				}
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}
