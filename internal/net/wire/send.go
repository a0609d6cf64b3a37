package wire

import (
	"cmp"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// copyStep is how many bytes of a file are read at a time when sendfile is unavailable.
const copyStep = 256 << 10

// send writes the first n bytes of w with the files that belong between them, and releases those files.
func (c *Conn) send(w *Response, n int) error {
	if c.tls == nil || n <= recordSize && len(w.files) == 0 {
		return c.write(w, n)
	}
	// The buffers stay with the connection for as long as its client does not read. Beyond their share, records go out one by one.
	s := c.server
	defer s.gathering.Add(-1)
	c.byRecord = s.gathering.Add(1) > max(s.responses.spareLimit()/(copyStep+gatherSize), 1)
	if c.byRecord {
		return c.write(w, n)
	}
	return c.tls.gather(func() error { return c.write(w, n) })
}

func (c *Conn) write(w *Response, n int) error {
	files := 0
	for files < len(w.files) && w.files[files].at <= n {
		files++
	}
	if files == 0 {
		return c.short.writeAll(c, w.Buf[:n])
	}
	c.cork(true)
	defer c.cork(false)
	var err error
	at := 0
	for i := 0; i < files && err == nil; i++ {
		f := &w.files[i]
		if err = c.writeMore(w.Buf[at:f.at]); err == nil {
			err = c.sendFile(f)
		}
		at = f.at
	}
	if err == nil && at < n {
		_, err = c.stream.Write(w.Buf[at:n])
	}
	w.dropFiles(0, files)
	return err
}

func (c *Conn) sendFile(f *file) error {
	if segment.SliceInMemory(f.slice) {
		return c.sendPieces(f.slice)
	}
	if f.body == nil {
		return c.sendSlice(f)
	}
	n, err := f.body.WriteTo(c.stream)
	if err == nil && n != int64(f.body.Size()) {
		return invariant.Violation("body of %d bytes wrote %d", f.body.Size(), n)
	}
	return err
}

// sendPieces sends a slice that is in memory without copying it.
func (c *Conn) sendPieces(s segment.Slice) error {
	for piece := range segment.SlicePieces(s) {
		if _, err := c.stream.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

// copySlice sends a file range through memory, skipping the first sent bytes.
func (c *Conn) copySlice(f *file, sent int) error {
	size := f.slice.Size()
	step := copyStep
	if c.byRecord {
		step = recordSize
	}
	for off := sent; off < size; off += step {
		if err := c.copyPiece(f.slice, off, min(size-off, step)); err != nil {
			return err
		}
	}
	return nil
}

// copyPiece sends size bytes of a slice from off. While it waits for a thread, it holds neither a buffer for them nor
// gathered TLS records.
func (c *Conn) copyPiece(s segment.Slice, off, size int) error {
	var b *buffer
	var sendErr error
	beforeWait := func() {
		if c.tls != nil && sendErr == nil {
			sendErr = c.tls.sendGathered()
		}
	}
	readErr := segment.ReadSlice(s, off, size, beforeWait, func() []byte {
		b = getBuffer(size)
		return b.b[:size]
	})
	if b != nil {
		defer putBuffer(b)
	}
	if sendErr != nil || readErr != nil {
		return cmp.Or(sendErr, readErr)
	}
	_, err := c.stream.Write(b.b[:size])
	return err
}
