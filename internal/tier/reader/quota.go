package reader

import "time"

// callInterval is how long the called reads have the quota to themselves.
const callInterval = 2 * time.Millisecond

// quotaTurns serves the reads that the quota has stopped in order. When the quota allows reads again, only the first is
// called. Its consumer may be absent or may need a download, so the number of called reads doubles at each callInterval
// until the quota is used up again. Reader.mu guards the fields.
type quotaTurns struct {
	queue
	timer  *time.Timer // nil unless reads have to take turns
	turn   int         // increases with each call
	called int         // reads that were called in this turn
}

// throttled reports whether a read has to wait for the quota, and then arranges that s is woken in its turn.
func (r *Reader) throttled(key taskKey, s Source, q Query) bool {
	debt, t := r.quota.Debt(), &r.turns
	r.mu.Lock()
	defer r.mu.Unlock()
	if debt <= 0 && t.timer == nil || r.ctx.Err() != nil {
		return false
	}
	p := t.join(key, s, q, r.Settings().MaxWait)
	if t.timer == nil {
		r.awaitQuotaLocked(debt)
	}
	return debt > 0 || p.turn != t.turn
}

func (r *Reader) awaitQuotaLocked(debt time.Duration) {
	t := &r.turns
	r.Stats.ThrottleTimes.Observe(debt)
	t.turn, t.called = t.turn+1, 0
	t.timer = time.AfterFunc(debt+time.Millisecond, r.callNext)
}

// callNext wakes the reads whose turn it is.
func (r *Reader) callNext() {
	debt := r.quota.Debt()
	r.mu.Lock()
	places := r.callNextLocked(debt)
	r.mu.Unlock()
	wake(places)
}

func (r *Reader) callNextLocked(debt time.Duration) []*place {
	t := &r.turns
	if t.timer == nil || r.ctx.Err() != nil {
		return nil
	}
	t.timer.Stop()
	if debt > 0 {
		r.awaitQuotaLocked(debt)
		return nil
	}
	before := t.called
	t.turn, t.called = t.turn+1, max(2*before, 1)
	called, expired := t.first(t.called)
	for _, p := range called {
		p.turn = t.turn
	}
	if len(called) <= before { // the quota suffices for all
		*t = quotaTurns{}
	} else {
		t.timer = time.AfterFunc(callInterval, r.callNext)
	}
	return append(called, expired...)
}
