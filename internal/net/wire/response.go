package wire

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"unsafe"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

const (
	// flushSize is the size at which buffered responses are sent without waiting for more.
	flushSize = 128 << 10
	// sendfileMin is the size of the smallest file range that is sent with sendfile.
	sendfileMin = 64 << 10
	// inlineMax is the response size above which smaller ranges are also sent with sendfile.
	inlineMax = 1 << 20
)

// A Deferred completes a response that had to wait.
type Deferred interface {
	// Finish waits and then appends the rest of the body. It is called once, after the Handler has returned, possibly
	// on another goroutine. An error closes the connection.
	Finish(ctx context.Context, w *Response) error
}

// A ReadyReporter is a Deferred that can tell that its wait is over. Its response can then share a write with earlier
// ones.
type ReadyReporter interface {
	// Ready reports whether Finish would return without waiting.
	Ready() bool
}

// mayWait reports whether completing the response may block.
func (w *Response) mayWait() bool {
	if r, ok := w.deferred.(ReadyReporter); ok {
		return !r.Ready()
	}
	return w.deferred != nil
}

// A Response receives the output of a Handler. Buf already holds the response header, and possibly complete earlier
// responses. The Handler appends its body and must not modify those bytes.
type Response struct {
	Buf []byte

	buffer   *buffer
	share    *share // in Server.responses; nil if the response is not charged
	files    []file // ordered by position
	start    int    // where the current response starts in Buf
	files0   int    // where the current response starts in files
	deferred Deferred
	dropped  bool
	takeOver func(ctx context.Context, nc net.Conn)
	flush    func(upTo int) error // the connection's flush function; nil once the response is queued
}

// A Body is a part of a response that is generated while it is sent, so it is never in memory all at once.
type Body interface {
	// Size returns how many bytes WriteTo writes.
	Size() int
	// WriteTo writes the bytes. It is called at most once; an error closes the connection.
	WriteTo(w io.Writer) (int64, error)
	// Release is called exactly once, whether or not the bytes were sent.
	Release()
}

// A file is a range of a file, or a Body, that is sent before Buf[at].
type file struct {
	at    int
	slice segment.Slice
	body  Body // if nil, slice is sent
}

const (
	fileSize = int(unsafe.Sizeof(file{}))
	// filesKeptMax is the largest capacity of the files list that a connection keeps for its next response.
	filesKeptMax = 1024
)

func (f *file) size() int {
	if f.body != nil {
		return f.body.Size()
	}
	return f.slice.Size()
}

func (f *file) release() {
	if f.body != nil {
		f.body.Release()
		return
	}
	f.slice.Release()
}

// TakeOver passes the connection to serve after the response has been sent, for a protocol other than Kafka's. The
// connection is closed when serve returns. ctx is canceled when the server shuts down or the peer disconnects. A client
// that sends more bytes before it has received the response is disconnected.
func (w *Response) TakeOver(serve func(ctx context.Context, nc net.Conn)) { w.takeOver = serve }

// beginFrame starts a frame after those that Buf already holds.
func (w *Response) beginFrame() {
	if w.buffer == nil {
		w.buffer = getBuffer(4 << 10)
		w.Buf = w.buffer.b
	}
	w.start, w.files0, w.deferred, w.dropped, w.takeOver = len(w.Buf), len(w.files), nil, false, nil
	w.Buf = append(w.Buf, 0, 0, 0, 0)
}

// begin starts a response.
func (w *Response) begin(correlationID int32, tags bool) {
	w.beginFrame()
	w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(correlationID))
	if tags {
		w.Buf = append(w.Buf, 0)
	}
}

// end completes the current response by filling in its size.
func (w *Response) end() {
	size := len(w.Buf) - w.start - 4
	for i := range w.files[w.files0:] {
		size += w.files[w.files0+i].size()
	}
	binary.BigEndian.PutUint32(w.Buf[w.start:], uint32(size))
}

// rewind discards the current response.
func (w *Response) rewind() {
	w.Buf = w.Buf[:w.start]
	w.dropFiles(w.files0, len(w.files))
}

// dropFiles releases files[i:j] and closes the gap.
func (w *Response) dropFiles(i, j int) {
	for k := i; k < j; k++ {
		w.files[k].release()
	}
	n := i + copy(w.files[i:], w.files[j:])
	clear(w.files[n:])
	w.files = w.files[:n]
}

// release returns the buffer to its pool and releases the files. Buf must not be used afterwards.
func (w *Response) release() {
	w.dropFiles(0, len(w.files))
	if w.buffer != nil {
		w.buffer.b = w.Buf
		putBuffer(w.buffer)
		w.buffer, w.Buf = nil, nil
	}
	if cap(w.files) > filesKeptMax {
		w.files = nil
	}
	w.share.release()
}

// append moves the complete responses of other to the end of w, and leaves other empty.
func (w *Response) append(other *Response) {
	for _, f := range other.files {
		f.at += len(w.Buf)
		w.files = append(w.files, f)
	}
	clear(other.files)
	other.files = other.files[:0]
	w.Buf = append(w.Buf, other.Buf...)
	other.release()
}

// Grow makes room for n more bytes in Buf.
func (w *Response) Grow(n int) {
	if cap(w.Buf)-len(w.Buf) >= n {
		return
	}
	old, grown := w.buffer, getBuffer(len(w.Buf)+n)
	grown.b = append(grown.b, w.Buf...)
	if old != nil {
		old.b = w.Buf // append may have reallocated Buf
		putBuffer(old)
	}
	w.buffer, w.Buf = grown, grown.b
}

// AppendSlice appends a range of a log segment and takes ownership of it. A large range is sent from its file, and a
// small one is read into Buf. On error, nothing is appended.
func (w *Response) AppendSlice(s segment.Slice) error {
	n := s.Size()
	switch {
	case n == 0:
		s.Release()
		return nil
	case n >= sendfileMin || !w.mayInline(n):
		w.files = append(w.files, file{at: len(w.Buf), slice: s})
		return nil
	}
	defer s.Release()
	at := len(w.Buf)
	err := segment.ReadSlice(s, 0, n, nil, func() []byte {
		w.Grow(n + 64) // leave room for the few bytes that usually follow
		return w.Buf[at : at+n]
	})
	if err != nil {
		return err
	}
	w.Buf = w.Buf[:at+n]
	return nil
}

// AppendBody appends a Body and takes ownership of it.
func (w *Response) AppendBody(b Body) {
	w.files = append(w.files, file{at: len(w.Buf), body: b})
}

// Mark returns the position of the end of the current response, for use with At and Rewind.
func (w *Response) Mark() int { return len(w.Buf) - w.start }

// At returns the bytes of the current response that follow a mark, so that the caller can modify them in place.
func (w *Response) At(mark int) []byte { return w.Buf[w.start+mark:] }

// Rewind discards the bytes appended since the mark. It does not remove file ranges.
func (w *Response) Rewind(mark int) { w.Buf = w.Buf[:w.start+mark] }

// Drop suppresses the response, as for a Produce request with acks=0.
func (w *Response) Drop() { w.dropped = true }

// Defer makes d complete the response. The connection continues to read meanwhile, and later responses queue after this
// one.
func (w *Response) Defer(d Deferred) { w.deferred = d }

// IsDeferred reports whether Defer was called for the current response.
func (w *Response) IsDeferred() bool { return w.deferred != nil }

// Flush sends the earlier responses that are still buffered. A Handler calls it before it waits, and must do so before
// it appends a slice.
func (w *Response) Flush() error {
	if w.flush == nil || w.start == 0 {
		return nil
	}
	if err := w.flush(w.start); err != nil {
		return err
	}
	n := copy(w.Buf, w.Buf[w.start:])
	w.Buf, w.start, w.files0 = w.Buf[:n], 0, 0
	return nil
}
