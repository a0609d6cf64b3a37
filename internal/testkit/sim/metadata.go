package sim

import (
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A metadataWatch follows the committed metadata as the first node applies it, so that it also sees the states that
// last less than a tick. It is safe for concurrent use.
type metadataWatch struct {
	mu       sync.Mutex
	newest   *metadata.Image
	changed  chan struct{}         // closed when a broker or a topic changes
	fencedAt map[int32]time.Time   // when each broker was last fenced
	check    func(*metadata.Image) // called with each new image; may be nil
}

func newMetadataWatch() *metadataWatch {
	return &metadataWatch{changed: make(chan struct{}), fencedAt: map[int32]time.Time{}}
}

// apply is a subscriber of each node's quorum.
func (w *metadataWatch) apply(img *metadata.Image, d *metadata.Delta) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.newest
	if before != nil && img.Offset <= before.Offset {
		return
	}
	w.newest = img
	for _, id := range d.Brokers {
		if before != nil && isUnfenced(before, id) && !isUnfenced(img, id) {
			w.fencedAt[id] = time.Now()
		}
	}
	if len(d.Brokers)+len(d.ChangedTopics) > 0 {
		close(w.changed)
		w.changed = make(chan struct{})
	}
	if w.check != nil {
		w.check(img)
	}
}

func isUnfenced(img *metadata.Image, id int32) bool {
	b := img.Broker(id)
	return b != nil && !b.Fenced
}

// image returns the newest metadata, and a channel that is closed when a broker or a topic changes.
func (w *metadataWatch) image() (*metadata.Image, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.newest, w.changed
}

// fencedSince returns when a broker was last fenced, and whether that was at or after t.
func (w *metadataWatch) fencedSince(id int32, t time.Time) (time.Time, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fencedAt[id], !w.fencedAt[id].Before(t)
}

// setCheck calls check with the newest image and each later one, until it is replaced. nil removes it.
func (w *metadataWatch) setCheck(check func(*metadata.Image)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.check = check
	if check != nil {
		check(w.newest)
	}
}
