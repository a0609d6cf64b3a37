package diskhealth

import (
	"slices"
	"sync"
	"time"
)

const (
	// SlowSync is the time from which a sync is slow. Working disks of all kinds need less, also under load.
	SlowSync = 100 * time.Millisecond
	// slowAfter is how long most syncs must be slow before the disk is. It equals the default stall timeout, so a burst of
	// slow syncs is tolerated for as long as a single one.
	slowAfter = 15 * time.Second

	// sampleInterval is the shortest time that a sample covers. A sample is the median of the syncs that have ended in it.
	sampleInterval = time.Second
	// sampleWeightMax limits what one sample adds to syncTimer.slowFor, so that one long pause never makes a disk slow.
	sampleWeightMax = slowAfter / 3
	// syncsPerSample limits the syncs that a sample considers.
	syncsPerSample = 255

	// SyncTimes needs samplesMin samples, and describes the latest samplesMax.
	samplesMin, samplesMax = 3, 5
	// forgetAfter is the time without a sync after which the samples no longer describe the disk.
	forgetAfter = 5 * time.Second
)

// SyncTimes describes the recent syncs of a disk that clients have waited for, and those of its probes.
type SyncTimes struct {
	Known   bool          // there are enough recent syncs; otherwise the times are 0
	Typical time.Duration // the median of the samples, or the latest one if that is lower
	Highest time.Duration // the highest sample, or the time for which no running sync has ended
}

// A syncTimer measures the syncs of one disk, and decides whether they stay slow.
type syncTimer struct {
	// mu is never held during a file operation.
	mu      sync.Mutex
	running int
	ended   []time.Duration // since the last sample
	samples []time.Duration // oldest first

	sinceSample time.Duration
	stuck       time.Duration // for how long syncs have been running while none has ended
	unused      time.Duration // for how long there has been no sync and no probe
	wanted      time.Duration // for how much longer an unused disk is probed for Monitor.Measure

	// slowFor grows while samples are slow, and shrinks twice as fast while they are not. It therefore reaches slowAfter
	// only if the syncs are slow for more than two thirds of the time.
	//
	// Invariant: 0 <= slowFor <= slowAfter. slow is set at the upper limit, and cleared at the lower one.
	slowFor time.Duration
	slow    bool
}

// time runs and measures a sync. One that fails says nothing about the speed of the disk.
func (t *syncTimer) time(sync func() error) error {
	t.mu.Lock()
	t.running++
	t.mu.Unlock()
	began := time.Now()
	err := sync()
	took := time.Since(began)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running--
	t.stuck = 0
	if err == nil && len(t.ended) < syncsPerSample {
		t.ended = append(t.ended, took)
	}
	return err
}

// check advances time by one Interval. It reports whether the disk is slow, and whether it needs a probe for the next
// sample. Probes decide what a slow sync has meant if clients write rarely, or have moved to other brokers.
func (t *syncTimer) check(probing bool) (slow, needsProbe bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sinceSample += Interval
	t.wanted = max(t.wanted-Interval, 0)
	switch {
	case len(t.ended) > 0:
		if t.sinceSample >= sampleInterval {
			t.takeSample()
		}
	case t.running > 0:
		t.stuck += Interval
	case !probing:
		t.unused += Interval
		if t.unused >= forgetAfter {
			t.samples, t.slowFor, t.slow = t.samples[:0], 0, false
		}
		needsProbe = t.sinceSample >= sampleInterval && (t.slowFor > 0 || t.wanted > 0)
	}
	return t.slow, needsProbe
}

// takeSample turns the syncs that have ended into a sample. The caller must hold mu.
func (t *syncTimer) takeSample() {
	sample := median(t.ended)
	if len(t.samples) == samplesMax {
		t.samples = slices.Delete(t.samples, 0, 1)
	}
	t.samples = append(t.samples, sample)
	// The time before the syncs began does not count, because the disk may have been unused.
	covered := min(t.sinceSample, sample+sampleInterval, sampleWeightMax)
	if sample >= SlowSync {
		t.slowFor = min(t.slowFor+covered, slowAfter)
	} else {
		t.slowFor = max(t.slowFor-2*covered, 0)
	}
	t.slow = t.slowFor == slowAfter || t.slow && t.slowFor > 0
	t.ended, t.sinceSample, t.unused = t.ended[:0], 0, 0
}

// median sorts a list that is not empty, and returns its middle element, or the lower one of two.
func median(list []time.Duration) time.Duration {
	slices.Sort(list)
	return list[(len(list)-1)/2]
}

// idle reports whether check has nothing to do until the next sync.
func (t *syncTimer) idle() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.ended) == 0 && t.slowFor == 0 && t.wanted == 0
}

// SyncTimes describes the recent syncs in a watched directory. Any goroutine may call it.
func (m *Monitor) SyncTimes(dir string) SyncTimes {
	t := &m.watched(dir).syncs
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.samples) < samplesMin {
		return SyncTimes{}
	}
	typical := min(median(slices.Clone(t.samples)), t.samples[len(t.samples)-1])
	return SyncTimes{Known: true, Typical: typical, Highest: max(slices.Max(t.samples), t.stuck)}
}

// Measure makes SyncTimes known within a few seconds even if no client uses the directory. The Monitor probes it for
// that long. Any goroutine may call Measure.
func (m *Monitor) Measure(dir string) {
	d := m.watched(dir)
	d.syncs.mu.Lock()
	d.syncs.wanted = forgetAfter
	d.syncs.mu.Unlock()
	d.signalUse()
}
