package diskqueue

import (
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A Wrapper is a file that passes its reads unchanged to another file. BeginRead reads that file directly.
type Wrapper interface {
	ReadsFrom() vfs.File
}

// A Read is a read that has its thread, but no buffer yet.
type Read struct {
	file   vfs.File
	permit Permit
}

// BeginRead waits until a range of f may be read. The caller takes its buffer afterwards, so the limit on threads also
// limits the buffers. It must then call Finish, and must not wait for anything in between.
//
// If beforeWait is not nil, it is called before each wait, so that the caller can free the buffers that it already has. No
// permit is held during that call. A file that does not belong to a Queue never waits.
func BeginRead(f vfs.File, position, size int64, beforeWait func()) Read {
	for {
		switch outer := f.(type) {
		case *file:
			return Read{outer.File, outer.acquireRead(position, size, beforeWait)}
		case Wrapper:
			f = outer.ReadsFrom()
		default:
			return Read{file: f}
		}
	}
}

// Finish reads the range or a part of it, like ReadAt, and passes the thread on. It must be called exactly once.
func (r Read) Finish(p []byte, position int64) (int, error) {
	defer r.permit.Release()
	return r.file.ReadAt(p, position)
}

// acquireRead waits for the permit to read a range. It finds out whether the read needs the disk only if the read would
// otherwise have to wait, because that costs system calls. See BeginRead for beforeWait.
func (f *file) acquireRead(position, size int64, beforeWait func()) Permit {
	p, ok := f.dir.lanes[coldRead].try(f.key)
	if ok {
		return p
	}
	q := f.dir.queue
	if f.tail.contains(position, time.Since(q.created)) {
		return f.acquireWith(tailRead, beforeWait)
	}
	p = f.acquireWith(cachedRead, beforeWait)
	if q.resident(f, position, size) {
		return p
	}
	p.Release()
	return f.acquireWith(coldRead, beforeWait)
}

// acquireWith is acquire, but first calls beforeWait if no permit is free.
func (f *file) acquireWith(k kind, beforeWait func()) Permit {
	if beforeWait != nil {
		p, ok := f.dir.lanes[k].try(f.key)
		if ok {
			return p
		}
		beforeWait()
	}
	return f.acquire(k)
}
