package operator

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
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
// share that folder. It can also hold an outdated copy of the tier, as after a move to another store.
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
