package repair

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// An offlineLog is a log without goroutines. Its background tasks wait for runTasks, so that the order of file
// operations is fixed.
type offlineLog struct {
	*commitlog.Log
	tasks []func()
	buf   []byte
}

func openLog(o commitlog.Options) (_ *offlineLog, err error) {
	l := &offlineLog{}
	o.ProducerIDExpiration = startup.ProducerIDExpiration
	o.Background = func(task func()) { l.tasks = append(l.tasks, task) }
	o.DeleteLater = func(_ time.Duration, remove func()) { o.Background(remove) }
	l.Log, err = commitlog.Open(o)
	return l, err
}

func (l *offlineLog) runTasks() {
	for len(l.tasks) > 0 {
		task := l.tasks[0]
		l.tasks = l.tasks[1:]
		task()
	}
}

func (l *offlineLog) close() error {
	l.runTasks()
	return l.Close()
}

// segments returns the current segments. Each stays readable until it is rewritten.
func (l *offlineLog) segments() []commitlog.CleanSegment { return l.Offsets().CleanSegments() }

// read implements Copy.Read.
func (l *offlineLog) read(offset int64, size int) ([]byte, error) {
	r, err := l.Read(offset, size, commitlog.ReadLogEnd, segment.WholeFirst)
	defer r.Slice.Release()
	if err != nil || r.Slice.Size() == 0 {
		return nil, err
	}
	l.buf = slices.Grow(l.buf[:0], r.Slice.Size())[:r.Slice.Size()]
	_, err = r.Slice.ReadAt(l.buf, 0)
	return l.buf, err
}

// batchFrom returns a copy of the batch that contains an offset, or else of the next one. It returns nil if that batch
// is corrupt or outside the log.
func (l *offlineLog) batchFrom(offset int64) (record.Batch, error) {
	if o := l.Offsets(); offset < o.LocalStart() || offset >= o.End {
		return nil, nil
	}
	set, err := l.read(offset, 1)
	if err != nil || len(set) == 0 {
		return nil, segment.IgnoreCorrupt(err)
	}
	b, err := record.First(set)
	return slices.Clone(b), segment.IgnoreCorrupt(err)
}

// listFiles returns the offsets in the names of a directory's files of one kind, in ascending order.
func listFiles(fsys vfs.FS, dir string, want files.Kind) (list []int64, _ error) {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if kind, offset := files.Classify(e.Name()); kind == want && !e.IsDir() {
			list = append(list, offset)
		}
	}
	slices.Sort(list)
	return list, err
}

// scanFile calls visit for each batch and each corrupt range of a .log file, until it returns false.
func scanFile(g *guard, dir string, base int64, visit func(files.Span) bool) error {
	scan, err := files.OpenScanner(g, segmentPath(dir, base, segment.LogFile), base)
	if err != nil {
		return err
	}
	defer scan.Close()
	for {
		span, err := scan.Next()
		if err == io.EOF {
			return nil
		}
		if err := errors.Join(err, g.failed()); err != nil || !visit(span) {
			return err
		}
	}
}
