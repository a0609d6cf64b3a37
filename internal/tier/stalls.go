package tier

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// writeStalled is how long a Put or a Delete may make no progress before it is a problem. It is below the time
// after which the S3 client repeats a request.
const writeStalled = 20 * time.Second

// writes tracks the running Put and Delete calls of a store. A call that hangs returns its error only after minutes, and
// the probe's small object may pass meanwhile.
type writes struct {
	mu      sync.Mutex // also guards the fields of each write
	running map[*write]bool
	gaveUp  time.Time // when a stalled call last failed
}

// A write is a running call. As the body of a Put it records the store's progress.
type write struct {
	all       *writes
	what, key string
	body      io.ReaderAt

	advanced time.Time
	reached  int64 // highest position read
	reading  int   // reads that are waiting for the disk or the rate limit, not for the store
}

func (ws *writes) begin(what, key string, body io.ReaderAt) *write {
	w := &write{all: ws, what: what, key: key, body: body, advanced: time.Now()}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.running[w] = true
	return w
}

// end records the result of the call, and returns it.
func (w *write) end(err error) error {
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	delete(w.all.running, w)
	if err != nil && w.stalledLocked() {
		w.all.gaveUp = time.Now()
	}
	return err
}

func (w *write) stalledLocked() bool {
	return w.reading == 0 && time.Since(w.advanced) >= writeStalled
}

func (w *write) ReadAt(p []byte, position int64) (int, error) {
	end := position + int64(len(p))
	w.all.mu.Lock()
	if w.stalledLocked() && end <= w.reached { // a retry has made no progress yet
		w.all.mu.Unlock()
		return w.body.ReadAt(p, position)
	}
	w.reading++
	w.all.mu.Unlock()
	n, err := w.body.ReadAt(p, position)
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	w.reading, w.reached, w.advanced = w.reading-1, max(w.reached, end), time.Now()
	return n, err
}

// stalled counts the stalled calls, and describes the oldest.
func (ws *writes) stalled() (n int, oldest string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	since := time.Now()
	for w := range ws.running {
		if !w.stalledLocked() {
			continue
		}
		n++
		if w.advanced.Before(since) {
			since = w.advanced
			oldest = fmt.Sprintf("the %s of %s has made no progress for %s", w.what, human.Printable(w.key), human.Duration(time.Since(since)))
		}
	}
	return n, oldest
}

// gaveUpWithin reports whether a stalled call has failed recently.
func (ws *writes) gaveUpWithin(d time.Duration) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return time.Since(ws.gaveUp) < d
}
