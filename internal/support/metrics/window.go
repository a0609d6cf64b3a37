package metrics

import (
	"math"
	"sync"
	"time"
)

// windowLength is Kafka's default metrics.sample.window.ms.
const windowLength = 30 * time.Second

// A Window summarizes the values of the last 30 to 60 seconds, like Kafka's -rate, -avg and -max metrics. It takes a
// lock, so it is not for hot paths. The zero value is empty.
type Window struct {
	mu                sync.Mutex
	began             time.Time // of current
	current, previous windowSample
}

type windowSample struct {
	count    int64
	sum, max float64
}

// Observe adds a value, which must not be negative.
func (w *Window) Observe(value float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.advanceLocked()
	w.current = windowSample{w.current.count + 1, w.current.sum + value, max(w.current.max, value)}
}

// advanceLocked drops expired values, and returns the time that the remaining ones cover.
func (w *Window) advanceLocked() time.Duration {
	now := time.Now()
	switch age := now.Sub(w.began); {
	case age >= 2*windowLength:
		w.began, w.current, w.previous = now, windowSample{}, windowSample{}
	case age >= windowLength:
		w.began, w.current, w.previous = w.began.Add(windowLength), windowSample{}, w.current
	}
	return windowLength + now.Sub(w.began)
}

// A Summary describes the values in a Window. As in Kafka, Average and Max are NaN if there are none.
type Summary struct {
	Rate         float64 // the sum of the values per second
	Average, Max float64
}

// Summary returns the summary of the current values.
func (w *Window) Summary() Summary {
	w.mu.Lock()
	defer w.mu.Unlock()
	covered := w.advanceLocked()
	count, sum := w.current.count+w.previous.count, w.current.sum+w.previous.sum
	if count == 0 {
		return Summary{Average: math.NaN(), Max: math.NaN()}
	}
	return Summary{sum / covered.Seconds(), sum / float64(count), max(w.current.max, w.previous.max)}
}
