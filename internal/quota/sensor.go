package quota

import (
	"sync"
	"time"
)

// A sensor records the usage of the connections that share a quota.
type sensor struct {
	windows Windows

	mu struct {
		sync.Mutex
		rate      Rate
		limit     float64       // in recorded units per second
		now       time.Duration // time of the last use; never decreases
		throttled time.Duration // total throttle time
		spent     float64       // mutation quota: tokens missing from the bucket at now
	}
}

// advanceLocked advances the sensor's time and refills its token bucket (Kafka class TokenBucket).
func (s *sensor) advanceLocked(now time.Duration) {
	if now > s.mu.now {
		s.mu.spent, s.mu.now = s.spentLocked(now), now
	}
}

func (s *sensor) spentLocked(now time.Duration) float64 {
	if s.mu.spent == 0 {
		return 0
	}
	return max(s.mu.spent-s.mu.limit*max(now-s.mu.now, 0).Seconds(), 0)
}

// tokensLocked returns the tokens in the bucket. The maximum is the quota of all windows together. The result is
// negative after a large mutation.
func (s *sensor) tokensLocked(now time.Duration) float64 {
	return s.mu.limit*s.windows.all().Seconds() - s.spentLocked(now)
}

func (s *sensor) addLocked(value int64, now time.Duration) (throttle time.Duration) {
	s.advanceLocked(now)
	s.mu.rate.add(s.windows, value, s.mu.now)
	return s.mu.rate.throttleTime(s.windows, s.mu.limit, s.mu.now)
}

// record records usage and returns the throttle time, capped at longest.
func (s *sensor) record(value int64, now, longest time.Duration) time.Duration {
	s.mu.Lock()
	throttle := min(s.addLocked(value, now), longest)
	s.mu.throttled += throttle
	s.mu.Unlock()
	return throttle
}

// try is like record, but undoes the recording if the result is a throttle time.
func (s *sensor) try(value int64, now, longest time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	throttle := min(s.addLocked(value, now), longest)
	s.mu.throttled += throttle
	if throttle > 0 {
		s.addLocked(-value, now)
	}
	return throttle
}

func (s *sensor) setLimit(limit float64, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advanceLocked(now)
	s.mu.limit = limit
}

// isIdle reports whether the sensor has been unused for idleTime and is equivalent to a new one.
func (s *sensor) isIdle(idleTime, now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now-s.mu.now >= max(idleTime, s.windows.all()) && s.spentLocked(now) == 0
}
