package operator

import (
	"path"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// misconfigure restarts some or all brokers with wrong settings, until the operator notices.
func (r *run) misconfigure(settings ...string) {
	nodes := some(r.rng, r.brokers, len(r.brokers))
	r.takeDown(nodes...)
	r.record("start with wrong settings", "at", nodes, "settings", settings)
	for _, n := range nodes {
		n.edits = append(n.edits, settings...)
	}
	r.startInAnyOrder(nodes...)
	r.endure()
	r.takeDown(nodes...)
	for _, n := range nodes {
		n.edits = slices.Clip(n.edits[:len(n.edits)-len(settings)])
	}
}

func (r *run) mistypePrefix() { r.misconfigure("rsm.config.key.prefix=prdo/") }

// unmount replaces the tier of some or all brokers with an empty folder, at a restart or while they run. The brokers may
// share that folder. It can also hold a stale copy of the tier, as after a move to another store.
func (r *run) unmount() {
	nodes, shared := some(r.rng, r.brokers, len(r.brokers)), oneIn(r.rng, 2)
	folder := storetest.New()
	restart := oneIn(r.rng, 3) || !r.plan.folder // another bucket takes another URL
	if restart && shared && oneIn(r.rng, 2) {
		r.record("copy the tier")
		for _, key := range r.bucket.objects.Keys("") {
			data, _ := r.bucket.objects.Bytes(key)
			folder.Set(key, data)
		}
		r.awaitArchived()
	}
	r.wait(uploadLag)
	if restart {
		r.takeDown(nodes...)
	}
	r.record("unmount the tier", "at", nodes)
	for _, n := range nodes {
		n.mounted.Store(folder)
		if !shared {
			folder = storetest.New()
		}
	}
	r.startInAnyOrder(nodes...)
	r.endure()
	if oneIn(r.rng, 3) {
		r.takeDown(nodes...)
	}
	r.record("mount the tier", "at", nodes)
	r.restarted = time.Now()
	for _, n := range nodes {
		n.mounted.Store(r.bucket.objects)
	}
}

// A lapse is a short loss of a node's mount. It begins after the broker has decided to write an object of a segment.
type lapse struct {
	suffix string // of that object
	length time.Duration
}

// unmountBriefly gives each broker a lapse, which usually ends before its next periodic check of the tier.
func (r *run) unmountBriefly() {
	const shortest, spread = 10 * storeLatency, time.Second
	suffixes := []string{".log", ".indexes", manifestSuffix}
	for _, n := range r.brokers {
		n.lapse.Store(&lapse{suffixes[r.rng.IntN(len(suffixes))], shortest + upTo(r.rng, spread)})
	}
	time.Sleep(2 * uploadLag)
	for _, n := range r.brokers {
		if n.lapse.Swap(nil) == nil {
			r.record("lose the mount during an upload", "at", n)
		}
	}
	time.Sleep(shortest + spread)
	r.restarted = time.Now()
}

// beginLapse unmounts the tier if a lapse awaits an object.
func (n *node) beginLapse(key string) {
	l := n.lapse.Load()
	if l == nil || path.Ext(key) != l.suffix || !n.lapse.CompareAndSwap(l, nil) {
		return
	}
	tier := n.mounted.Swap(storetest.New())
	time.AfterFunc(l.length, func() { n.mounted.Store(tier) })
}
