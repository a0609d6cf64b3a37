package repair

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// DirSources returns a source for each log directory at or below path, or one for a partition directory. It takes no
// lock, because every batch is verified when it is read.
func DirSources(fsys vfs.FS, path string) (sources []Source, _ error) {
	path = filepath.Clean(path)
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return nil, err
	}
	below, _ := files.Locate(fsys, path) // locate reports the error
	view, err := startup.NewView(fsys, append(below, path))
	if err != nil {
		return nil, err
	}
	fsys = view.FS // it lives as long as the sources
	if files.IsPartitionDir(path, entries) {
		s, err := partitionSource(fsys, path)
		return []Source{s}, err
	}
	dirs, err := locate(fsys, []string{path})
	for _, dir := range dirs {
		d, err := readLogDir(fsys, dir)
		if err != nil {
			return nil, err
		}
		open := func(_ context.Context, p topic.Partition) (*Copy, error) {
			return d.openCopy(fsys, p, d.File(p.String()))
		}
		byID := sync.OnceValue(func() map[uuid.UUID][]holding { return d.holdings(fsys) })
		sources = append(sources, Source{
			Name: dir, ClusterID: d.meta.ClusterID, Open: open, dir: dir,
			withID: func(id uuid.UUID) []holding { return byID()[id] }, metadata: d.lazyMetadata(fsys),
		})
	}
	return sources, err
}

// partitionSource returns the source for one partition directory, which may be a -stray directory.
func partitionSource(fsys vfs.FS, path string) (Source, error) {
	name, inactive, ok := files.ParseDir(path)
	if !ok {
		return Source{}, fmt.Errorf("%s has segments, but its name is not TOPIC-PARTITION", path)
	}
	d, err := readLogDir(fsys, filepath.Dir(path))
	if err != nil {
		return Source{}, err
	}
	s := Source{Name: path, ClusterID: d.meta.ClusterID, dir: d.Path, metadata: d.lazyMetadata(fsys)}
	if inactive != "" { // the checkpoints and the metadata describe another log
		d = &logDir{Dir: &startup.Dir{Path: d.Path}}
		s.dir = ""
		s.metadata = func() *metadata.Image { return nil }
	}
	s.withID = func(id uuid.UUID) []holding {
		if topicIDIn(fsys, path) != id {
			return nil
		}
		return []holding{{Partition: name, where: path}}
	}
	s.Open = func(_ context.Context, p topic.Partition) (*Copy, error) {
		if p != name {
			return nil, nil
		}
		return d.openCopy(fsys, p, path)
	}
	return s, nil
}

// holdings lists the directories of partitions by topic ID, including those that no broker serves.
func (d *logDir) holdings(fsys vfs.FS) map[uuid.UUID][]holding {
	byID := map[uuid.UUID][]holding{}
	entries, _ := fsys.ReadDir(d.Path) // locate has read it
	for _, e := range files.Sorted(entries) {
		path := d.File(e.Name())
		if p, inactive, ok := files.ParseDir(path); ok && files.IsDir(fsys, path, e) {
			id := topicIDIn(fsys, path)
			byID[id] = append(byID[id], holding{Partition: p, where: path, inactive: inactive != ""})
		}
	}
	return byID
}

// topicIDIn returns the topic ID of a partition directory, or zero if it is unreadable.
func topicIDIn(fsys vfs.FS, dir string) uuid.UUID {
	m, err := checkpoint.ReadPartitionMetadata(fsys, filepath.Join(dir, checkpoint.PartitionMetadataFile))
	if err != nil {
		return uuid.Zero
	}
	return m.TopicID
}

// lazyMetadata returns a function that replays a source's metadata log at its first call. The result is nil if the log
// is missing or corrupt.
func (d *logDir) lazyMetadata(fsys vfs.FS) func() *metadata.Image {
	return sync.OnceValue(func() *metadata.Image {
		if !exists(fsys, d.File(metadataPartition.String())) {
			return nil
		}
		view := startup.NewOverlay(fsys)
		defer view.Close()
		c, err := metalog.ReadCopy(metalog.Options{
			FS:        view,
			Dir:       d.Path,
			NodeID:    d.meta.NodeID,
			ClusterID: d.meta.ClusterID,
			Logger:    slog.New(slog.DiscardHandler),
			Now:       time.Now,
		})
		if err != nil {
			return nil
		}
		return c.Image
	})
}

// openCopy loads a partition on an overlay, so that recovery finds its losses but changes nothing.
func (d *logDir) openCopy(fsys vfs.FS, p topic.Partition, path string) (*Copy, error) {
	_, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	config := commitlog.DefaultConfig()
	config.Compact = true // the log that is being repaired knows whether a gap is a loss
	view := startup.NewOverlay(fsys)
	o := d.LogOptions(p, config, nil)
	o.FS = view
	o.Dir = path
	l, err := openLog(o)
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	return &Copy{
		Name: path, TopicID: l.TopicID(), Start: l.Offsets().LocalStart(), End: l.Offsets().End, Epoch: l.LatestEpoch(),
		Read: func(offset int64) ([]byte, error) { return l.read(offset, sourceReadSize) },
		Close: func() {
			l.Abandon()
			_ = view.Close() // it only frees a temporary file
		},
	}, nil
}

const sourceReadSize = 256 << 10
