package rollback

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	appliedSizeMax      = 1 << 30
	appliedRetryBackoff = 5 * time.Second
)

// Options are the parts of a broker that a Tracker uses.
type Options struct {
	FS         vfs.FS
	Logs       Logs
	Replicas   Replicas
	Quorum     Quorum
	Settings   Settings
	Controller rpc.ProducerIDSource
	Former     func() ownership.FormerSettings // may be nil; see Tracker.Store
	Logger     *slog.Logger
	Started    *component.Stack
}

// Logs is the part of logdir.Manager that a Tracker uses.
type Logs interface {
	NodeID() int32
	OnlineDataDirs() []string
	Logs() iter.Seq2[topic.Partition, *commitlog.Log]
}

// Replicas is the part of replica.Manager that this package uses.
type Replicas interface {
	StoppedTopics() []string
}

// Quorum is the part of quorum.Quorum that a Tracker uses.
type Quorum interface {
	Image() *metadata.Image
	Ancestry() metalog.Ancestry
}

// Settings is the part of settings.Settings that a Tracker uses.
type Settings interface {
	Now() *config.Broker
	UpdateLostTiering(*metadata.Image, ownership.Rollback)
}

// A Tracker keeps ownership.AppliedFile up to date. Each log directory has its own writer, so that a full or stalled disk
// delays neither the other directories nor a metadata change.
type Tracker struct {
	// Start sets opts before latest. Methods that can be called earlier read it only if latest is not nil.
	opts Options

	latest   atomic.Pointer[appliedState]       // nil until the logs are loaded
	others   atomic.Pointer[suspension.Reports] // likewise
	writers  []chan struct{}
	changing sync.Mutex // held while latest is replaced after Start
}

// An appliedState is the state after one metadata change.
//
// Invariant: problems and encode are derived from this rollback and this image, and none of the fields changes. So health
// checks and the stored file describe the same state.
type appliedState struct {
	rollback ownership.Rollback
	image    *metadata.Image
	problems []problem.Problem
	encode   func() ([]byte, error)
}

// Find is like Start for all topics of img, but only returns the result. It can run before the logs are loaded.
func Find(o Options, img *metadata.Image) ownership.Rollback {
	var stored []*ownership.Applied
	for _, dir := range o.Logs.OnlineDataDirs() {
		if a, err := readApplied(o.FS, dir); err == nil { // Start reports the error
			stored = append(stored, a)
		}
	}
	topics := map[string]bool{}
	for t := range img.Topics() {
		topics[t.Name] = true
	}
	return ownership.FindRollback(stored, topics, img, o.Quorum.Ancestry(), o.Settings.Now())
}

// Start finds out whether the metadata has gone back since the log directories were last used, and starts the writers.
// It must run before retention and compaction start. It returns the latest of the stored states, or nil.
func (tr *Tracker) Start(o Options) (last *ownership.Applied) {
	tr.opts = o
	var stored []*ownership.Applied
	for _, dir := range tr.opts.Logs.OnlineDataDirs() {
		a, err := readApplied(tr.opts.FS, dir)
		if err == nil {
			stored = append(stored, a)
		} else if !errors.Is(err, fs.ErrNotExist) {
			tr.opts.Logger.Warn("cannot read which metadata the log directory was last used with; replacing the file", "file", filepath.Join(dir, ownership.AppliedFile), "err", err)
		}
		changed := make(chan struct{}, 1)
		tr.writers = append(tr.writers, changed)
		tr.opts.Started.Background("applied metadata", func(ctx context.Context) { tr.storeApplied(ctx, dir, changed) })
	}
	topics := map[string]bool{}
	for p, log := range tr.opts.Logs.Logs() {
		if log.Offsets().End > 0 {
			topics[p.Topic] = true
		}
	}
	img := tr.opts.Quorum.Image()
	tr.LoadReports(img)
	r := ownership.FindRollback(stored, topics, img, tr.opts.Quorum.Ancestry(), tr.opts.Settings.Now())
	r.Uncompared = r.Uncompared || len(stored) == 0
	tr.opts.Settings.UpdateLostTiering(img, r)
	tr.setApplied(img, r)
	if r.NeedsRecovery() {
		tr.opts.Started.Background("producer ID skipping", tr.skipProducerIDs)
	}
	for _, a := range stored {
		if last == nil || a.Position.Offset > last.Position.Offset {
			last = a
		}
	}
	return last
}

func readApplied(fsys vfs.FS, dir string) (*ownership.Applied, error) {
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, ownership.AppliedFile), appliedSizeMax)
	if err != nil {
		return nil, err
	}
	return ownership.DecodeApplied(data)
}

// Record records a change whose loss the logs would not show. The logs must already have its configs, because it may
// resume retention.
func (tr *Tracker) Record(d *metadata.Delta) {
	tr.changing.Lock()
	defer tr.changing.Unlock()
	r := tr.Current()
	recovered := r.NeedsRecovery() && d.After.Epoch >= r.RecoveryEpoch
	if !recovered && !d.ProducerIDs && len(d.Configs)+len(d.DeletedTopics)+len(d.ACLs)+len(d.Scram) == 0 {
		return
	}
	r.Uncompared = r.Uncompared && len(tr.opts.Replicas.StoppedTopics()) > 0
	r = r.Remaining(d.After, tr.opts.Settings.Now())
	tr.opts.Settings.UpdateLostTiering(d.After, r)
	tr.store(d.After, r)
}

// Store writes the files again, because Options.Former has changed without the metadata.
func (tr *Tracker) Store() {
	tr.changing.Lock()
	defer tr.changing.Unlock()
	s := tr.latest.Load()
	tr.store(s.image, s.rollback)
}

func (tr *Tracker) store(img *metadata.Image, r ownership.Rollback) {
	tr.setApplied(img, r)
	for _, changed := range tr.writers {
		component.Signal(changed)
	}
}

func (tr *Tracker) setApplied(img *metadata.Image, r ownership.Rollback) {
	c, others := tr.opts.Settings.Now(), tr.otherReports()
	var former ownership.FormerSettings
	if tr.opts.Former != nil {
		former = tr.opts.Former()
	}
	encode := func() ([]byte, error) {
		a := ownership.NewApplied(img, tr.opts.Quorum.Ancestry(), c, r, others)
		a.Former = former
		return a.Encode()
	}
	tr.latest.Store(&appliedState{r, img, describeRollback(r, img, c), sync.OnceValues(encode)})
}

// storeApplied writes the latest state after each signal, including one that is pending at shutdown.
func (tr *Tracker) storeApplied(ctx context.Context, dir string, changed chan struct{}) {
	path, failing := filepath.Join(dir, ownership.AppliedFile), false
	for last := false; !last; {
		select {
		case <-changed:
		case <-ctx.Done():
			if len(changed) == 0 {
				return
			}
		}
		if !slices.Contains(tr.opts.Logs.OnlineDataDirs(), dir) {
			return
		}
		last = ctx.Err() != nil
		began := time.Now()
		data, err := tr.latest.Load().encode()
		delay := min(10*time.Since(began), time.Second) // limits the share of CPU time if there are many topics
		if err == nil {
			err = vfs.WriteFileAtomic(tr.opts.FS, path, data)
		}
		if err != nil && !failing {
			tr.opts.Logger.Warn("cannot store which metadata the log directory is used with; retrying", "file", path, "err", err)
		}
		failing = err != nil
		if failing {
			delay = appliedRetryBackoff
			component.Signal(changed)
		}
		backoff.Sleep(ctx, delay)
	}
}
