package replica

import (
	"testing"
	"time"
)

func TestFetchSize(t *testing.T) {
	const mib = 1 << 20
	records := make([]byte, grownResponseMax)
	// fetch simulates 20 fetches of partitions that each have the given backlog in every round.
	fetch := func(s *fetchSize, roundTrip time.Duration, bytesPerSecond, budget, partitions, backlog int) {
		for range 20 {
			limit, size := min(s.response, budget), 0
			var r LeaderResponse
			for range partitions {
				n := min(backlog, s.partition, limit-size)
				r.Partitions, size = append(r.Partitions, ResponsePartition{Records: records[:n]}), size+n
			}
			s.observe(&r, limit, roundTrip+time.Duration(size)*time.Second/time.Duration(bytesPerSecond))
		}
	}
	want := func(name string, s fetchSize, response, partition int) {
		t.Helper()
		if s.response != response*mib || s.partition != partition*mib {
			t.Errorf("%s: got %.1f MiB and %.1f per partition, want %d and %d", name, float64(s.response)/mib, float64(s.partition)/mib, response, partition)
		}
	}
	const fast, plenty, far = 2000 * mib, 1000 * mib, 30 * time.Millisecond
	defaults := FollowOptions{MaxBytes: 10 * mib, PartitionMaxBytes: mib, GrowsMax: true, GrowsPartitionMax: true}
	f := func(name string, o FollowOptions, roundTrip time.Duration, bytesPerSecond, budget, partitions, response, partition int) {
		t.Helper()
		s := newFetchSize(&o)
		fetch(&s, roundTrip, bytesPerSecond, budget, partitions, plenty)
		want(name, s, response, partition)
		fetch(&s, roundTrip, bytesPerSecond, budget, partitions, 100)
		want(name+", after catching up", s, 10, 1)
	}
	f("one partition far away", defaults, far, fast, plenty, 1, 32, 16)
	f("a local network", defaults, 200*time.Microsecond, fast, plenty, 1, 10, 1)
	f("little bandwidth", defaults, far, 100*mib, plenty, 1, 16, 8)
	f("very little bandwidth", defaults, far, mib, plenty, 1, 10, 1)
	f("many partitions keep their turns", defaults, far, fast, plenty, 100, 32, 1)
	fixed := defaults
	fixed.GrowsMax = false
	f("replica.fetch.response.max.bytes is set", fixed, far, fast, plenty, 1, 10, 5)
	fixed.GrowsMax, fixed.GrowsPartitionMax = true, false
	f("replica.fetch.max.bytes is set", fixed, far, fast, plenty, 1, 10, 1)

	s := newFetchSize(&defaults)
	fetch(&s, far, fast, plenty, 1, plenty)
	fetch(&s, far, 5*mib, plenty, 1, plenty)
	want("the link has become congested", s, 10, 1)

	// A throttled partition gets no records until the leader has paid for its last response.
	s = newFetchSize(&defaults)
	for range 20 {
		s.observe(&LeaderResponse{Partitions: []ResponsePartition{{Records: records[:s.partition]}}}, s.response, far)
		s.observe(&LeaderResponse{}, s.response, 3*far)
	}
	want("a replication throttle", s, 10, 1)
}
