package quota

import (
	"sync"
	"time"
)

// A sensor has what those who share a quota have used of it.
type sensor struct {
	windows Windows

	mu struct {
		sync.Mutex
		rate   Rate
		bound  float64       // a second, in what is recorded
		now    time.Duration // of the last use; it never goes back
		paused time.Duration // in all
		spent  float64       // of mutations: how many tokens the bucket lacked at now
	}
}

// advanceLocked lets the time pass, in which the bucket is filled (Kafka class TokenBucket).
func (s *sensor) advanceLocked(now time.Duration) {
	if now > s.mu.now {
		s.mu.spent, s.mu.now = s.spentLocked(now), now
	}
}

func (s *sensor) spentLocked(now time.Duration) float64 {
	if s.mu.spent == 0 {
		return 0
	}
	return max(s.mu.spent-s.mu.bound*max(now-s.mu.now, 0).Seconds(), 0)
}

// tokensLocked is what the bucket holds: at most the bound of all windows, and less than nothing after a large mutation.
func (s *sensor) tokensLocked(now time.Duration) float64 {
	return s.mu.bound*s.windows.all().Seconds() - s.spentLocked(now)
}

func (s *sensor) addLocked(value int64, now time.Duration) (pause time.Duration) {
	s.advanceLocked(now)
	s.mu.rate.add(s.windows, value, s.mu.now)
	return s.mu.rate.pause(s.windows, s.mu.bound, s.mu.now)
}

// record records what was used, and returns the pause, at most longest.
func (s *sensor) record(value int64, now, longest time.Duration) time.Duration {
	s.mu.Lock()
	pause := min(s.addLocked(value, now), longest)
	s.mu.paused += pause
	s.mu.Unlock()
	return pause
}

// try is record for what is not used if there is a pause.
func (s *sensor) try(value int64, now, longest time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	pause := min(s.addLocked(value, now), longest)
	if s.mu.paused += pause; pause > 0 {
		s.addLocked(-value, now)
	}
	return pause
}

func (s *sensor) setBound(bound float64, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advanceLocked(now)
	s.mu.bound = bound
}

// isIdle reports whether a new sensor would do the same, and this one was not used for a while.
func (s *sensor) isIdle(while, now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now-s.mu.now >= max(while, s.windows.all()) && s.spentLocked(now) == 0
}
