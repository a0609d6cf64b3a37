package commitlog

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
)

// This file connects the producer state of a log with the broker's producer.Pool (docs/decisions/0069).

// producerHolder is the Log as a producer.Holder.
type producerHolder Log

func (h *producerHolder) TryProducers(use func(*producer.State)) bool {
	l := (*Log)(h)
	if !l.mu.TryLock() {
		return false
	}
	defer l.mu.Unlock()
	if l.mu.closed { // CleanState still reads the producers
		return true
	}
	before := l.mu.producers.Len()
	use(l.mu.producers)
	l.countProducersLocked()
	if l.mu.producers.Len() != before {
		l.MarkChanged()
	}
	return true
}

// countProducersLocked reports the size of the producer state to the pool. It must follow each change of that size.
func (l *Log) countProducersLocked() {
	if !l.mu.closed {
		l.disk.Producers.Count((*producerHolder)(l), l.mu.producers)
	}
}

// replaceProducersLocked makes state the producer state of an open log.
func (l *Log) replaceProducersLocked(state *producer.State) {
	l.disk.Producers.Release((*producerHolder)(l), l.mu.producers)
	l.mu.producers = state
	l.countProducersLocked()
}

// makeRoom evicts producers of any log if memory is short, and reports whether it has. The caller must not hold l.mu.
func (l *Log) makeRoom() bool { return l.disk.Producers.MakeRoom(l.now().UnixMilli()) }

// ReplayBudget returns the limits for a producer state that is built for one task, and then dropped.
func (l *Log) ReplayBudget() *producer.Budget {
	now := l.now()
	b := &producer.Budget{NowMs: now.UnixMilli(), Cutoff: producer.NoCutoff, Pool: l.disk.Producers}
	if time.Duration(l.expiration.Load()) != unlimited {
		b.Cutoff, b.DistrustsClock = l.expiryCutoff(now), !l.TrustsClock()
	}
	return b
}

// stateBudget returns the limits for a producer state that the log will use. The caller must call End.
func (l *Log) stateBudget() *producer.Budget {
	b := l.ReplayBudget()
	b.ForLog = true
	return b
}

// absentCutoff returns the timestamp at or before which a producer may be absent from a snapshot.
func (l *Log) absentCutoff(now time.Time) int64 {
	if l.disk.Producers.IsLimited() {
		return max(l.expiryCutoff(now), now.Add(-producer.IdleTime).UnixMilli())
	}
	return l.expiryCutoff(now)
}
