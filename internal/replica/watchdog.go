package replica

import (
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/alarm"
)

const (
	// watchInterval is the time between two checks of a watchdog. It finds a step that hangs within two intervals.
	watchInterval = 10 * time.Millisecond
	// workMin is the least work that a batch must do in one interval. A step counts as 1, plus 1 for each workBytes of
	// records. Steps that do not wait for a disk are more than ten times as fast.
	workMin   = 20
	workBytes = 32 << 10
	// sparseGap is the time between batches above which clearing the alarm after each costs less than letting it
	// expire.
	sparseGap = 500 * time.Microsecond
)

// A watchdog notices when the steps on a fetcher's loop wait for the disk. It measures progress instead of the duration
// of a batch, because a batch can have 100,000 quick steps.
type watchdog struct {
	takeOver func() // called on a new goroutine
	realTime bool   // see alarm.New

	mu struct {
		sync.Mutex
		alarm   alarm.Alarm   // nil until the first step
		endedAt time.Duration // of the last batch
		armed   bool
		current *step // nil between steps
		checked bool  // the previous check saw the same batch
		work    int   // done since that check
	}
}

// enter records that the loop starts a step. Another goroutine may take over the loop until leave is called.
func (d *watchdog) enter(s *step) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.current = s
	if d.mu.alarm == nil {
		d.mu.alarm = alarm.New(d.realTime, d.check)
	}
	if !d.mu.armed {
		d.mu.alarm.Set(watchInterval)
	}
	d.mu.armed = true
}

// leave records the end of a step, and reports whether the caller still runs the loop.
func (d *watchdog) leave(s *step) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.current != s { // check has given the loop to another goroutine
		return false
	}
	d.mu.current = nil
	d.mu.work += 1 + len(s.response.Records)/workBytes
	return true
}

// endBatch records that the loop has run all its steps.
func (d *watchdog) endBatch(now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// Between sparse batches, the alarm would expire and wake a thread each time. Between dense ones, clearing it costs
	// more.
	if d.mu.armed && now-d.mu.endedAt > sparseGap {
		d.mu.alarm.Clear()
		d.mu.armed = false
	}
	d.mu.checked = false
	d.mu.endedAt = now
}

// check runs when the alarm expires. It takes over the loop if the batch has done too little since the previous check.
func (d *watchdog) check() {
	d.mu.Lock()
	// The first check of a batch cannot decide, because the batch may have begun only a moment ago.
	overdue := d.mu.current != nil && d.mu.checked && d.mu.work < workMin
	if overdue {
		d.mu.current = nil // leave then tells the step's goroutine that it has lost the loop
	}
	watching := d.mu.current != nil
	d.mu.armed = watching
	d.mu.checked = watching
	d.mu.work = 0
	if watching {
		d.mu.alarm.Set(watchInterval)
	}
	d.mu.Unlock()
	if overdue {
		d.takeOver()
	}
}

func (d *watchdog) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.alarm != nil {
		d.mu.alarm.Close()
	}
}
