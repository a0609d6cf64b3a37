package reader

import (
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A window holds a range of a segment's log as chunks of the cache, and extends it on demand. Its user must release it.
type window struct {
	a     *attempt
	seg   *remote.Segment
	ahead int64 // bytes that are requested at a time

	chunks     []remote.Chunk
	start, end int64
	err        error // why the window cannot grow

	current   int   // index of the chunk that was used last
	currentAt int64 // its position
	scratch   []byte
}

// reset empties the window and moves it to a position.
func (w *window) reset(position int64) {
	w.release()
	w.start, w.end, w.currentAt, w.current, w.err = position, position, position, 0, nil
}

func (w *window) release() {
	releaseAll(w.chunks)
	w.chunks = nil
}

func releaseAll(chunks []remote.Chunk) {
	for _, c := range chunks {
		c.Release()
	}
}

// extend makes the window reach end, which must not exceed the size of the segment.
func (w *window) extend(end int64) error {
	if end > w.end && w.err == nil {
		had, length := len(w.chunks), max(end-w.end, w.ahead)
		if w.a.mode == withDownloads {
			w.chunks, w.err = w.a.storage.Chunks(w.a.ctx, w.chunks, w.seg, w.end, length)
		} else {
			w.chunks, _ = w.a.storage.CachedChunks(w.chunks, w.seg, w.end, length)
		}
		for _, c := range w.chunks[had:] {
			w.end += int64(len(c.Data))
		}
	}
	switch {
	case end <= w.end:
		return nil
	case w.err != nil:
		return w.err
	}
	return errNotCached
}

// locate makes current the chunk that has a position of the window.
func (w *window) locate(position int64) {
	for position < w.currentAt {
		w.current--
		w.currentAt -= int64(len(w.chunks[w.current].Data))
	}
	for position >= w.currentAt+int64(len(w.chunks[w.current].Data)) {
		w.currentAt += int64(len(w.chunks[w.current].Data))
		w.current++
	}
}

// bytes returns a range, which is valid until the next call. It copies only a range that spans chunks.
func (w *window) bytes(position int64, n int) ([]byte, error) {
	if err := w.extend(position + int64(n)); err != nil {
		return nil, err
	}
	w.locate(position)
	first := w.chunks[w.current].Data[position-w.currentAt:]
	if len(first) >= n {
		return first[:n], nil
	}
	w.scratch = append(w.scratch[:0], first...)
	for i := w.current + 1; len(w.scratch) < n; i++ {
		data := w.chunks[i].Data
		w.scratch = append(w.scratch, data[:min(len(data), n-len(w.scratch))]...)
	}
	return w.scratch, nil
}

// verified reports whether checksums have covered a range that the window holds.
func (w *window) verified(position int64, n int) bool {
	w.locate(position)
	for i, at := w.current, w.currentAt; at < position+int64(n); i++ {
		if !w.chunks[i].Verified {
			return false
		}
		at += int64(len(w.chunks[i].Data))
	}
	return true
}

// dropBefore releases the chunks that end at or before a position that the window holds.
func (w *window) dropBefore(position int64) {
	w.locate(position)
	releaseAll(w.chunks[:w.current])
	w.chunks, w.start, w.current = w.chunks[w.current:], w.currentAt, 0
}

// slice returns the bytes from the batch first to the position end, and passes their chunks on to it.
func (w *window) slice(first segment.BatchPosition, end int64) segment.Slice {
	w.dropBefore(first.Position)
	w.locate(end - 1)
	held := w.chunks[:w.current+1]
	pieces := make([][]byte, len(held))
	for i, c := range held {
		pieces[i] = c.Data
	}
	pieces[w.current] = pieces[w.current][:end-w.currentAt]
	pieces[0] = pieces[0][first.Position-w.start:]
	w.chunks = w.chunks[len(held):]
	w.reset(end)
	return segment.MemorySlice(first, pieces, func() { releaseAll(held) })
}
