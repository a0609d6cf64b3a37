package reader

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

const (
	// entriesTried is how many entries of an index may be wrong before a search starts at the first batch.
	entriesTried = 3
	// hugeBatch is the size from which a batch is downloaded only if a valid header follows it, because such a length
	// is usually corrupt.
	hugeBatch = 8 << 20
)

// A batch holds the header fields of a batch.
type batch struct {
	segment.BatchPosition
	last, maxTimestamp, producerID int64
	epoch                          int32
	transactional, control         bool
}

func (b *batch) end() int64 { return b.Position + int64(b.Size) }

// A flaw describes bytes of a log that are not a valid batch.
type flaw struct {
	position, length int64
	from, to         int64 // the offsets [from, to) cannot be read
	err              error
}

func (f *flaw) Error() string { return f.err.Error() }

// A cursor iterates over the verified batches of a span. Its user must release it.
type cursor struct {
	window
	span     span
	position int64 // of the next batch
	last     int64 // no valid batch from position on has an offset at or below it
}

// open returns a cursor that is at or shortly before the batch that has the first offset of s.
func (a *attempt) open(s span, ahead int) (*cursor, error) {
	c := &cursor{a: a, seg: s.Segment, ahead: int64(ahead), span: s, last: s.Start - 1}
	if s.from <= s.Start {
		return c, nil
	}
	if position, ok := a.hints.get(hintKey{segment: s.ID, offset: s.from}); ok {
		c.position, c.last = position, s.from-1
		c.reset(position)
		return c, nil
	}
	// The entry is below the offset, so that the batch before the wanted one shows whether there is a gap.
	entries, err := a.floor(s, remote.OffsetIndex, s.from-1)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		position := entry.Value
		if position < 0 || position >= s.Size {
			continue
		}
		c.reset(position)
		b, err := c.header(position)
		if err == nil && b.BaseOffset >= s.Start && b.BaseOffset <= entry.Key {
			c.position = position
			return c, nil
		}
		if _, flawed := err.(*flaw); err != nil && !flawed {
			c.release()
			return nil, err
		}
	}
	c.reset(0)
	return c, nil
}

func (c *cursor) flaw(position int64, length int, err error) *flaw {
	return &flaw{position, int64(length), c.last + 1, c.seg.End + 1, err}
}

func (c *cursor) headerSize(position int64) int {
	return int(min(record.HeaderSize, c.seg.Size-position))
}

// header reads the header at a position, and extends the window to it.
func (c *cursor) header(position int64) (batch, error) {
	head, err := c.bytes(position, c.headerSize(position))
	if err != nil {
		return batch{}, err
	}
	return c.parse(head, position)
}

// peek is like header, but leaves the window as it is if the position is far from it.
func (c *cursor) peek(position int64) (batch, error) {
	if position <= c.end+hugeBatch/2 {
		return c.header(position)
	}
	far := window{a: c.a, seg: c.seg}
	far.reset(position)
	defer far.release()
	head, err := far.bytes(position, c.headerSize(position))
	if err != nil {
		return batch{}, err
	}
	return c.parse(head, position)
}

func (c *cursor) parse(head []byte, position int64) (batch, error) {
	_, err := record.First(head)
	if err != nil && err != record.ErrShort {
		return batch{}, c.flaw(position, len(head), err)
	}
	size := int64(record.HeaderSize)
	if len(head) >= record.LogOverhead {
		size = record.LogOverhead + int64(binary.BigEndian.Uint32(head[8:]))
	}
	if size > c.seg.Size-position {
		return batch{}, c.flaw(position, len(head), errors.New("batch extends past the end of the segment"))
	}
	h := record.Batch(head)
	return batch{
		BaseOffset: h.BaseOffset(), Position: position, Size: int(size),
		last: h.LastOffset(), maxTimestamp: h.MaxTimestamp(), producerID: h.ProducerID(), epoch: h.LeaderEpoch(),
		transactional: h.IsTransactional(), control: h.IsControl(),
	}, nil
}

// first returns the first batch that has an offset of the span, or follows it. Corrupt batches before it do not matter
// unless they may have had the span's first offset. The error is io.EOF if there is no such batch.
func (c *cursor) first() (batch, error) {
	var skipped *flaw
	for {
		before := c.position
		b, err := c.next(c.seg.Size)
		f, flawed := err.(*flaw)
		switch {
		case flawed && c.position > before:
			if skipped == nil {
				skipped = f
			}
		case skipped != nil && (flawed || err == io.EOF):
			return b, skipped
		case err != nil:
			return b, err
		case skipped != nil && b.BaseOffset > c.span.from:
			skipped.to = b.BaseOffset
			return b, skipped
		case b.last >= c.span.from:
			return b, nil
		default:
			skipped = nil
			c.dropBefore(b.Position)
		}
	}
}

// next returns the next batch. The error is io.EOF at the end of the segment, and for a batch that ends after the
// position limit. After a *flaw the cursor has advanced if the length of the batch is plausible.
func (c *cursor) next(limit int64) (batch, error) {
	if c.position >= min(limit, c.seg.Size) {
		return batch{}, io.EOF
	}
	b, err := c.header(c.position)
	if err != nil {
		return b, err
	}
	if b.end() > limit {
		return b, io.EOF
	}
	if b.Size >= hugeBatch && b.end() < c.seg.Size {
		if _, err := c.peek(b.end()); err != nil {
			if _, flawed := err.(*flaw); flawed {
				err = c.flaw(b.Position, record.HeaderSize, fmt.Errorf("no batch follows the batch of %d bytes", b.Size))
			}
			return b, err
		}
	}
	if err := c.extend(b.end()); err != nil {
		return b, err
	}
	if !c.verified(b.Position, b.Size) {
		err = c.verify(&b)
	}
	if _, flawed := err.(*flaw); err == nil || flawed {
		c.position = b.end()
	}
	if err == nil {
		c.last = b.last
	}
	return b, err
}

// verify checks the checksum of a batch, and the header fields that the checksum does not cover.
func (c *cursor) verify(b *batch) error {
	whole, err := c.bytes(b.Position, b.Size)
	if err != nil {
		return err
	}
	switch err := record.Batch(whole).Verify(); {
	case err != nil:
		return c.flaw(b.Position, b.Size, err)
	case b.BaseOffset <= c.last || b.last < b.BaseOffset || b.last > c.seg.End:
		return c.flaw(b.Position, b.Size, fmt.Errorf("batch with offsets %d to %d is out of order", b.BaseOffset, b.last))
	case !c.hasEpochOf(b):
		return c.flaw(b.Position, b.Size, fmt.Errorf("leader epoch %d of the batch differs from the segment's metadata", b.epoch))
	case b.BaseOffset == c.last+1 || b.end() == c.seg.Size:
		return nil
	}
	// A gap comes from compaction or from a corrupt base offset. In the second case the next batch overlaps this one.
	following, err := c.header(b.end())
	if err == nil && following.BaseOffset <= b.last {
		return c.flaw(b.Position, b.Size, fmt.Errorf("batch with offsets %d to %d overlaps the next one", b.BaseOffset, b.last))
	}
	if _, flawed := err.(*flaw); flawed {
		return nil
	}
	return err
}

// hasEpochOf reports whether the segment's metadata agrees with the leader epoch of a batch, or says nothing about it.
func (c *cursor) hasEpochOf(b *batch) bool {
	epochs := c.seg.Epochs
	n := sort.Search(len(epochs), func(i int) bool { return epochs[i].StartOffset > b.BaseOffset })
	return n == 0 || b.epoch == -1 || b.epoch == epochs[n-1].Epoch || b.last < c.a.offsets.LogStart
}

// reject converts a *flaw to the error that names the object, and drops the bytes from the cache. It returns other
// errors unchanged.
func (c *cursor) reject(err error) error {
	f, flawed := err.(*flaw)
	switch {
	case !flawed:
		return err
	case c.a.mode == cachedOnly:
		return errNotCached // a background read reports it
	}
	corrupt := c.a.storage.Reject(c.seg, f.position, f.length, f.err)
	corrupt.Start, corrupt.End = f.from, f.to-1
	return corrupt
}
