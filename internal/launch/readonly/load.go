package readonly

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// brokerEpoch is in the broker's registration and in the clean shutdown markers. Otherwise the controller would assume that
// the replicas have lost records, and would not elect them.
const brokerEpoch = 1

var errNotLoaded = errors.New("its log cannot be opened")

// replayJournals gives the segments the records that a power loss has left only in the journals. It precedes the steps
// that rename and hide partitions.
func (v *View) replayJournals(context.Context) error {
	for _, d := range v.Dirs {
		result, err := journal.Replay(v.fs, d.Path, time.Now())
		if err != nil {
			return err
		}
		for _, path := range result.Paths() {
			if err := v.fs.Hide(path); err != nil {
				return err
			}
		}
		if result.Corruption != nil || len(result.SetAside) > 0 {
			v.warn(problem.ReadOnlyCorrupt, d.file(checkpoint.Journal)+" has records that are not served", "run gregor check on the directory")
		}
	}
	return nil
}

// loadLogs recovers and describes all replicas. It then shuts their directories down cleanly, so that the broker does not
// repeat the recovery.
func (v *View) loadLogs(ctx context.Context) (err error) {
	caches, configs := segment.NewCaches(), v.logConfigs()
	managers, errs := make([]*logdir.Manager, len(v.Dirs)), make([]error, len(v.Dirs))
	var loaders sync.WaitGroup
	for i, d := range v.Dirs {
		loaders.Go(func() { managers[i], errs[i] = v.loadDir(ctx, d, caches, configs) })
	}
	loaders.Wait()
	defer func() {
		for _, logs := range managers {
			if logs != nil {
				err = errors.Join(err, logs.Close(ctx))
			}
		}
	}()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	var loaded []*Replica
	for i, d := range v.Dirs {
		for _, r := range d.replicas {
			if r.log = managers[i].Log(r.id); r.log != nil {
				loaded = append(loaded, r)
			} else {
				r.err = cmp.Or(r.err, errNotLoaded)
			}
		}
	}
	verify := v.mayVerify(loaded)
	parallel.NewPool().Each(len(loaded), func(i int) { loaded[i].describe(ctx, verify, v.hasTier()) })
	return nil
}

// logConfigs returns the settings of each topic's logs. The broker reports invalid values later.
func (v *View) logConfigs() map[string]commitlog.Config {
	var written []string
	for key, value := range v.o.Written {
		if strings.HasPrefix(key, "log.") {
			written = append(written, key+"="+value)
		}
	}
	c, _ := config.Load(config.Input{Overrides: written, Defaults: config.NodeDefaults(), FS: v.fs})
	c, _ = c.With(v.stored.Configs(settings.ClusterResource), nil)
	configs := make(map[string]commitlog.Config, len(v.topics))
	for name, t := range v.topics {
		log := logdir.LogConfig(c.TopicNamed(name, t.configs))
		log.Tiered = t.stored != nil && ownership.IsTiered(v.stored, name) // also if this broker has no tier
		configs[name] = log
	}
	return configs
}

// loadDir opens the logs of a directory. The caller must close a manager that is not nil, also after an error.
func (v *View) loadDir(ctx context.Context, d *Dir, caches segment.Caches, configs map[string]commitlog.Config) (*logdir.Manager, error) {
	err := v.adopt(d)
	for _, r := range d.replicas {
		switch {
		case err != nil:
			return nil, err
		case r.topic == nil || r.err != nil:
			err = v.fs.Hide(r.overlayPath())
		case r.topicID != r.topic.id:
			err = checkpoint.WritePartitionMetadata(v.fs, filepath.Join(r.overlayPath(), checkpoint.PartitionMetadataFile), r.topic.id)
		}
	}
	if err != nil {
		return nil, err
	}
	c := logdir.DefaultConfig()
	c.FS, c.Caches, c.Logger = vfs.OnShortage(v.fs, caches.Files.CloseUnused), caches, v.logger.With("disk", "unchanged")
	c.Dirs, c.NodeID, c.ClusterID = []string{d.Path}, NodeID, v.clusterID
	c.DiskReserve, c.RecoveryThreads, c.ProducerIDExpiration = 0, max(c.RecoveryThreads, runtime.GOMAXPROCS(0)), producerIDExpiration
	c.NoMargins, c.JournalMemory, c.Producers = true, 0, producer.ProcessPool()
	logs, err := logdir.Open(c)
	if err != nil {
		return nil, err
	}
	logs.SetBrokerEpoch(brokerEpoch)
	return logs, logs.Load(ctx, logdir.LoadOptions{
		LogConfig: func(name string) commitlog.Config { return configs[name] },
		Belongs:   func(topic.Partition) bool { return false }, // a missing directory is not recreated
		Replicated: func(p topic.Partition) bool {
			t := v.topics[p.Topic]
			return t != nil && len(t.replicas[p.Partition]) > 1
		},
		LeaderEpoch: func(p topic.Partition) int32 {
			if assignment := v.stored.Partition(p); assignment != nil {
				return assignment.LeaderEpoch
			}
			return -1
		},
	})
}

// mayVerify reports whether to verify the replicas that compete with others.
func (v *View) mayVerify(loaded []*Replica) bool {
	var size int64
	for _, r := range loaded {
		if r.competes() {
			size += r.log.Size()
		}
	}
	if size > VerifiedBytesMax && !v.o.VerifyAll {
		v.warn(problem.ReadOnlyCorrupt, fmt.Sprintf("replicas were chosen without verifying their %s, so one with a corrupt batch may be served although another is intact", human.Bytes(size)),
			"if a read fails, restart with --verify-replicas")
		return false
	}
	if size > 0 {
		v.logger.Info("verifying the partitions that have several replicas", "bytes", size)
	}
	return true
}

// describe records what a replica's log holds. Without a tier, it moves the log start past the remote offsets, because
// consumers would otherwise wait for them forever.
func (r *Replica) describe(ctx context.Context, verify, hasTier bool) {
	log := r.log
	r.log = nil
	if verify && r.competes() {
		r.readErr = log.Scrub(func(int) error { return ctx.Err() })
	}
	r.Position, r.latestEpoch, r.truncated = replica.PositionOf(log), log.LatestEpoch(), log.BytesTruncated()
	r.gaps = log.PendingGaps()
	first := log.Offsets().LogStart
	for _, q := range log.Quarantine() {
		lost := checkpoint.Loss{First: max(q.First, first), End: q.End}
		switch atStart := q.Size == 0 && lost.First == first; {
		case lost.First >= lost.End:
		case atStart: // consumers and backups begin after it
			r.gaps = append(r.gaps, lost)
			first = lost.End
		default:
			r.corrupt = append(r.corrupt, lost)
		}
	}
	log.SetHighWatermark(log.Offsets().End)
	o := log.Offsets()
	r.Start, r.openTransaction = o.LogStart, o.LastStable < o.End
	if !hasTier && o.LogStart < o.LocalStart() {
		r.Start, r.lacksRemote, r.err = o.LocalStart(), true, log.IncrementLogStart(o.LocalStart())
	}
	r.SetStart(r.Start)
}
