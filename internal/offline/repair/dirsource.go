package repair

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/topic"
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
			return d.openCopy(fsys, p, d.file(p.String()))
		}
		sources = append(sources, Source{Name: dir, ClusterID: d.meta.ClusterID, Open: open, dir: dir})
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
	s := Source{Name: path, ClusterID: d.meta.ClusterID, dir: d.path}
	if inactive != "" { // the checkpoints describe another log
		d, s.dir = &logDir{path: d.path}, ""
	}
	s.Open = func(_ context.Context, p topic.Partition) (*Copy, error) {
		if p != name {
			return nil, nil
		}
		return d.openCopy(fsys, p, path)
	}
	return s, nil
}

// openCopy loads a partition on an overlay, so that recovery finds its losses but changes nothing.
func (d *logDir) openCopy(fsys vfs.FS, p topic.Partition, path string) (*Copy, error) {
	_, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	config := commitlog.DefaultConfig()
	config.Compact = true // the log that is being repaired knows whether a gap is a loss
	view := newOverlay(fsys)
	o := d.logOptions(p, config)
	o.FS, o.Dir = view, path
	l, err := openLog(o)
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	return &Copy{
		Name: path, TopicID: l.TopicID(), Start: l.Offsets().LocalStart(), End: l.Offsets().End,
		Read: func(offset int64) ([]byte, error) { return l.read(offset, sourceReadSize) },
		Close: func() {
			l.Abandon()
			_ = view.Close() // it only frees a temporary file
		},
	}, nil
}

const sourceReadSize = 256 << 10
