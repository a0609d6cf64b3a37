package silentnode

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// promptWindow is how long after a fencing clients are prompted. By then their own timeouts have passed.
	promptWindow = 90 * time.Second
	// hintMemory is how long after a fencing a client may keep the leader epoch of a hint. It is twice franz-go's default
	// MetadataMaxAge.
	hintMemory = 10 * time.Minute
)

// Options configure a Watch. All fields are required.
type Options struct {
	Image    func() *metadata.Image  // the metadata that clients are served with
	IsSilent func(broker int32) bool // see liveness.Contacts.IsSilent
	Logger   *slog.Logger
}

// A Watch knows the brokers that have recently gone silent. Its methods may be called concurrently. A nil *Watch prompts no
// client.
type Watch struct {
	o      Options
	latest atomic.Pointer[fencing]

	mu struct {
		sync.Mutex
		hints map[topic.Partition]sentHint // the latest for each partition
	}
}

// A fencing is an immutable record of a metadata change that has fenced a silent broker.
type fencing struct {
	at      time.Time
	brokers []int32 // including those of earlier fencings that are still in effect
}

// A sentHint is a leader epoch that a client was told, although the partition had not reached it.
type sentHint struct {
	epoch   int32
	fencing *fencing
}

// NewWatch returns a Watch that knows of no fencing.
func NewWatch(o Options) *Watch {
	w := &Watch{o: o}
	w.mu.hints = map[topic.Partition]sentHint{}
	return w
}

// Apply reports whether a metadata change has fenced a silent broker. It must be called before the partitions get the
// change, because a smaller ISR completes the Produce requests that have waited for that broker.
func (w *Watch) Apply(d *metadata.Delta) bool {
	if w == nil {
		return false
	}
	var silent []int32
	for _, id := range d.Brokers {
		before, after := d.Before.Broker(id), d.After.Broker(id)
		if before.Active() && after != nil && after.Fenced && after.Epoch == before.Epoch && w.o.IsSilent(id) {
			silent = append(silent, id)
		}
	}
	if len(silent) == 0 {
		return false
	}
	w.o.Logger.Info("a silent broker was fenced; each client connection gets one NOT_LEADER_OR_FOLLOWER error, so that the client refreshes its metadata", "brokers", silent)
	w.latest.Store(&fencing{time.Now(), append(silent, w.latest.Load().stillFenced(d.Before)...)})
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.mu.hints, func(_ topic.Partition, h sentHint) bool { return time.Since(h.fencing.at) > hintMemory })
	return true
}

// stillFenced returns the brokers that are fenced in img, or nil if f is nil or too old.
func (f *fencing) stillFenced(img *metadata.Image) []int32 {
	if f == nil || time.Since(f.at) > promptWindow {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.brokers), func(id int32) bool { return img.Broker(id) == nil || !img.Broker(id).Fenced })
}

// Silent returns the brokers that clients should leave.
func (w *Watch) Silent() []int32 { return w.latest.Load().stillFenced(w.o.Image()) }

// HintEpoch returns the leader epoch for the hint of a prompt, given the partition's real one.
func (w *Watch) HintEpoch(p topic.Partition, epoch int32) int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	h, latest := w.mu.hints[p], w.latest.Load()
	if h.fencing != latest || h.epoch <= epoch {
		h.epoch = max(h.epoch, epoch) + 1 // clients may still have the epoch of an earlier fencing
	}
	w.mu.hints[p] = sentHint{h.epoch, latest}
	return h.epoch
}

// shadows reports whether a client may ignore the hint of a real leader change, because a prompt has used that epoch.
func (w *Watch) shadows(p topic.Partition, epoch int32) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	h, ok := w.mu.hints[p]
	return ok && epoch <= h.epoch && time.Since(h.fencing.at) <= hintMemory
}
