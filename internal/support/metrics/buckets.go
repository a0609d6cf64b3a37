package metrics

import "time"

// Buckets holds the number of durations in each bucket of a Histogram.
type Buckets [bucketCount]int64

// Buckets returns the current counts.
func (h *Histogram) Buckets() (b Buckets) {
	for i := range b {
		b[i] = h.buckets[i].Load()
	}
	return b
}

// BucketRange returns the bounds of a bucket. The last bucket is unbounded, and both results are its lower bound.
func BucketRange(bucket int) (low, high time.Duration) {
	if bucket > 0 {
		low = boundOf(bucket - 1)
	}
	return low, boundOf(min(bucket, bucketCount-2))
}
