package broker

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	appliedSizeMax      = 1 << 30
	appliedRetryBackoff = 5 * time.Second
)

// appliedFiles keeps ownership.AppliedFile up to date. Each log directory has its own writer, so that a full or stalled disk
// delays neither the other directories nor a metadata change.
type appliedFiles struct {
	latest  atomic.Pointer[appliedState]       // nil until the logs are loaded
	others  atomic.Pointer[suspension.Reports] // likewise
	writers []chan struct{}
}

// An appliedState is the state after one metadata change.
type appliedState struct {
	rewind   ownership.Rewind
	report   *suspension.Report
	problems []string
	encode   func() ([]byte, error)
}

// checkApplied finds out whether the metadata has gone back since the log directories were last used, and starts the writers.
// It must run before retention and compaction start.
func (b *Broker) checkApplied(context.Context, *config.Broker) error {
	var stored []*ownership.Applied
	for _, dir := range b.onlineDataDirs() {
		a, err := readApplied(b.fs, dir)
		if err == nil {
			stored = append(stored, a)
		} else if !errors.Is(err, fs.ErrNotExist) {
			b.logger.Warn("cannot read which metadata the log directory was last used with; replacing the file", "file", filepath.Join(dir, ownership.AppliedFile), "err", err)
		}
		changed := make(chan struct{}, 1)
		b.applied.writers = append(b.applied.writers, changed)
		b.background("applied metadata", func(ctx context.Context) { b.storeApplied(ctx, dir, changed) })
	}
	topics := map[string]bool{}
	for p, log := range b.logs.Logs() {
		if log.Offsets().End > 0 {
			topics[p.Topic] = true
		}
	}
	img := b.quorum.Image()
	b.loadReports(img)
	b.setApplied(img, ownership.FindRewind(stored, topics, img, b.quorum.Ancestry(), b.settings.now()))
	b.handleRewind()
	return nil
}

func (b *Broker) onlineDataDirs() (paths []string) {
	for _, d := range slices.DeleteFunc(b.logs.Statuses(), func(d logdir.Status) bool { return !d.HoldsLogs || d.Err != nil }) {
		paths = append(paths, d.Path)
	}
	return paths
}

func readApplied(fsys vfs.FS, dir string) (*ownership.Applied, error) {
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, ownership.AppliedFile), appliedSizeMax)
	if err != nil {
		return nil, err
	}
	return ownership.DecodeApplied(data)
}

// recordApplied records a change whose loss the logs would not show. The logs must already have its configs, because it may
// resume retention.
func (b *Broker) recordApplied(d *metadata.Delta) {
	r := b.rewind()
	recovered := r.NeedsRecovery() && d.After.Epoch >= r.RecoveryEpoch
	if !recovered && !d.ProducerIDs && len(d.Configs)+len(d.DeletedTopics)+len(d.ACLs)+len(d.Scram) == 0 {
		return
	}
	b.setApplied(d.After, r.Remaining(d.After, b.settings.now()))
	for _, changed := range b.applied.writers {
		signal(changed)
	}
}

func (b *Broker) setApplied(img *metadata.Image, r ownership.Rewind) {
	b.updateLostTiering(img, r)
	c, others := b.settings.now(), b.otherReports()
	report := suspension.NewReport(strings.Join(slices.Sorted(maps.Keys(r.Shortened)), ","))
	encode := func() ([]byte, error) { return ownership.NewApplied(img, b.quorum.Ancestry(), c, r, others).Encode() }
	b.applied.latest.Store(&appliedState{r, report, describeRewind(r, img, c), sync.OnceValues(encode)})
}

// storeApplied writes the latest state after each signal, including one that is pending at shutdown.
func (b *Broker) storeApplied(ctx context.Context, dir string, changed chan struct{}) {
	path, failing := filepath.Join(dir, ownership.AppliedFile), false
	for last := false; !last; {
		select {
		case <-changed:
		case <-ctx.Done():
			if len(changed) == 0 {
				return
			}
		}
		if !slices.Contains(b.onlineDataDirs(), dir) {
			return
		}
		last = ctx.Err() != nil
		began := time.Now()
		data, err := b.applied.latest.Load().encode()
		delay := min(10*time.Since(began), time.Second) // limits the share of CPU time if there are many topics
		if err == nil {
			err = vfs.WriteFileAtomic(b.fs, path, data)
		}
		if err != nil && !failing {
			b.logger.Warn("cannot store which metadata the log directory is used with; retrying", "file", path, "err", err)
		}
		failing = err != nil
		if failing {
			delay = appliedRetryBackoff
			signal(changed)
		}
		backoff.Sleep(ctx, delay)
	}
}
