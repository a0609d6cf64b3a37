package loadgen

import (
	"math"
	"math/bits"
	"sync"
	"time"
)

// precisionBits divides each power of two into 128 buckets, as in HdrHistogram.
const precisionBits = 7

// A Histogram summarizes durations in at most 60 KB. The minimum, the maximum and the mean are exact. A percentile is never
// too low, and at most 1/128 too high. The zero value is empty.
//
// HdrHistogram's library would round the maximum and the mean, and drop a latency beyond a range that is fixed in advance.
type Histogram struct {
	buckets  []int64
	count    int64
	sum      float64
	min, max time.Duration
}

func bucketOf(d time.Duration) int {
	shift := max(bits.Len64(uint64(d))-precisionBits-1, 0)
	return shift<<precisionBits + int(d>>shift)
}

// lastOf returns the longest duration in a bucket.
func lastOf(bucket int) time.Duration {
	shift := max(bucket>>precisionBits-1, 0)
	return time.Duration(bucket-shift<<precisionBits)<<shift | (1<<shift - 1)
}

// Add counts a duration. A negative one counts as 0.
func (h *Histogram) Add(d time.Duration) {
	d = max(d, 0)
	bucket := bucketOf(d)
	h.extend(bucket+1, d, d)
	h.buckets[bucket]++
	h.count++
	h.sum += float64(d)
}

// Merge adds the durations of other.
func (h *Histogram) Merge(other *Histogram) {
	if other.count == 0 {
		return
	}
	h.extend(len(other.buckets), other.min, other.max)
	for bucket, n := range other.buckets {
		h.buckets[bucket] += n
	}
	h.count += other.count
	h.sum += other.sum
}

func (h *Histogram) extend(buckets int, shortest, longest time.Duration) {
	if buckets > len(h.buckets) {
		h.buckets = append(h.buckets, make([]int64, buckets-len(h.buckets))...)
	}
	if h.count == 0 || shortest < h.min {
		h.min = shortest
	}
	h.max = max(h.max, longest)
}

// Max returns the longest duration, or 0 if there is none.
func (h *Histogram) Max() time.Duration { return h.max }

// Mean returns the average duration, or 0 if there is none.
func (h *Histogram) Mean() time.Duration { return time.Duration(h.sum / float64(max(h.count, 1))) }

// Percentile returns the duration that percent of the durations do not exceed, or 0 if there is none.
func (h *Histogram) Percentile(percent float64) time.Duration {
	// The small subtrahend cancels the rounding error of a percentage such as 99.9.
	rank := max(int64(math.Ceil(percent/100*float64(h.count)-1e-6)), 1)
	for bucket, n := range h.buckets {
		if rank -= n; rank <= 0 {
			return min(lastOf(bucket), h.max)
		}
	}
	return h.max
}

// A Tally is a number of records, with their size and latencies.
type Tally struct {
	Records, Bytes int64
	Latency        Histogram
}

func (t *Tally) merge(other *Tally) {
	t.Records += other.Records
	t.Bytes += other.Bytes
	t.Latency.Merge(&other.Latency)
}

// A Meter counts records, in total and since the last report. It is safe for concurrent use. The zero value is empty.
type Meter struct {
	mu              sync.Mutex
	earlier, window Tally
}

// Add counts a record.
func (m *Meter) Add(size int, latency time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.window.Records++
	m.window.Bytes += int64(size)
	m.window.Latency.Add(latency)
}

// Window returns the records since the previous call.
func (m *Meter) Window() *Tally {
	m.mu.Lock()
	defer m.mu.Unlock()
	window := m.window
	m.earlier.merge(&window)
	m.window = Tally{}
	return &window
}

// Total returns all records.
func (m *Meter) Total() *Tally {
	m.mu.Lock()
	defer m.mu.Unlock()
	total := new(Tally)
	total.merge(&m.earlier)
	total.merge(&m.window)
	return total
}

// meters has one Meter for each client, so that the clients do not compete for a lock.
type meters []Meter

// sum adds up Meter.Window or Meter.Total of all meters.
func (ms meters) sum(of func(*Meter) *Tally) *Tally {
	sum := new(Tally)
	for i := range ms {
		sum.merge(of(&ms[i]))
	}
	return sum
}
