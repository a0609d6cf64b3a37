package records

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A ledger counts the outcomes of records, and knows how long the oldest one has waited. It groups records by the tick
// in which they were sent, so that a record costs no allocation and no reading of the clock. It is safe for concurrent use.
type ledger struct {
	mu         sync.Mutex
	onAck      func(*kgo.Record) // called with mu held; nil after close
	result     Produced
	rejection  error // the first
	rejectedAt time.Time
	current    *interval   // receives new records; nil if none was added in this tick
	intervals  []*interval // oldest first
}

// An interval is the records that were sent during one tick.
type interval struct {
	started time.Time
	pending int
	done    func(*kgo.Record, error)
}

// add counts a record as sent, and returns the function that takes its outcome.
func (l *ledger) add() func(*kgo.Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current == nil {
		i := &interval{started: time.Now()}
		i.done = func(r *kgo.Record, err error) { l.settle(i, r, err) }
		l.current, l.intervals = i, append(l.intervals, i)
	}
	l.current.pending++
	l.result.Unacknowledged++
	return l.current.done
}

func (l *ledger) settle(i *interval, r *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i.pending--
	l.result.Unacknowledged--
	if err != nil {
		l.result.Rejected++
		if l.rejection == nil {
			l.rejection, l.rejectedAt = err, time.Now()
		}
		return
	}
	l.result.Records++
	l.result.Bytes += int64(size(r))
	if l.onAck != nil {
		l.onAck(r)
	}
	recycle(r)
}

func (l *ledger) topicCreated() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.result.TopicCreated = true
}

// advance starts the next tick. It returns how long the oldest unacknowledged record has waited, and the first rejection
// with its age.
func (l *ledger) advance() (waited time.Duration, rejectedFor time.Duration, rejection error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = nil
	l.intervals = slices.DeleteFunc(l.intervals, func(i *interval) bool { return i.pending == 0 })
	if len(l.intervals) > 0 {
		waited = time.Since(l.intervals[0].started)
	}
	return waited, time.Since(l.rejectedAt), l.rejection
}

// close returns the counts and the first rejection. Later outcomes are not reported.
func (l *ledger) close() (Produced, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onAck = nil
	return l.result, l.rejection
}
