package archive

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"
	"iter"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	// ObjectSize is the size that a data object exceeds only if it has a single batch. Readers and writers hold whole
	// objects in memory.
	ObjectSize = 8 << 20

	objectSizeMax = 1 << 30
	bufferSize    = ObjectSize + 8<<10 // leaves room for the header of the encryption
	buffersKept   = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// buffers holds unused buffers of bufferSize.
type buffers chan []byte

func (b buffers) get() []byte {
	select {
	case buffer := <-b:
		return buffer[:0]
	default:
		return make([]byte, 0, bufferSize)
	}
}

func (b buffers) put(buffer []byte) {
	if cap(buffer) != bufferSize {
		return
	}
	select {
	case b <- buffer:
	default:
	}
}

// Digest identifies a batch with its offset and leader epoch.
func Digest(b record.Batch) string {
	sum := sha256.Sum256(b)
	return fmt.Sprintf("%x", sum[:16])
}

// read returns the verified batches of an object. It uses buffer if that is large enough.
func (r *Repository) read(ctx context.Context, o *Object, buffer []byte) ([]byte, error) {
	reader, err := r.store.Get(ctx, r.place.Prefix+o.Key, 0, -1)
	if err != nil {
		return nil, r.objectError(o.Key, err)
	}
	defer reader.Close()
	if int64(cap(buffer)) <= o.Size {
		buffer = make([]byte, o.Size+1)
	}
	n, err := io.ReadFull(reader, buffer[:o.Size+1])
	data := buffer[:n]
	switch {
	case err == nil:
		return nil, r.corrupt(o.Key, "it has more than %d bytes", o.Size)
	case err != io.EOF && err != io.ErrUnexpectedEOF:
		return nil, r.objectError(o.Key, err)
	case int64(n) != o.Size:
		return nil, r.corrupt(o.Key, "it has %d bytes instead of %d", n, o.Size)
	case crc32.Checksum(data, castagnoli) != o.CRC:
		return nil, r.corrupt(o.Key, "it does not match its checksum (offsets %d to %d)", o.First, o.Last)
	case o.KeyID != "":
		if data, err = r.unseal(o.Key, data); err != nil {
			return nil, err
		}
	}
	last := o.First - 1
	for rest := data; len(rest) > 0; {
		b, err := record.First(rest)
		if err == nil {
			err = b.Verify()
		}
		if err == nil && (b.BaseOffset() <= last || b.LastOffset() < b.BaseOffset()) {
			err = fmt.Errorf("offset %d follows offset %d", b.BaseOffset(), last)
		}
		if err != nil {
			return nil, r.corrupt(o.Key, "byte %d: %v", len(data)-len(rest), err)
		}
		last, rest = b.LastOffset(), rest[b.Size():]
	}
	if last != o.Last {
		return nil, r.corrupt(o.Key, "it ends at offset %d instead of %d", last, o.Last)
	}
	return data, nil
}

// Sets yields the batches of a partition that have an offset of at least from and p.Start, and below p.End. Each set
// has the consecutive batches of one object, and is valid until the next step. The caller may modify it. An error is an
// *ObjectError, and ends the iteration.
func (r *Repository) Sets(ctx context.Context, p *Partition, from int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		from, objects := max(from, p.Start), p.Needed()
		if len(objects) == 0 {
			return
		}
		buffer := r.memory.get()
		defer r.memory.put(buffer)
		for i := range objects {
			if objects[i].Last < from {
				continue
			}
			set, err := r.read(ctx, &objects[i], buffer)
			if err != nil {
				yield(nil, err)
				return
			}
			if objects[i].First < from || objects[i].Last >= p.End {
				set = clip(set, from, p.End)
			}
			set = p.seam.filter(&objects[i], set)
			if len(set) > 0 && !yield(set, nil) {
				return
			}
		}
	}
}

// clip returns the batches whose last offsets are from start to before end.
func clip(set []byte, start, end int64) []byte {
	skipped, size := 0, 0
	for b := range record.Batches(set) {
		if b.LastOffset() >= end {
			break
		}
		size += b.Size()
		if b.LastOffset() < start {
			skipped = size
		}
	}
	return set[skipped:size]
}

// Batches is like Sets, but yields single batches.
func (r *Repository) Batches(ctx context.Context, p *Partition, from int64) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		for set, err := range r.Sets(ctx, p, from) {
			if err != nil {
				yield(nil, err)
				return
			}
			for b := range record.Batches(set) {
				if !yield(b, nil) {
					return
				}
			}
		}
	}
}

// LastBatches returns the headers of the batches in the last object that a partition needs.
func (r *Repository) LastBatches(ctx context.Context, p *Partition) (tail logmatch.Tail, _ error) {
	objects := p.Needed()
	if len(objects) == 0 {
		return nil, nil
	}
	for b, err := range r.Batches(ctx, p, objects[len(objects)-1].First) {
		if err != nil {
			return nil, err
		}
		tail = append(tail, logmatch.Header(b))
	}
	return tail, nil
}
