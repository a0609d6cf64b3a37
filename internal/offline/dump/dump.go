package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/schema"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrDamaged means that Files found corrupt data. The rest of the output is complete.
var ErrDamaged = errors.New("found corrupt data")

// Options are the options of kafka-dump-log.
type Options struct {
	FS vfs.FS // nil means the host's file system

	JSON               bool // print one object per record or index entry
	PrintDataLog       bool // print keys and values; implies DeepIteration
	DeepIteration      bool // print a line for each record
	SkipRecordMetadata bool // print only the key and value of each record
	Secrets            bool // print the SCRAM keys and passwords in the metadata
	Decoder            schema.Decoder
	KeyClass           schema.Class // text format of keys that Decoder does not decode
	ValueClass         schema.Class // text format of such values
	IndexSanityCheck   bool         // only check that indexes are internally consistent
	VerifyIndexOnly    bool         // only print index entries that the log contradicts
	MaxMessageSize     int          // largest batch, in bytes, that an index entry may point at; 0 means no limit
	MaxBytes           int64        // read at most this many bytes of each segment; 0 means no limit

	Warnings io.Writer // receives why transactions are unresolved and, in JSON mode, corruption messages; may be nil
}

// Files prints the contents of log directories, partition directories or single files. It skips corrupt data and
// continues, and then returns an error that matches ErrDamaged.
func Files(ctx context.Context, w io.Writer, paths []string, o Options) error {
	if o.FS == nil {
		o.FS = vfs.OS
	}
	d := &dumper{ctx: ctx, o: o, out: &output{w: w}}
	for _, path := range paths {
		if err := d.withJournal(filepath.Clean(path)); err != nil {
			return d.finish(err)
		}
	}
	return d.finish(nil)
}

// withJournal prints a path, whose segments include the records that a power loss has left only in the journal.
func (d *dumper) withJournal(path string) error {
	if filepath.Base(path) == checkpoint.Journal { // a replay would empty it
		return d.path(path)
	}
	disk := d.o.FS
	full := path
	if abs, err := filepath.Abs(path); err == nil && disk == vfs.OS { // the journal may be above the working directory
		full = abs
	}
	below, _ := files.Locate(disk, full) // d.path reports the error
	view, err := startup.NewView(disk, append(below, full))
	if err != nil {
		return err
	}
	defer view.Close()
	if len(view.Replays) == 0 {
		return d.path(path)
	}
	for _, dir := range slices.Sorted(maps.Keys(view.Replays)) {
		if r := view.Replays[dir]; r.Corruption != nil || len(r.SetAside) > 0 {
			d.warn(fmt.Errorf("%s has records that are not shown; see gregor check", filepath.Join(dir, checkpoint.Journal)))
		}
	}
	d.o.FS = view.FS
	defer func() {
		d.dropLookahead() // it reads from the view
		d.o.FS = disk
	}()
	return d.path(full)
}

// finish writes the rest of the output, and returns the result of a dump that ended with err.
func (d *dumper) finish(err error) error {
	d.dropLookahead()
	if err := errors.Join(d.out.flush(), err); err != nil {
		return err
	}
	if d.corrupt > 0 {
		return fmt.Errorf("%w in %s", ErrDamaged, human.Count(d.corrupt, "place"))
	}
	return nil
}

// A dumper holds the state of one call to Files.
type dumper struct {
	ctx     context.Context
	o       Options
	out     *output
	corrupt int
	remote  *remoteFiles // the current segment, in a call to Remote
	ahead   *lookahead   // nil until a transactional batch needs it
}

// An output buffers text and writes it in large pieces.
type output struct {
	w io.Writer
	b []byte
}

// outputSize is the buffer size at which output is written.
const outputSize = 128 << 10

func (o *output) flush() error {
	_, err := o.w.Write(o.b)
	o.b = o.b[:0]
	return err
}

func (o *output) flushFull() error {
	if len(o.b) < outputSize {
		return nil
	}
	return o.flush()
}

func (o *output) printf(format string, args ...any) { o.b = fmt.Appendf(o.b, format, args...) }

func (d *dumper) path(path string) error {
	info, err := d.o.FS.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return d.file(path, "", 0)
	}
	entries, err := d.o.FS.ReadDir(path)
	if err != nil {
		return err
	}
	if files.IsPartitionDir(path, entries) {
		logStart, err := d.logStarts(filepath.Dir(path))
		if err != nil {
			return err
		}
		return d.partition(path, entries, logStart)
	}
	dirs, err := files.Locate(d.o.FS, path)
	if err == nil && len(dirs) == 0 {
		return fmt.Errorf("%s: %w", path, files.ErrNoLogDir)
	}
	for i := 0; err == nil && i < len(dirs); i++ {
		if entries, err = d.o.FS.ReadDir(dirs[i]); err == nil {
			err = d.logDir(dirs[i], entries)
		}
	}
	return err
}

// logStarts returns the log start offsets of the partitions in a log directory. Only JSON output needs them.
func (d *dumper) logStarts(dir string) (map[topic.Partition]int64, error) {
	if !d.o.JSON {
		return nil, nil
	}
	if _, err := checkpoint.ReadOffsets(d.o.FS, filepath.Join(dir, checkpoint.LogStartOffsets)); errors.Is(err, checkpoint.ErrCorrupt) {
		d.warn(err)
	}
	return files.LogStarts(d.o.FS, dir)
}

func (d *dumper) logDir(path string, entries []fs.DirEntry) error {
	logStart, err := d.logStarts(path)
	if err != nil {
		return err
	}
	for _, e := range files.Sorted(entries) {
		sub := filepath.Join(path, e.Name())
		if !files.IsDir(d.o.FS, sub, e) {
			if !d.o.JSON {
				err = d.file(sub, "", 0)
			}
		} else if inner, isPartition, readErr := files.ReadPartition(d.o.FS, sub); readErr != nil {
			err = readErr
		} else if isPartition {
			err = d.partition(sub, inner, logStart)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// partition prints all files of a partition, or only the .log files in JSON mode.
func (d *dumper) partition(path string, entries []fs.DirEntry, logStarts map[topic.Partition]int64) error {
	p, inactive, _ := files.ParseDir(path)
	logStart := logStarts[p]
	if inactive != "" {
		logStart = 0
	}
	for _, e := range entries {
		kind, _ := files.Classify(e.Name())
		if e.IsDir() || d.o.JSON && kind != files.LogFile {
			continue
		}
		if err := d.file(filepath.Join(path, e.Name()), path, logStart); err != nil {
			return err
		}
	}
	return nil
}

// file prints a file. dir is its partition directory, or "" if the file was not found by listing one.
func (d *dumper) file(path, dir string, logStart int64) error {
	if err := d.ctx.Err(); err != nil {
		return err
	}
	kind, base := files.Classify(path)
	switch kind {
	case files.LogFile, files.KRaftSnapshot:
		return d.batches(path, kind, base, logStart)
	case files.OffsetIndexFile, files.TimeIndexFile, files.TxnIndexFile:
		return d.index(path, kind, base)
	case files.ProducerSnapshot:
		return d.producers(path)
	case files.OtherFile, files.Leftover, files.CleanShutdown, files.CleanState, files.LeftAlone, files.OwnFile, files.Running, files.MetaProperties, files.QuorumState, files.PartitionMetadata, files.OffsetCheckpoint, files.EpochCheckpoint:
		return d.text(path, kind, dir != "")
	}
	return nil
}

// heading prints the line that precedes the contents of a file.
func (d *dumper) heading(path string) {
	if !d.o.JSON {
		d.out.printf("Dumping %s\n", d.name(path))
	}
}

// warn reports corruption: as a line of the text output, or to Options.Warnings in JSON mode.
func (d *dumper) warn(err error) {
	d.corrupt++
	if !d.o.JSON {
		d.out.printf("Damage: %v\n", err)
	} else if d.o.Warnings != nil {
		fmt.Fprintf(d.o.Warnings, "damage: %v\n", err)
	}
}

func (o *Options) maxBytes() int64 {
	if o.MaxBytes <= 0 {
		return math.MaxInt64
	}
	return o.MaxBytes
}
