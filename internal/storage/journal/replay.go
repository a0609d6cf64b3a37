package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Result says what a replay has changed. The zero value means that the segments had all batches of the journal.
type Result struct {
	Restored []Records // they were written to their segments
	SetAside []Records // they did not fit

	// Corruption is not nil if the journal or a part of it cannot be read, so that any log may lack acknowledged records.
	// CorruptPath is then the directory in which the file is set aside.
	Corruption  error
	CorruptPath string
}

// IsZero reports whether the replay has found nothing to do.
func (r *Result) IsZero() bool { return len(r.Restored)+len(r.SetAside) == 0 && r.Corruption == nil }

// Paths returns the -stray directories that the replay has created.
func (r *Result) Paths() (paths []string) {
	for _, records := range r.SetAside {
		paths = append(paths, records.Path)
	}
	if r.CorruptPath != "" {
		paths = append(paths, r.CorruptPath)
	}
	return paths
}

// Records are the batches of one log that its segments lacked.
type Records struct {
	Partition  topic.Partition
	First, End int64 // offsets
	Size       int64

	// These are set if the batches are set aside.
	Reason string
	Path   string
}

// CorruptAs is the partition under whose name a corrupt journal is set aside.
var CorruptAs = topic.Partition{Topic: checkpoint.Journal}

// Replay makes the segments of a log directory hold the batches of its journal durably, and then empties the journal. It
// must precede every other change of the logs, including their recovery. After an error, the next call starts again.
func Replay(fsys vfs.FS, dir string, now time.Time) (Result, error) {
	r, err := openReader(fsys, dir)
	if r == nil {
		return Result{}, err
	}
	p := replayer{fs: fsys, dir: dir, now: now, reader: r}
	// gregor empties the journal before it writes this marker, so with entries it is that of another broker.
	p.otherBrokerRan, _, err = checkpoint.ReadCleanShutdown(fsys, filepath.Join(dir, checkpoint.CleanShutdown))
	var result Result
	if err == nil {
		result, err = p.replay()
	}
	if err = errors.Join(err, r.Close()); err != nil {
		if vfs.IsFull(err) {
			err = fmt.Errorf("%w; free up to %s, and keep the journal, which has acknowledged records", err, human.Bytes(r.size))
		}
		return result, fmt.Errorf("cannot replay %s: %w", pathIn(dir), err)
	}
	result.Corruption = r.corruption
	if r.corruption != nil {
		result.CorruptPath, err = p.setFileAside(r.corruption)
		return result, err
	}
	if r.size == headerSize {
		return result, nil
	}
	return result, emptyFile(fsys, dir, &r.header)
}

// Exists reports whether a directory has a journal, or the replacement that a full disk has left instead of an empty one.
// A directory keeps its journal once it has one.
func Exists(fsys vfs.FS, dir string) bool {
	return slices.ContainsFunc([]string{pathIn(dir), replacementIn(dir)}, func(path string) bool {
		_, err := fsys.Stat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// ReportLost is Replay for a directory whose journal is needed, but does not exist. It treats that like a corrupt one.
func ReportLost(fsys vfs.FS, dir string, now time.Time) (result Result, err error) {
	result.Corruption = errors.New("the file is missing")
	result.CorruptPath, err = (&replayer{fs: fsys, dir: dir, now: now}).setFileAside(result.Corruption)
	return result, err
}

// A replayer holds the state of one replay.
type replayer struct {
	fs             vfs.FS
	dir            string
	now            time.Time
	reader         *reader
	otherBrokerRan bool
}

// replayWorkers is the number of logs whose syncs overlap.
const replayWorkers = 16

func (p *replayer) replay() (result Result, _ error) {
	partitions := slices.SortedFunc(maps.Keys(p.reader.logs), topic.Partition.Compare)
	restored, setAside := make([]Records, len(partitions)), make([]Records, len(partitions))
	errs := make([]error, len(partitions))
	parallel.NewPoolOf(replayWorkers).Each(len(partitions), func(i int) {
		l := logReplay{replayer: p, partition: partitions[i]}
		errs[i] = l.run()
		if errs[i] == nil && len(l.misfits) > 0 {
			l.setAside.Path, errs[i] = p.setAside(l.setAside, l.topicID, l.misfits)
		}
		restored[i], setAside[i] = l.restored, l.setAside
	})
	result.Restored = slices.DeleteFunc(restored, func(r Records) bool { return r.Size == 0 })
	result.SetAside = slices.DeleteFunc(setAside, func(r Records) bool { return r.Path == "" })
	return result, cmp.Or(errs...)
}

// A misfit is a run of batches of one segment that the replay may not write.
type misfit struct {
	base    int64 // of the segment
	first   int64 // offset
	batches []extent
}

// setAside copies batches to a -stray directory, and returns its path.
func (p *replayer) setAside(r Records, topicID uuid.UUID, misfits []misfit) (string, error) {
	path, err := discard.Create(p.fs, p.dir, topicID, discard.Note{
		Topic:     r.Partition.Topic,
		Partition: r.Partition.Partition,
		Reason:    discard.Diverged,
		Detail:    checkpoint.Journal + " had these records, but they no longer fit the log, because " + r.Reason,
		Time:      p.now,
		Start:     r.First,
		End:       r.End,
		Expires:   true,
	})
	if err != nil {
		return "", err
	}
	for _, m := range misfits {
		parts := make([]io.Reader, len(m.batches))
		for i, at := range m.batches {
			parts[i] = io.NewSectionReader(p.reader, int64(at.position), int64(at.size))
		}
		name := segment.Name(m.first, segment.LogFile, "")
		if err := discard.Copy(p.fs, path, name, io.MultiReader(parts...)); err != nil {
			// The journal still has the batches, so the incomplete directory holds nothing of its own.
			return "", errors.Join(err, vfs.RemoveAll(p.fs, path))
		}
	}
	return path, nil
}

// setFileAside moves a corrupt journal to a -stray directory, which makes it a hold, and returns that directory.
func (p *replayer) setFileAside(cause error) (string, error) {
	// Without the start marker, recovery takes no log for durable. The logs then skip the offsets that they may have
	// lost, and do not count as complete in an election.
	if !p.otherBrokerRan {
		err := p.fs.Remove(filepath.Join(p.dir, checkpoint.CleanState))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	path, err := discard.Create(p.fs, p.dir, uuid.Zero, discard.Note{ // which also makes that removal durable
		Topic:  CorruptAs.Topic,
		Reason: discard.Unmatched,
		Detail: fmt.Sprintf("%s cannot be read (%v), so after a power loss any partition of this log directory "+
			"may lack its last records; the entries that could be read are restored or set aside separately",
			checkpoint.Journal, cause),
		Time: p.now,
		Lost: true,
	})
	if err != nil {
		return "", err
	}
	if p.reader == nil {
		return path, nil
	}
	if err := p.fs.Rename(pathIn(p.dir), pathIn(path)+recovery.AsideSuffix); err != nil {
		return "", err
	}
	return path, errors.Join(p.fs.SyncDir(path), p.fs.SyncDir(p.dir))
}
