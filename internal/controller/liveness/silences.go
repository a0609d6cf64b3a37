package liveness

import "time"

const (
	// memory is how long a silence affects the treatment of a broker.
	memory = 10 * time.Minute

	// A broker that flaps stays fenced for holdMin after it returns, and twice as long with each further return.
	holdMin = 2 * time.Second
	holdMax = 30 * time.Second
)

// silences holds the recent periods from which one process of a broker has returned.
type silences struct {
	patience  time.Duration // replaces the silence limit if it is longer
	returns   int           // how often the broker was fenced and then turned out to be running
	heldUntil time.Time     // the broker stays fenced until then
	forgetAt  time.Time
}

// limit returns how long the broker may be silent now. base is its limit without earlier silences.
func (h *silences) limit(base time.Duration, now time.Time) time.Duration {
	if now.After(h.forgetAt) {
		*h = silences{}
	}
	return max(base, h.patience)
}

// silenceEnded records a silence that ended before the broker was fenced. A broker that comes close to its limit is
// busy, and gets a longer one.
func (h *silences) silenceEnded(length, base time.Duration, now time.Time) {
	if needed := length * 3 / 2; needed > h.limit(base, now) {
		h.patience = needed
		h.forgetAt = now.Add(memory)
	}
}

// returned records that the broker was fenced and has returned after a silence. Once is not a pattern. From the second
// time on, the broker has to stay up for a while before it gets replicas and leaderships again. If the silence was
// short, the broker is more likely slow than failing, so it also gets a longer limit.
func (h *silences) returned(length, base time.Duration, now time.Time) {
	limit := h.limit(base, now)
	h.returns++
	h.forgetAt = now.Add(memory)
	if h.returns == 1 {
		return
	}
	h.heldUntil = now.Add(min(holdMin<<min(h.returns-2, 8), holdMax))
	if length > limit && length < 2*limit {
		h.patience = 2 * limit
	}
}
