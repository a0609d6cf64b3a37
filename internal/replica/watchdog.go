package replica

import (
	"sync"
	"time"
)

const (
	// watchInterval is the time between two checks of a watchdog. It finds a step that hangs within two intervals.
	watchInterval = 10 * time.Millisecond
	// workMin is the least work that a batch must do in one interval. A step counts as 1, plus 1 for each workBytes of
	// records. Steps that do not wait for a disk are more than ten times as fast.
	workMin   = 20
	workBytes = 32 << 10
)

// A watchdog notices when the steps on a fetcher's loop wait for the disk. It measures progress instead of the duration of
// a batch, because a batch can have 100,000 quick steps. Its timer is set at most once per interval, not for each batch.
type watchdog struct {
	takeOver func() // called on a new goroutine

	mu struct {
		sync.Mutex
		timer   *time.Timer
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
	switch {
	case d.mu.timer == nil:
		d.mu.timer = time.AfterFunc(watchInterval, d.check)
	case !d.mu.armed:
		d.mu.timer.Reset(watchInterval)
	}
	d.mu.armed = true
}

// leave records the end of a step, and reports whether the caller still runs the loop.
func (d *watchdog) leave(s *step) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.current != s {
		return false
	}
	d.mu.current = nil
	d.mu.work += 1 + len(s.response.Records)/workBytes
	return true
}

// endBatch records that the loop has run all its steps.
func (d *watchdog) endBatch() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.checked = false
}

func (d *watchdog) check() {
	d.mu.Lock()
	overdue := d.mu.current != nil && d.mu.checked && d.mu.work < workMin
	if overdue {
		d.mu.current = nil
	}
	watching := d.mu.current != nil
	d.mu.armed, d.mu.checked, d.mu.work = watching, watching, 0
	if watching {
		d.mu.timer.Reset(watchInterval)
	}
	d.mu.Unlock()
	if overdue {
		d.takeOver()
	}
}

func (d *watchdog) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.timer != nil {
		d.mu.timer.Stop()
	}
}
