package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options configure a check.
type Options struct {
	FS      vfs.FS // nil means the host's file system
	Workers int    // partitions that are checked concurrently; 0 means 1

	// Shallow accepts every batch with a valid checksum without validating its records.
	Shallow bool

	// Wait is the total time that a check may wait for a running broker to finish changing files that look corrupt. See
	// stableFiles.
	Wait time.Duration

	// Progress, if not nil, is called periodically, from one goroutine at a time.
	Progress func(Progress)
}

// Progress describes the progress of a check.
type Progress struct {
	Done, Total int64 // bytes of batches
	Partitions  int
	Elapsed     time.Duration
}

// Rate returns the average number of bytes checked per second.
func (p Progress) Rate() float64 { return float64(p.Done) / max(p.Elapsed.Seconds(), 1e-9) }

// Left estimates the remaining time from the average rate.
func (p Progress) Left() time.Duration {
	if p.Done == 0 {
		return 0
	}
	return time.Duration(float64(p.Elapsed) * float64(p.Total-p.Done) / float64(p.Done))
}

// A Report holds the findings of a check, sorted by directory.
type Report struct {
	Findings   []Finding
	Partitions int
	Bytes      int64 // bytes of batches that were read
	Elapsed    time.Duration

	// Images has the cluster metadata of the log directories for which a metadata log could be replayed.
	Images map[string]*metadata.Image
}

// Damaged returns the number of findings with severity Damage.
func (r *Report) Damaged() (n int) {
	for _, f := range r.Findings {
		if f.Severity == Damage {
			n++
		}
	}
	return n
}

// Dirs checks log directories and partition directories. Corruption is reported as findings, not as an error. An error
// means that a file could not be read, and the report is then incomplete.
func Dirs(ctx context.Context, dirs []string, o Options) (*Report, error) {
	if o.FS == nil {
		o.FS = vfs.OS
	}
	dirs, err := locateAll(o.FS, dirs)
	if err != nil {
		return &Report{}, err
	}
	view, err := startup.NewView(o.FS, dirs)
	if err != nil {
		return &Report{}, err
	}
	defer view.Close()
	o.FS = view.FS
	c := &checkRun{o: o, began: time.Now(), total: map[string]int64{}}
	var all []*dirCheck
	for _, dir := range dirs {
		d, err := c.open(dir)
		if err != nil {
			return &Report{}, err
		}
		reportReplay(dir, view.Replays[dir], d.collector)
		all = append(all, d)
	}
	if err := c.readLogDirs(ctx, all); err != nil {
		return &Report{}, err
	}
	report := &Report{Images: map[string]*metadata.Image{}}
	for _, d := range all {
		if d.info.topics.image != nil {
			report.Images[d.path] = d.info.topics.image
		}
		err = errors.Join(err, c.run(ctx, d), c.checkTiered(ctx, d, all))
		report.Findings = append(report.Findings, d.take(d.path)...)
		for _, p := range d.partitions {
			report.Findings = append(report.Findings, p.take(p.dir)...)
		}
		report.Partitions += len(d.partitions)
	}
	report.Bytes = c.done.Load()
	report.Elapsed = time.Since(c.began)
	return report, err
}

// locateAll returns the directories that the arguments stand for, each once. An argument that stands for none is an
// error, except for an empty disk beside other log directories.
func locateAll(fsys vfs.FS, paths []string) (dirs []string, _ error) {
	for _, path := range paths {
		found, err := files.Locate(fsys, filepath.Clean(path))
		if err != nil {
			return nil, err
		}
		entries, _ := fsys.ReadDir(path)
		isOwnEntry := func(e fs.DirEntry) bool { return !files.IsSystemDir(e.Name()) }
		if len(found) == 0 && slices.ContainsFunc(entries, isOwnEntry) {
			return nil, fmt.Errorf("%s: %w", path, files.ErrNoLogDir)
		}
		dirs = append(dirs, slices.DeleteFunc(found, func(dir string) bool { return slices.Contains(dirs, dir) })...)
	}
	if len(dirs) == 0 && len(paths) > 0 {
		return nil, fmt.Errorf("%s: %w", paths[0], files.ErrNoLogDir)
	}
	return dirs, nil
}

// A checkRun holds the state of one call to Dirs.
type checkRun struct {
	o     Options
	began time.Time
	total map[string]int64 // bytes of batches by partition directory
	sum   int64

	done     atomic.Int64
	finished atomic.Int64
	waited   atomic.Int64 // total wait in ns; see stableFiles
	progress sync.Mutex   // held while Progress runs
	reported atomic.Int64
}

// A dirCheck is one argument of Dirs: a log directory or a single partition directory.
type dirCheck struct {
	path string
	*collector
	partitions []*partition
	logDir     bool
	info       *logDir
}

func (c *checkRun) open(path string) (*dirCheck, error) {
	entries, err := c.o.FS.ReadDir(path)
	if err != nil {
		return nil, err
	}
	d := &dirCheck{path: path, collector: &collector{}}
	if files.IsPartitionDir(path, entries) {
		d.partitions = append(d.partitions, c.partition(path))
		return d, c.measure(path, entries)
	}
	d.logDir = true
	for _, e := range files.Sorted(entries) {
		sub := filepath.Join(path, e.Name())
		if !files.IsDir(c.o.FS, sub, e) {
			continue
		}
		inner, isPartition, err := files.ReadPartition(c.o.FS, sub)
		if errors.Is(err, fs.ErrNotExist) { // a running broker has deleted it
			continue
		}
		if err != nil {
			return nil, err
		}
		if isPartition {
			d.partitions = append(d.partitions, c.partition(sub))
			if err := c.measure(sub, inner); err != nil {
				return nil, err
			}
		} else if e.Name() != remoteIndexDir {
			d.note(sub, -1, -1,
				"not a partition directory; gregor ignores it, but Kafka does not start until it is moved away")
		}
	}
	return d, nil
}

func (c *checkRun) partition(path string) *partition {
	p := newPartition(c.o.FS, path, &collector{})
	p.shallow = c.o.Shallow
	p.read = c.count
	return p
}

// measure adds the sizes of a partition's segments and snapshots to the totals for progress reports.
func (c *checkRun) measure(path string, entries []fs.DirEntry) error {
	for _, e := range entries {
		if kind, _ := files.Classify(e.Name()); kind != files.LogFile && kind != files.KRaftSnapshot {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		c.total[path] += info.Size()
		c.sum += info.Size()
	}
	return nil
}

// progressStep is the number of bytes between two calls to Options.Progress.
const progressStep = 64 << 20

func (c *checkRun) count(n int64) {
	done := c.done.Add(n)
	before := c.reported.Load()
	// If several workers pass the step together, only the one that wins the swap reports.
	if c.o.Progress == nil || done-before < progressStep || !c.reported.CompareAndSwap(before, done) {
		return
	}
	c.progress.Lock()
	defer c.progress.Unlock()
	// A file can grow after it was measured, and a partition can be read again, so done can exceed the sum.
	c.o.Progress(Progress{min(c.done.Load(), c.sum), c.sum, int(c.finished.Load()), time.Since(c.began)})
}

// run checks the partitions of one argument. It starts with the largest, so that the workers finish at about the same
// time.
func (c *checkRun) run(ctx context.Context, d *dirCheck) error {
	queue := slices.SortedStableFunc(slices.Values(d.partitions), func(a, b *partition) int {
		return int(max(-1, min(1, c.total[b.dir]-c.total[a.dir])))
	})
	work := make(chan *partition)
	errs := make([]error, max(1, c.o.Workers))
	var workers sync.WaitGroup
	for i := range errs {
		workers.Go(func() {
			for p := range work {
				if err := c.checkStable(ctx, p); err != nil {
					errs[i] = errors.Join(errs[i], err)
				}
				c.finished.Add(1)
			}
		})
	}
	for _, p := range queue {
		work <- p
	}
	close(work)
	workers.Wait()
	return errors.Join(errs...)
}
