package files

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Remote presents one remote segment as the files of a partition directory, so that the code for local segments can
// read it. The indexes are held in memory, and the log is downloaded as it is read. It is not safe for concurrent use.
type Remote struct {
	vfs.FS
	Dir, Log string

	// Mismatches lists the plain blocks with a wrong checksum that were read. Reads return their bytes as they are, so
	// that the caller can find the corrupt batch and use the others.
	Mismatches []*remote.CorruptError

	ctx     context.Context
	storage *remote.Storage
	segment remote.Segment
	corrupt func(*remote.CorruptError)
	objects map[string]string // by path
	skipped []skippedRange
}

type skippedRange struct{ from, to int64 }

// OpenRemote returns the files of a segment. Until AddIndex is called there is only the log. corrupt is called once for
// each corrupt index and each unreadable range of the log. Such a range reads as zeros.
func OpenRemote(ctx context.Context, storage *remote.Storage, seg remote.Segment, corrupt func(*remote.CorruptError)) (*Remote, error) {
	if storage.Layout() == remote.Aiven {
		seg.TxnIndexEmpty = false // read what the manifest lists
	}
	r := &Remote{FS: vfs.NewMem(), Dir: filepath.Join(string(filepath.Separator), seg.Partition.String()), ctx: ctx, storage: storage, segment: seg, corrupt: corrupt}
	r.Log = filepath.Join(r.Dir, segment.Name(seg.Start, segment.LogFile, ""))
	r.objects = map[string]string{r.Log: storage.Object(&seg)}
	return r, errors.Join(vfs.MkdirAll(r.FS, r.Dir, filemode.Dir), vfs.WriteFileAtomic(r.FS, r.Log, nil))
}

// IndexKinds returns the kinds of index that a remote segment has.
func IndexKinds() []remote.IndexKind {
	return []remote.IndexKind{remote.OffsetIndex, remote.TimeIndex, remote.TxnIndex, remote.ProducerSnapshot, remote.LeaderEpochs}
}

// IndexPath returns the file of an index.
func (r *Remote) IndexPath(kind remote.IndexKind) string {
	return filepath.Join(r.Dir, map[remote.IndexKind]string{
		remote.OffsetIndex:      segment.Name(r.segment.Start, segment.IndexFile, ""),
		remote.TimeIndex:        segment.Name(r.segment.Start, segment.TimeIndexFile, ""),
		remote.TxnIndex:         segment.Name(r.segment.Start, segment.TxnIndexFile, ""),
		remote.ProducerSnapshot: producer.SnapshotName(r.segment.End + 1),
		remote.LeaderEpochs:     checkpoint.LeaderEpochs,
	}[kind])
}

// AddIndex downloads an index and returns its size, or -1 if it is corrupt and was not added.
func (r *Remote) AddIndex(kind remote.IndexKind) (size int, _ error) {
	index, err := r.storage.Index(r.ctx, &r.segment, kind)
	if e, ok := errors.AsType[*remote.CorruptError](err); ok {
		r.corrupt(e)
		return -1, nil
	} else if err != nil {
		return -1, err
	}
	r.objects[r.IndexPath(kind)] = r.storage.IndexObject(&r.segment, kind)
	return len(index), vfs.WriteFileAtomic(r.FS, r.IndexPath(kind), index)
}

// Object returns the key of the object that holds a file, or "" if the file was not added.
func (r *Remote) Object(path string) string { return r.objects[path] }

// Skipped reports whether the log has an unreadable range.
func (r *Remote) Skipped() bool { return len(r.skipped) > 0 }

// OpenFile implements vfs.FS.
func (r *Remote) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := r.FS.OpenFile(name, flag, perm)
	if err != nil || name != r.Log {
		return f, err
	}
	return remoteLog{f, r}, nil
}

type remoteLog struct {
	vfs.File
	r *Remote
}

func (f remoteLog) Size() (int64, error) { return f.r.segment.Size, nil }

func (f remoteLog) ReadAt(p []byte, position int64) (n int, err error) {
	r := f.r
	for n < len(p) && err == nil {
		at := position + int64(n)
		if i := slices.IndexFunc(r.skipped, func(s skippedRange) bool { return s.from <= at && at < s.to }); i >= 0 {
			zeros := int(min(int64(len(p)-n), r.skipped[i].to-at))
			clear(p[n : n+zeros])
			n += zeros
			continue
		}
		if at >= r.segment.Size {
			return n, io.EOF
		}
		var chunks []remote.Chunk
		chunks, err = r.storage.Chunks(r.ctx, nil, &r.segment, at, int64(len(p)-n))
		for _, c := range chunks {
			if c.Mismatch != nil && !slices.ContainsFunc(r.Mismatches, func(e *remote.CorruptError) bool { return e.Position == c.Mismatch.Position }) {
				r.Mismatches = append(r.Mismatches, c.Mismatch)
			}
			n += copy(p[n:], c.Data)
			c.Release()
		}
		if e, ok := errors.AsType[*remote.CorruptError](err); ok {
			r.skip(e, position+int64(n))
			err = nil
		}
	}
	if !r.Skipped() {
		r.storage.ReadAhead(&r.segment, position, position+int64(n), nil)
	}
	return n, err
}

// skip records the corrupt range that a read has found at a position. It reports adjacent ranges only once.
func (r *Remote) skip(e *remote.CorruptError, position int64) {
	s := skippedRange{position, r.segment.Size}
	if e.Length > 0 {
		s.to = max(e.Position+e.Length, position+1)
	}
	if last := len(r.skipped) - 1; last >= 0 && r.skipped[last].to == s.from {
		r.skipped[last].to = s.to
		return
	}
	r.skipped = append(r.skipped, s)
	r.corrupt(e)
}
