package replica

import (
	"cmp"
	"time"
)

const (
	// grownResponseMax limits the response size to which a fetcher grows. It is below a leader's default
	// fetch.max.bytes.
	grownResponseMax = 32 << 20
	// slowRoundTrip is the round trip from which larger fetches pay off. Below it, they would only delay other
	// partitions.
	slowRoundTrip = time.Millisecond
	// grownFetchTime is the duration from which a fetch does not grow any more. Twice that is still not overdue.
	grownFetchTime = 400 * time.Millisecond
)

// A fetchSize chooses the byte limits of a fetcher's requests. A fetcher has one request in flight, so it moves at most
// one response per round trip. The limits therefore double while responses reach them and spend more time on the round
// trip than on the transfer. They return to the configured values when the follower has caught up or the transfer
// dominates.
type fetchSize struct {
	// Invariant: response and partition are at least their configured values, and equal to them if those are fixed.
	response, partition int

	o         *FollowOptions
	roundTrip time.Duration // the quickest fetch so far, or 0
}

func newFetchSize(o *FollowOptions) fetchSize {
	return fetchSize{response: o.MaxBytes, partition: o.PartitionMaxBytes, o: o}
}

// observe adapts the limits to a response. limit is the request's MaxBytes, which the memory budget may have lowered.
func (s *fetchSize) observe(r *LeaderResponse, limit int, took time.Duration) {
	size := 0
	largest := 0
	for i := range r.Partitions {
		n := len(r.Partitions[i].Records)
		size += n
		largest = max(largest, n)
	}
	s.roundTrip = min(cmp.Or(s.roundTrip, took), took)
	grows := s.roundTrip >= slowRoundTrip && took < min(2*s.roundTrip, grownFetchTime)
	response, partition := s.response, s.partition
	full := size+s.partition > limit          // the response had no room for another partition's share
	transferDominates := took > 4*s.roundTrip // large responses then only delay the other partitions
	caughtUp := size < limit/4 && largest < s.partition/4
	switch {
	case transferDominates || caughtUp:
		response /= 2
		partition /= 2
	case full && grows: // more partitions must fit in a response, or those that lag would hold up the others
		response *= 2
		partition /= 2
	case full:
		partition /= 2
	case grows && largest > s.partition/2 && s.o.GrowsPartitionMax:
		// The limit of a single partition slows it down. It may have at most half of the response.
		response = max(response, 4*partition)
		partition *= 2
	}
	if s.o.GrowsMax {
		s.response = max(min(response, grownResponseMax), s.o.MaxBytes)
	}
	s.partition = max(min(partition, s.response/2), s.o.PartitionMaxBytes)
}
