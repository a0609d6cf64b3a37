package remote

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// maxUploadChunks limits the size of a manifest. A segment that would have more chunks gets larger ones.
	maxUploadChunks = 1 << 16

	// An upload keeps its most recently used blocks: at least this many, and as many as fit in Options.UploadCacheSize.
	// The store reads a part once for its digest and again to send it, and several parts at once.
	uploadBlocks = 4
)

func (f *Files) indexes() [indexKinds][]byte {
	return [indexKinds][]byte{f.OffsetIndex, f.TimeIndex, f.ProducerSnapshot, f.LeaderEpochs, f.TxnIndex}
}

// Upload stores a segment and returns its CustomMetadata. It rejects indexes that a read would reject; the caller must
// have verified the batches. After a failure the caller should Delete the segment and draw a new ID.
func (s *Storage) Upload(ctx context.Context, seg *Segment, f Files) (custom []byte, err error) {
	if err = checkUpload(seg, &f); err == nil && s.options.Layout == Local {
		err = s.uploadLocal(ctx, seg, &f)
	} else if err == nil {
		custom, err = s.uploadAiven(ctx, seg, &f)
	}
	if err != nil {
		return nil, fmt.Errorf("upload %s: %w", seg, err)
	}
	return custom, nil
}

// UploadMemory estimates the memory that the upload of a segment needs, including its Files.
func (s *Storage) UploadMemory(logSize, indexesSize int64) int64 {
	o := &s.options
	block, recent := int64(plainBlockSize), int64(uploadBlocks*plainBlockSize)
	if o.Compress || o.EncryptWith != "" {
		block = int64(o.ChunkSize)
		recent = max(uploadBlocks*block, o.UploadCacheSize)
	}
	return 2*indexesSize + min(recent, logSize) + 2*min(block, logSize)
}

func checkUpload(seg *Segment, f *Files) error {
	if err := topic.ValidateName(seg.Topic); err != nil {
		return err
	}
	if seg.Size < 0 || seg.Size > math.MaxInt32 || seg.Start < 0 || seg.End < seg.Start {
		return fmt.Errorf("invalid offsets, or invalid size %d", seg.Size)
	}
	for kind, index := range f.indexes() {
		if _, err := checkIndex(seg, IndexKind(kind), index); err != nil {
			return fmt.Errorf("%w: %s: %v", record.ErrCorrupt, IndexKind(kind), err)
		}
	}
	return nil
}

func (s *Storage) put(ctx context.Context, key string, data []byte) error {
	return s.store.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}

func (s *Storage) uploadLocal(ctx context.Context, seg *Segment, f *Files) error {
	err := s.store.Put(ctx, s.stem(seg)+logSuffix, f.Log, seg.Size)
	for _, kind := range []IndexKind{OffsetIndex, TimeIndex, TxnIndex, ProducerSnapshot, LeaderEpochs} {
		if index := f.indexes()[kind]; err == nil && (kind != TxnIndex || len(index) > 0) {
			err = s.put(ctx, s.stem(seg)+kind.localSuffix(), index)
		}
	}
	return err
}

func (s *Storage) uploadAiven(ctx context.Context, seg *Segment, f *Files) (_ []byte, err error) {
	j := manifestJSON{Version: "1"}
	j.Compression = s.options.Compress && !(s.options.CompressionHeuristic && startsCompressed(f.Log, seg.Size))
	body := &logBody{log: f.Log, recentMax: s.options.UploadCacheSize}
	if j.Compression {
		body.zstd = &s.zstd
	}
	if id := s.options.EncryptWith; id != "" {
		if j.Encryption, body.cipher, err = newEncryption(id, s.options.Keys[id]); err != nil {
			return nil, err
		}
	}
	chunkSize := min(max(int64(s.options.ChunkSize), (seg.Size+maxUploadChunks-1)/maxUploadChunks), math.MaxInt32)
	if j.ChunkIndex, err = body.measure(ctx, seg.Size, chunkSize); err != nil {
		return nil, err
	}
	x := &extension{BlockSize: body.blockSize, BlockCRCs: body.checksums, Outcomes: f.Outcomes}
	var parts [indexKinds][]byte
	var position int64
	var extents [indexKinds]*extent
	for kind, index := range f.indexes() {
		x.IndexCRCs[kind] = crc32c.Checksum(index)
		if body.cipher == nil {
			x.PageTables[kind] = pageTable(IndexKind(kind), index)
		} else if len(index) > 0 {
			index = body.cipher.seal(indexItem(IndexKind(kind)), index)
		}
		if IndexKind(kind) != TxnIndex || len(index) > 0 {
			extents[kind] = &extent{position, int64(len(index))}
		}
		parts[kind], position = index, position+int64(len(index))
	}
	indexes := slices.Concat(parts[:]...)
	j.Indexes = indexesJSON{extents[OffsetIndex], extents[TimeIndex], extents[ProducerSnapshot], extents[LeaderEpochs], extents[TxnIndex]}
	text, err := j.encode(seg, x)
	if err == nil {
		err = s.store.Put(ctx, s.stem(seg)+logSuffix, body, body.storedSize)
	}
	if err == nil {
		err = s.put(ctx, s.stem(seg)+indexesSuffix, indexes)
	}
	if err == nil {
		err = s.put(ctx, s.stem(seg)+manifestSuffix, text)
	}
	return s.custom(seg, body.storedSize+int64(len(indexes)+len(text))), err
}

// startsCompressed reports whether the first batch of a log is compressed.
func startsCompressed(log io.ReaderAt, size int64) bool {
	header := make(record.Batch, record.HeaderSize)
	if size < record.HeaderSize {
		return false
	}
	n, _ := log.ReadAt(header, 0) // the upload reports the error
	return n == len(header) && header.Codec() != record.None
}

// A logBody is the object .log during its upload. The store needs the size first and may read any range again, so the
// log is read twice: measure computes the sizes and checksums, and ReadAt encodes blocks on demand. A block that has
// changed in between fails the upload.
type logBody struct {
	log    io.ReaderAt
	zstd   *zstdCoders    // nil without compression
	cipher *segmentCipher // nil without encryption

	blocks
	checksums []byte
	recentMax int64 // bytes

	mu      sync.Mutex
	recent  []encodedBlock // the most recently used one is last
	scratch []byte         // for the next block that is read from the log
}

type encodedBlock struct {
	number int32
	data   []byte
}

func (b *logBody) isPlain() bool { return b.zstd == nil && b.cipher == nil }

func (b *logBody) measure(ctx context.Context, size, chunkSize int64) (chunkIndexJSON, error) {
	b.blocks = blocks{size: size, blockSize: chunkSize}
	if b.isPlain() {
		b.blockSize = min(chunkSize, plainBlockSize)
	}
	overhead := int64(0)
	if b.cipher != nil {
		overhead = sealOverhead
	}
	sizes := make([]int64, b.count())
	for i := range b.count() {
		data, err := b.read(i)
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return chunkIndexJSON{}, err
		}
		b.checksums = binary.BigEndian.AppendUint32(b.checksums, crc32c.Checksum(data))
		sizes[i] = int64(len(data)) + overhead
		if b.zstd != nil {
			sizes[i] = int64(len(b.encode(i, data)))
		}
		b.storedStarts = append(b.storedStarts, b.storedSize)
		b.storedSize += sizes[i]
	}
	if b.zstd != nil {
		return chunkIndexJSON{Type: "variable", ChunkSize: chunkSize, FileSize: size, StoredSizes: b.zstd.compress(nil, encodeSizes(sizes))}, nil
	}
	stored, last := chunkSize+overhead, int64(0)
	if size > 0 {
		last = (size-1)%chunkSize + 1 + overhead
	}
	return chunkIndexJSON{Type: "fixed", ChunkSize: chunkSize, FileSize: size, StoredSize: &stored, LastStoredSize: &last}, nil
}

// read reads a block of the log into scratch.
func (b *logBody) read(i int32) ([]byte, error) {
	if b.scratch == nil {
		b.scratch = make([]byte, b.length(0))
	}
	data := b.scratch[:b.length(i)]
	if n, err := b.log.ReadAt(data, b.start(i)); n < len(data) {
		return nil, fmt.Errorf("read byte %d of the local segment: %w", b.start(i)+int64(n), err)
	}
	return data, nil
}

// encode returns the stored form of a block that was just read, and keeps it in recent.
func (b *logBody) encode(i int32, data []byte) []byte {
	if b.isPlain() {
		b.scratch = nil // recent owns it now
	}
	if b.zstd != nil {
		data = b.zstd.compress(nil, data)
	}
	if b.cipher != nil {
		data = b.cipher.seal(i, data)
	}
	if n := int64(len(b.recent)); n >= uploadBlocks && n*max(b.blockSize, plainBlockSize) >= b.recentMax {
		b.recent = slices.Delete(b.recent, 0, 1)
	}
	b.recent = append(b.recent, encodedBlock{i, data})
	return data
}

// block returns the stored form of a block, which is the last one of recent afterwards.
func (b *logBody) block(i int32) ([]byte, error) {
	if k := slices.IndexFunc(b.recent, func(e encodedBlock) bool { return e.number == i }); k >= 0 {
		found := b.recent[k]
		b.recent = append(slices.Delete(b.recent, k, k+1), found)
		return found.data, nil
	}
	data, err := b.read(i)
	if err != nil {
		return nil, err
	}
	if crc32c.Checksum(data) != binary.BigEndian.Uint32(b.checksums[4*i:]) {
		return nil, fmt.Errorf("%w: bytes %d to %d of the local segment changed during the upload", record.ErrCorrupt, b.start(i), b.start(i+1)-1)
	}
	if data = b.encode(i, data); int64(len(data)) != b.storedLength(i) {
		return nil, fmt.Errorf("chunk %d was compressed to %d bytes, and then to %d", i, b.storedLength(i), len(data))
	}
	return data, nil
}

// ReadAt implements io.ReaderAt.
func (b *logBody) ReadAt(p []byte, position int64) (n int, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n < len(p) {
		if position < 0 || position >= b.storedSize {
			return n, io.EOF
		}
		k, exact := slices.BinarySearch(b.storedStarts, position)
		if !exact {
			k--
		}
		data, err := b.block(int32(k))
		if err != nil {
			return n, err
		}
		rest := data[position-b.storedStarts[k]:]
		copied := copy(p[n:], rest)
		n, position = n+copied, position+int64(copied)
		if b.isPlain() && copied == len(rest) { // cheap to read again, so the next block reuses the memory
			b.scratch, b.recent = data[:cap(data)], slices.Delete(b.recent, len(b.recent)-1, len(b.recent))
		}
	}
	return n, nil
}
