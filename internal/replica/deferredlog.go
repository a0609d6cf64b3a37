package replica

import (
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// A deferredLog is a log that could not be created when its partition was assigned, for lack of file descriptors,
// memory or disk space. Each access to the log retries the creation, at most once per createRetryInterval.
type deferredLog struct {
	create func() (*commitlog.Log, error)
	tried  atomic.Int64 // time of the last attempt, in Unix nanoseconds
}

const createRetryInterval = time.Second

// due reports whether to retry now. It returns true to only one of several concurrent callers.
func (l *deferredLog) due(now time.Time) bool {
	tried := l.tried.Load()
	return now.UnixNano()-tried >= int64(createRetryInterval) && l.tried.CompareAndSwap(tried, now.UnixNano())
}

// createDeferred retries the creation if that is due, and returns the log or nil.
func (p *Partition) createDeferred(now time.Time) *commitlog.Log {
	if !p.deferred.due(now) {
		return p.log.Load()
	}
	log, err := p.deferred.create()
	if err != nil {
		return p.log.Load()
	}
	// Requests use the log as soon as it is stored, so it needs its epoch and its observer first.
	p.enterEpoch(log, p.state.Load())
	log.Observe((*logObserver)(p))
	if p.log.CompareAndSwap(nil, log) {
		p.enterEpoch(log, p.state.Load()) // the state may have changed while the log was nil
		p.revisit()
		if notify := p.topic.manager.o.OnLateLog; notify != nil {
			notify(p)
		}
	}
	return p.log.Load()
}
