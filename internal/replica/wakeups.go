package replica

import (
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
)

// A fetch session reads only the partitions that have woken it. The log reports every change of its offsets, and its
// failure. Other code must call wakeFetches if it changes the result of a fetch without changing those.

// A logObserver is a Partition as the commitlog.Observer of its log.
type logObserver Partition

// setLog makes log the partition's log.
func (p *Partition) setLog(log *commitlog.Log) {
	log.Observe((*logObserver)(p))
	p.log.Store(log)
	if log.Failed() != nil { // while it had no observer
		(*logObserver)(p).LogFailed()
	}
}

func (o *logObserver) LogFailed() {
	// Only a published partition that is still hosted can be reported as offline.
	if s := o.state.Load(); s != nil && !s.Removed {
		o.topic.manager.unusableLog.Store(true)
	}
	(*Partition)(o).wakeFetches()
}

// OffsetsChanged ends the wait of the fetches that can read enough now. The others only get the watermarks with their
// response.
func (o *logObserver) OffsetsChanged(before, after *commitlog.Offsets) {
	removed := after.LogStart != before.LogStart || after.End < before.End
	rolled := after.ActiveBase() != before.ActiveBase() // a read of the sealed segment cannot grow any more
	watermarks := after.HighWatermark != before.HighWatermark || after.LastStable != before.LastStable
	for i := range o.fetches {
		// A fetch that waits for more bytes must read again at once if it may now fail, or if the bytes cannot be
		// counted.
		switch bytes, known := after.BytesSince(before, commitlog.Isolation(i)); {
		case removed || rolled || !known:
			o.fetches[i].WakeAll()
		case bytes > 0 || watermarks:
			o.fetches[i].Wake(bytes)
		}
	}
}

// pauseWakeups keeps the waiting fetches from seeing the intermediate states of a change, until resumeWakeups.
func (p *Partition) pauseWakeups() {
	if log := p.log.Load(); log != nil {
		log.Observe(nil)
	}
}

func (p *Partition) resumeWakeups() {
	if log := p.log.Load(); log != nil {
		p.setLog(log)
	}
	p.wakeFetches()
}

// wakeFetches makes all fetches read the partition again now.
func (p *Partition) wakeFetches() {
	for i := range p.fetches {
		p.fetches[i].WakeAll()
	}
}

// markChanged makes all fetches read the partition again before they respond.
func (p *Partition) markChanged() {
	for i := range p.fetches {
		p.fetches[i].Wake(0)
	}
}

func (p *Partition) wakeAll() {
	p.wakeFetches()
	p.produces.WakeAll()
}

// wakeProduces wakes the requests whose records the high watermark has passed, and those that wait for something else.
func (p *Partition) wakeProduces() { p.produces.Reach(p.log.Load().Offsets().HighWatermark) }

// WakeFetches makes all waiting fetches read their partitions and check their Interrupt.
func (m *Manager) WakeFetches() { m.Partitions((*Partition).wakeFetches) }

// WatchReads signals op whenever the result of a consumer's fetch may have changed. A callback may run under the log's
// append lock.
func (p *Partition) WatchReads(op *purgatory.Operation) {
	op.Watch(&p.fetches[commitlog.ReadUncommitted])
}

// Waiting returns the number of fetches that are waiting on the partition.
func (p *Partition) Waiting() (n int) {
	for i := range p.fetches {
		n += p.fetches[i].Waiting()
	}
	return n
}
