package readonly

import (
	"context"
	"errors"
	"log/slog"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/overlay"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// NodeID is the ID of a read-only broker. It is not that of a former broker, so the partitions that it lacks can keep
	// their replicas.
	NodeID        = source.ReadOnlyBroker
	unknownBroker = source.UnknownBroker

	// VerifiedBytesMax is the size up to which competing replicas are verified without Options.VerifyAll.
	VerifiedBytesMax = 1 << 30

	changesInMemoryMax = 64 << 20
)

// Options say what to serve.
type Options struct {
	FS      vfs.FS
	Dirs    []string // absolute paths, without duplicates; the first wins where nothing else decides
	TempDir string   // on FS, for the changes that exceed the memory limit

	// Broker has the operator's options, and Written the settings in its file, environment and Set.
	Broker  gregor.Options
	Written map[string]string

	VerifyAll bool // verify the checksums of competing replicas of any size
}

// A View is the directories as a read-only broker sees them.
type View struct {
	// Broker has the options with which to start the broker. The View must stay open while it runs.
	Broker gregor.Options

	Dirs        []*Dir
	MetadataDir string   // the directory whose metadata log is used, or ""
	Access      string   // how clients are authenticated and authorized
	Choices     []Choice // for the partitions whose replicas differ, in order
	Problems    []problem.Problem

	o         Options
	logger    *slog.Logger
	fs        *overlay.FS
	clusterID string
	stored    *metadata.Image // empty without a metadata log
	topics    map[string]*servedTopic

	ofOtherTopics []string // the paths of the replicas whose name stands for another topic
}

// Open reads the directories. It fails if one is in use or is no log directory, if they belong to different clusters, or
// if they have metadata that cannot be read.
func Open(ctx context.Context, o Options) (*View, error) {
	v := &View{o: o, logger: o.Broker.Logger, topics: map[string]*servedTopic{}}
	if v.logger == nil {
		v.logger = slog.New(slog.DiscardHandler)
	}
	v.fs = overlay.New(overlay.Options{Base: o.FS, MemoryMax: changesInMemoryMax, TempFS: o.FS, TempDir: o.TempDir})
	v.report(problem.ReadOnly, "this broker is read-only, and forgets the offsets that groups commit when it stops",
		"to keep the data, mirror it or back it up (docs/rescue.md#read-a-dead-brokers-disk)", nil)
	v.logger.Info("reading the data directories; what recovery changes, it changes only in memory or in a temporary file", "dirs", o.Dirs)
	steps := []func(context.Context) error{
		v.listDirs, v.replayJournals, v.identifyCluster, v.readMetadata, v.followRenames, v.chooseTopics, v.loadLogs, v.chooseReplicas, v.writeImage, v.configure,
	}
	for _, step := range steps {
		if err := errors.Join(step(ctx), ctx.Err()); err != nil {
			return nil, errors.Join(err, v.Close())
		}
	}
	for _, p := range v.Problems {
		if p.Severity == problem.Warning {
			v.logger.Warn(p.String())
		}
	}
	return v, nil
}

// Close discards all changes.
func (v *View) Close() error { return v.fs.Close() }

func (v *View) report(code problem.Code, cause, remedy string, partitions []string) {
	found := code.New(cause, remedy).Affecting(partitions)
	for _, name := range partitions {
		p, _ := topic.ParsePartition(name) // the zero value matches nothing
		if topic.StoresGroups(p.Topic) && (code == problem.ReadOnlyCorrupt || code == problem.ReadOnlyMissing) {
			found.GroupLosses = append(found.GroupLosses, name)
		}
	}
	v.Problems = append(v.Problems, found)
}

func (v *View) warn(code problem.Code, cause, remedy string) { v.report(code, cause, remedy, nil) }

// warnOf reports a problem of some partitions, unless there are none.
func (v *View) warnOf(partitions []string, code problem.Code, cause, remedy string) {
	if len(partitions) > 0 {
		v.report(code, cause, remedy, partitions)
	}
}
