package segment

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/gregor-kafka/gregor/vfs"
)

// maxPadding limits how many bytes after the last entry are read to distinguish the zeros of a preallocated index from
// corruption. Kafka preallocates 10 MiB by default.
const maxPadding = 256 << 20

// readChunk is a multiple of both entry sizes.
const readChunk = 48 << 10

// An entry is an entry of the offset index or of the time index.
type entry[E any] interface {
	comparable
	append(b []byte) []byte
	follows(last E) bool
}

// A layout describes how the entries of one kind of index are encoded and ordered.
type layout[E entry[E]] struct {
	kind   Kind
	size   int // bytes of an entry in the file
	memory int // bytes of an E
	parse  func([]byte) E
	before E // sentinel that the first entry must follow

	// padding is true if zeros after the last entry are acceptable. They are not in a time index: padding means that
	// Kafka crashed, so the last entry may not have the segment's largest timestamp.
	padding bool
}

var (
	offsetLayout = &layout[offsetEntry]{
		kind:    IndexFile,
		size:    offsetEntrySize,
		memory:  8,
		parse:   parseOffsetEntry,
		before:  beforeOffsets,
		padding: true,
	}
	timeLayout = &layout[timeEntry]{
		kind:   TimeIndexFile,
		size:   timeEntrySize,
		memory: 16,
		parse:  parseTimeEntry,
		before: beforeTimes,
	}
)

// decodeIndex reads an index file of the given size. Entries must be in order and satisfy accept. They may be followed
// by the zeros that Kafka leaves after a crash, if the layout allows padding. For any other content sound is false, and
// no entry of the file may be trusted.
func decodeIndex[E entry[E]](
	l *layout[E], r io.ReaderAt, size int64, accept func(E) bool,
) (entries []E, sound bool, err error) {
	if size%int64(l.size) != 0 {
		return nil, false, nil
	}
	d := decoder[E]{layout: l, accept: accept, last: l.before}
	chunk := make([]byte, min(size, readChunk))
	for position := int64(0); position < size; position += int64(len(chunk)) {
		chunk = chunk[:min(size-position, readChunk)]
		if _, err := r.ReadAt(chunk, position); err != nil {
			if err == io.EOF {
				return nil, false, nil
			}
			return nil, false, err
		}
		if !d.add(chunk) {
			return nil, false, nil
		}
	}
	return d.finish(), l.padding || d.padding == 0, nil
}

// A decoder parses the entries of an index file and then checks its padding.
type decoder[E entry[E]] struct {
	*layout[E]
	accept  func(E) bool
	last    E
	entries []E
	padding int64 // bytes
}

func (d *decoder[E]) add(chunk []byte) bool {
	for ; len(chunk) > 0; chunk = chunk[d.size:] {
		if d.padding > 0 {
			d.padding += int64(len(chunk))
			return allZero(chunk) && d.padding <= maxPadding
		}
		e := d.parse(chunk)
		switch {
		case e.follows(d.last) && d.accept(e):
			d.entries = append(d.entries, e)
			d.last = e
		case allZero(chunk[:d.size]):
			d.padding = int64(d.size)
		default:
			return false
		}
	}
	return true
}

// finish returns the entries. An all-zero first entry is padding if only padding follows it. Without padding it is
// valid: it stands for a record with timestamp 0 at the base offset.
func (d *decoder[E]) finish() []E {
	var zero E
	if d.padding > 0 && len(d.entries) == 1 && d.entries[0] == zero {
		return nil
	}
	return d.entries
}

var zeros [readChunk]byte

func allZero(b []byte) bool { return bytes.Equal(b, zeros[:len(b)]) }

// loadIndex reads a whole index file, to find out whether the log has lost batches. A missing file counts as empty.
func loadIndex[E entry[E]](l *layout[E], s *Segment, accept func(E) bool) (entries []E, found, sound bool, err error) {
	f, err := s.files.open(l.kind, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, true, nil
	}
	if err != nil {
		return nil, false, false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, false, false, err
	}
	entries, sound, err = decodeIndex(l, f, size, accept)
	return entries, true, sound, err
}

// parseOrdered parses consecutive entries. ordered is false if one does not follow its predecessor.
func parseOrdered[E entry[E]](l *layout[E], b []byte) (entries []E, ordered bool) {
	entries = make([]E, len(b)/l.size)
	last := l.before
	for i := range entries {
		e := l.parse(b[i*l.size:])
		if !e.follows(last) {
			return nil, false
		}
		entries[i] = e
		last = e
	}
	return entries, true
}

func encodeEntries[E entry[E]](l *layout[E], entries []E) []byte {
	return appendEntries(make([]byte, 0, len(entries)*l.size), entries)
}

func appendEntries[E entry[E]](b []byte, entries []E) []byte {
	for _, e := range entries {
		b = e.append(b)
	}
	return b
}

// readEntriesAt fills b from the index file, starting with entry first. The file is opened for each read, because a
// page serves megabytes of the log and descriptors can be scarce.
func readEntriesAt[E entry[E]](l *layout[E], s *Segment, b []byte, first int) error {
	f, err := s.files.open(l.kind, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.ReadAt(b, int64(first)*int64(l.size))
	return err
}

// fileHas reports whether the index file is readable and already has the unstored entries of x.
func fileHas[E entry[E]](l *layout[E], s *Segment, x *pagedIndex[E]) bool {
	want := encodeEntries(l, x.unstored())
	got := make([]byte, len(want))
	return len(want) == 0 || readEntriesAt(l, s, got, x.stored) == nil && bytes.Equal(got, want)
}

// writeUnstored writes the unstored entries of x to their place in f.
func writeUnstored[E entry[E]](l *layout[E], f vfs.File, x *pagedIndex[E]) error {
	if len(x.unstored()) == 0 {
		return nil
	}
	_, err := f.WriteAt(encodeEntries(l, x.unstored()), int64(x.stored)*int64(l.size))
	return err
}

// storeIndex writes the unstored entries of x to the index file. If trim is true, it also truncates the file after the
// last entry. changed reports whether the file needs a sync.
func storeIndex[E entry[E]](l *layout[E], s *Segment, x *pagedIndex[E], trim bool) (changed bool, err error) {
	f, err := s.files.open(l.kind, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	changed = len(x.unstored()) > 0
	err = writeUnstored(l, f, x)
	if err != nil || !trim {
		return changed, err
	}
	size := int64(x.Load().count()) * int64(l.size)
	have, err := f.Size()
	if err != nil || have <= size {
		return changed, err
	}
	return true, f.Truncate(size)
}

// trimFile truncates a file to size if it is longer.
func trimFile(f vfs.File, size int64) error {
	have, err := f.Size()
	if err != nil || have <= size {
		return err
	}
	return f.Truncate(size)
}
