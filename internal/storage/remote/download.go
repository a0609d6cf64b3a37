package remote

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// One request for consecutive blocks takes as many as fit in these limits, and at least one.
const (
	requestSize   = 4 << 20
	requestBlocks = 1024
)

// smallDownload is the memory that is reserved for a download of unknown size.
const smallDownload = 16 << 10

// corrupt returns the error for an object whose corruption may affect the whole segment.
func corrupt(seg *Segment, object string, position int64, reason error) *CorruptError {
	return &CorruptError{Object: object, Position: position, Start: seg.Start, End: seg.End, Err: reason}
}

// storeError describes a failed request. A missing object is corruption.
func storeError(seg *Segment, object string, err error) error {
	if errors.Is(err, objectstore.ErrNotFound) {
		return corrupt(seg, object, -1, ErrMissing)
	}
	if errors.Is(err, context.DeadlineExceeded) { // not wrapped, because the reader's own deadline has not passed
		return fmt.Errorf("download %s: the object store did not respond in time: %v", object, err)
	}
	return fmt.Errorf("download %s: %w", object, err)
}

// get downloads up to length bytes. Its memory grows with the bytes that arrive, whatever length is.
func (s *Storage) get(ctx context.Context, seg *Segment, object string, position, length int64) ([]byte, error) {
	body, err := s.store.Get(ctx, object, position, length)
	if err != nil {
		return nil, storeError(seg, object, err)
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, length))
	s.cache.downloaded.Add(int64(len(data)))
	if err != nil {
		return nil, storeError(seg, object, err)
	}
	return data, nil
}

// The functions that plan a download copy the segment, because the download may outlive the caller's.

func (s *Storage) manifestDownload(seg Segment) download {
	return download{first: manifestItem, count: 1, memory: smallDownload, run: func(ctx context.Context, deliver func(content)) error {
		object := s.readStem(&seg) + manifestSuffix
		text, err := s.get(ctx, &seg, object, 0, maxManifestSize+1)
		if own := s.stem(&seg) + manifestSuffix; errors.Is(err, ErrMissing) && own != object {
			object = own // where the plugin looks
			text, err = s.get(ctx, &seg, object, 0, maxManifestSize+1)
		}
		if err != nil {
			return err
		}
		m, err := s.parseManifest(text)
		if err == nil {
			err = m.belongsTo(&seg)
		}
		if err != nil {
			return corrupt(&seg, object, -1, sizedIfShort(err, len(text), maxManifestSize+1))
		}
		size := int64(len(text) + 8*len(m.storedStarts))
		if m.extension != nil {
			size += 32 * int64(cap(m.extension.Outcomes))
		}
		deliver(content{manifest: m, size: size})
		return nil
	}}
}

func (s *Storage) indexDownload(seg Segment, m *manifest, kind IndexKind) download {
	memory := max(smallDownload, m.indexes[kind].Size)
	return download{first: indexItem(kind), count: 1, memory: memory, run: func(ctx context.Context, deliver func(content)) error {
		index, err := s.getIndex(ctx, &seg, m, kind)
		if err == nil {
			deliver(content{data: index})
		}
		return err
	}}
}

func (s *Storage) getIndex(ctx context.Context, seg *Segment, m *manifest, kind IndexKind) (index []byte, err error) {
	object, where := s.IndexObject(seg, kind), m.indexes[kind]
	var reason error
	if s.options.Layout == Local {
		index, err = s.get(ctx, seg, object, 0, maxIndexSize)
		if kind == TxnIndex && errors.Is(err, ErrMissing) {
			// Kafka before 4.0 does not record that a segment has none, so the log has to show whether it is lost.
			if aborts, scanErr := s.hasAbortMarker(ctx, seg); !aborts {
				err = scanErr
			}
		}
	} else {
		var c *segmentCipher
		if c, err = s.cipher(seg, m); err == nil {
			index, err = s.get(ctx, seg, object, where.Position, where.Size)
		}
		if int64(len(index)) < where.Size {
			reason = fmt.Errorf("object is truncated: it should have at least %d bytes", where.Position+where.Size)
			reason = sizedError{reason, where.Position + int64(len(index))}
		} else if c != nil {
			index, reason = c.open(index)
		}
	}
	if err != nil {
		return nil, err
	}
	if reason == nil && m.extension != nil {
		reason = checkCRC(index, m.extension.IndexCRCs[kind])
	}
	if reason == nil {
		size := len(index)
		index, reason = checkIndex(seg, kind, index)
		if reason != nil && s.options.Layout == Local {
			reason = sizedIfShort(reason, size, maxIndexSize)
		}
	}
	if reason != nil {
		return nil, corrupt(seg, object, -1, fmt.Errorf("%s: %w", kind, reason))
	}
	return index, nil
}

// hasAbortMarker searches a plain log, up to its first invalid batch header.
func (s *Storage) hasAbortMarker(ctx context.Context, seg *Segment) (bool, error) {
	body, err := s.store.Get(ctx, s.Object(seg), 0, seg.Size)
	if err != nil {
		return false, storeError(seg, s.Object(seg), err)
	}
	defer body.Close()
	const markerSizeMax = 256
	for r := bufio.NewReaderSize(body, minPooledSize); err == nil; {
		var head []byte
		if head, err = r.Peek(markerSizeMax); err != nil && err != io.EOF {
			break
		}
		batch, invalid := record.First(head)
		if len(head) < record.LogOverhead || invalid != nil && invalid != record.ErrShort {
			return false, nil
		}
		if batch != nil && batch.IsControl() {
			for marker := range batch.Records() {
				if kind, err := record.ParseControl(marker.Key); err == nil && kind == record.ControlAbort {
					return true, nil
				}
			}
		}
		_, err = io.CopyN(io.Discard, r, record.LogOverhead+int32At(head, 8))
	}
	if err == io.EOF {
		return false, nil
	}
	return false, storeError(seg, s.Object(seg), err)
}

func checkCRC(data []byte, want uint32) error {
	if got := crc32c.Checksum(data); got != want {
		return fmt.Errorf("CRC-32C of %d bytes is %08x, want %08x", len(data), got, want)
	}
	return nil
}

// cipher returns nil for a segment that is not encrypted.
func (s *Storage) cipher(seg *Segment, m *manifest) (*segmentCipher, error) {
	if m.cipher == nil {
		return nil, nil
	}
	c, err := m.cipher()
	if err != nil {
		return nil, fmt.Errorf("read %s (offsets %d to %d): %w", s.Object(seg), seg.Start, seg.End, err)
	}
	return c, nil
}

// blockDownload plans the download of the block first and of the blocks after it, up to last, that the cache lacks too.
// The caller must hold the cache's lock.
func (s *Storage) blockDownload(seg Segment, m *manifest, first, last int32, p priority) download {
	end := first + 1
	limit := min(requestSize, s.cache.size.Load()/8)
	for end <= last && end-first < requestBlocks && m.start(end+1)-m.start(first) <= limit && s.cache.lacks(&seg, end, p) {
		end++
	}
	memory := m.start(end) - m.start(first)
	if m.compressed {
		memory += m.storedLength(first)
	}
	return download{first: first, count: end - first, memory: memory, run: func(ctx context.Context, deliver func(content)) error {
		return s.getBlocks(ctx, &seg, m, first, end, deliver)
	}}
}

// getBlocks delivers each block as soon as it has arrived. A corrupt block does not affect the others.
func (s *Storage) getBlocks(ctx context.Context, seg *Segment, m *manifest, first, end int32, deliver func(content)) error {
	c, err := s.cipher(seg, m)
	if err != nil {
		return err
	}
	object := s.Object(seg)
	body, err := s.store.Get(ctx, object, m.storedStart(first), m.storedStart(end)-m.storedStart(first))
	if err != nil {
		return storeError(seg, object, err)
	}
	defer body.Close()
	corruptBlock := func(i int32, reason error) *CorruptError {
		return &CorruptError{Object: object, Position: m.start(i), Length: m.length(i), Start: seg.Start, End: seg.End, Err: reason}
	}
	for i := first; i < end; i++ {
		stored := s.cache.buffer(m.storedLength(i))
		n, err := io.ReadFull(body, stored)
		s.cache.downloaded.Add(int64(n))
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			reason := fmt.Errorf("object is truncated: it should have %d bytes", m.storedSize)
			deliver(content{err: corruptBlock(i, sizedError{reason, m.storedStart(i) + int64(n)})})
			continue
		} else if err != nil {
			return storeError(seg, object, err)
		}
		data, err := s.decode(m, c, i, stored)
		result := content{data: data, buffer: stored, blockSize: m.blockSize}
		if m.compressed {
			s.cache.recycle(stored)
			result.buffer = data
		}
		if err != nil && m.isPlain() {
			result.mismatch = corruptBlock(i, err)
		} else if err != nil {
			result = content{err: corruptBlock(i, err)}
		}
		deliver(result)
	}
	return nil
}

// decode decrypts, decompresses and verifies a block. The result is a new buffer of the cache if the block is
// compressed, and otherwise a part of stored.
func (s *Storage) decode(m *manifest, c *segmentCipher, i int32, stored []byte) (data []byte, err error) {
	data = stored
	if c != nil {
		if data, err = c.open(stored); err != nil {
			return nil, err
		}
	}
	if m.compressed {
		if data, err = s.zstd.decompress(s.cache.buffer(m.length(i)), data); err != nil {
			return nil, fmt.Errorf("decompress chunk %d: %w", i, err)
		}
	}
	if int64(len(data)) != m.length(i) {
		return nil, fmt.Errorf("chunk %d has %d bytes, want %d", i, len(data), m.length(i))
	}
	if m.extension != nil {
		err = checkCRC(data, binary.BigEndian.Uint32(m.extension.BlockCRCs[4*int(i):]))
	}
	return data, err
}
