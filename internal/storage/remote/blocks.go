package remote

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
)

// plainBlockSize is the largest block of a plain segment. It is below the usual chunk size so that consumers of many
// partitions fit in the cache, and so that a corrupt byte affects fewer records.
const plainBlockSize = 1 << 20

// blocks divides a log into the units that are verified and cached. In a compressed or encrypted segment a block is a
// chunk of the plugin. A plain segment can be read at any position, so its blocks need not be its chunks.
type blocks struct {
	size      int64 // of the log
	blockSize int64

	storedSize      int64   // of the object
	storedBlockSize int64   // if all blocks but the last have one size in the object
	storedStarts    []int64 // otherwise the position of each
}

func plainBlocks(size, blockSize int64) blocks {
	return blocks{size: size, blockSize: blockSize, storedSize: size, storedBlockSize: blockSize}
}

func (b *blocks) count() int32 { return int32((b.size + b.blockSize - 1) / b.blockSize) }

// at returns the block that holds a byte of the log.
func (b *blocks) at(position int64) int32 { return int32(position / b.blockSize) }

// start returns the position of a block in the log. The block after the last one starts at the end.
func (b *blocks) start(i int32) int64 { return min(int64(i)*b.blockSize, b.size) }

func (b *blocks) length(i int32) int64 { return b.start(i+1) - b.start(i) }

// storedStart is start for the object.
func (b *blocks) storedStart(i int32) int64 {
	switch {
	case i >= b.count():
		return b.storedSize
	case b.storedStarts != nil:
		return b.storedStarts[i]
	}
	return int64(i) * b.storedBlockSize
}

func (b *blocks) storedLength(i int32) int64 { return b.storedStart(i+1) - b.storedStart(i) }

// chunkIndexJSON is the manifest's list of chunks.
type chunkIndexJSON struct {
	Type      string `json:"type"`
	ChunkSize int64  `json:"originalChunkSize"`
	FileSize  int64  `json:"originalFileSize"`

	StoredSize     *int64 `json:"transformedChunkSize,omitempty"` // type fixed
	LastStoredSize *int64 `json:"finalTransformedChunkSize,omitempty"`
	StoredSizes    []byte `json:"transformedChunks,omitempty"` // type variable
}

// setBlocks validates the chunk index and the number of checksums.
func (m *manifest) setBlocks(j *chunkIndexJSON, z *zstdCoders) error {
	if j.FileSize < 0 || j.FileSize > math.MaxInt32 || j.ChunkSize <= 0 || j.ChunkSize > math.MaxInt32 {
		return fmt.Errorf("manifest gives the log %d bytes in chunks of %d", j.FileSize, j.ChunkSize)
	}
	m.blocks = blocks{size: j.FileSize, blockSize: j.ChunkSize}
	if !m.isPlain() && m.length(0) > maxChunkSize {
		return fmt.Errorf("chunks of %d bytes exceed the limit of %d", j.ChunkSize, maxChunkSize)
	}
	if err := m.setStoredSizes(j, z); err != nil {
		return err
	}
	x := m.extension
	if m.isPlain() {
		if m.storedSize != m.size {
			return fmt.Errorf("manifest gives a plain log of %d bytes an object of %d", m.size, m.storedSize)
		}
		m.blocks = plainBlocks(m.size, plainBlockSize)
		if x != nil && x.BlockSize > 0 && x.BlockSize <= maxChunkSize {
			m.blocks = plainBlocks(m.size, x.BlockSize)
		}
	}
	if x != nil && (x.BlockSize != m.blockSize || int64(len(x.BlockCRCs)) != 4*int64(m.count())) {
		return fmt.Errorf("manifest has %d checksums for blocks of %d bytes, want %d for blocks of %d", len(x.BlockCRCs)/4, x.BlockSize, m.count(), m.blockSize)
	}
	return nil
}

func (b *blocks) setStoredSizes(j *chunkIndexJSON, z *zstdCoders) error {
	n := b.count()
	limit := b.length(0) + b.length(0)/128 + 1024 // more than compression and encryption can add
	switch {
	case n == 0:
		return nil
	case j.Type == "fixed" && j.StoredSize != nil && j.LastStoredSize != nil:
		size, last := *j.StoredSize, *j.LastStoredSize
		if n == 1 {
			size = last
		}
		if min(size, last) <= 0 || max(size, last) > limit {
			return fmt.Errorf("manifest stores chunks of %d bytes in %d, and the last one in %d", b.blockSize, size, last)
		}
		b.storedBlockSize, b.storedSize = size, int64(n-1)*size+last
		return nil
	case j.Type != "variable":
		return fmt.Errorf("manifest has an incomplete chunk index, or one of the unknown type %.20q", j.Type)
	case n > maxChunks:
		return fmt.Errorf("%d chunks exceed the limit of %d", n, maxChunks)
	}
	list, err := z.decompress(make([]byte, 0, 16+4*n), j.StoredSizes)
	if err == nil {
		b.storedStarts, err = decodeSizes(list, int(n))
	}
	if err != nil {
		return fmt.Errorf("invalid list of chunks in the manifest: %w", err)
	}
	for i, size := range b.storedStarts {
		if size <= 0 || size > limit {
			return fmt.Errorf("manifest stores chunk %d of %d bytes in %d", i, b.length(int32(i)), size)
		}
		b.storedStarts[i] = b.storedSize
		b.storedSize += size
	}
	return nil
}

// encodeSizes returns the plugin's list of chunk sizes, in big-endian numbers: the count; if it is above 1, the
// smallest size, a width in bytes, and each size but the last minus the smallest, in that width; the last size.
func encodeSizes(sizes []int64) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(len(sizes)))
	if len(sizes) == 0 {
		return b
	}
	last := len(sizes) - 1
	if last > 0 {
		base := slices.Min(sizes[:last])
		width := max(1, (bits.Len64(uint64(slices.Max(sizes[:last])-base))+7)/8)
		b = append(binary.BigEndian.AppendUint32(b, uint32(base)), byte(width))
		for _, size := range sizes[:last] {
			for i := width - 1; i >= 0; i-- {
				b = append(b, byte((size-base)>>(8*i)))
			}
		}
	}
	return binary.BigEndian.AppendUint32(b, uint32(sizes[last]))
}

// decodeSizes is the inverse of encodeSizes for a list that must have count sizes. count is positive.
func decodeSizes(b []byte, count int) ([]int64, error) {
	if len(b) < 8 || int64(binary.BigEndian.Uint32(b)) != int64(count) {
		return nil, fmt.Errorf("it does not have %d entries", count)
	}
	var sizes []int64
	b = b[4:]
	if count > 1 {
		if len(b) < 5 || b[4] < 1 || b[4] > 4 || len(b) != 5+(count-1)*int(b[4])+4 {
			return nil, errors.New("its length does not match its entries")
		}
		base, width := int64(binary.BigEndian.Uint32(b)), int(b[4])
		sizes = make([]int64, 0, count)
		for b = b[5:]; len(b) > 4; b = b[width:] {
			var size int64
			for _, digit := range b[:width] {
				size = size<<8 | int64(digit)
			}
			sizes = append(sizes, base+size)
		}
	}
	return append(sizes, int64(binary.BigEndian.Uint32(b))), nil
}
