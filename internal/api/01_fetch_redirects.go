package api

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
)

// A consumer cannot follow a redirect to a broker that was away when it last got metadata. aiokafka and kafka-python then ask the
// leader again, in a loop, and receive nothing until their metadata expires after five minutes. So a leader serves a connection
// itself for a while if its consumer repeats the fetch that was just redirected.

const (
	// repeatWithin tells such a repetition from the return of a consumer whose lease of the follower has expired.
	repeatWithin = 5 * time.Second
	// leaderServesFor is how long the leader then waits before it tries another redirect.
	leaderServesFor = 30 * time.Second
)

// redirects has one position at which a connection's previous fetch was redirected.
type redirects struct {
	partition replica.PartitionID
	offset    int64
	sent      time.Time // zero if that fetch was not redirected

	pausedUntil time.Time
}

// observe records the results of a fetch.
func (r *redirects) observe(parts []*replica.FetchPartition, now time.Time) {
	before := *r
	r.sent = time.Time{}
	for _, p := range parts {
		if !p.Result.Redirected {
			continue
		}
		r.partition, r.offset, r.sent = p.Partition().PartitionID(), p.Offset, now
		if r.partition == before.partition && r.offset == before.offset && now.Sub(before.sent) < repeatWithin {
			r.pausedUntil = now.Add(leaderServesFor)
			return
		}
	}
}

// fetchInRack is fetch for a consumer that may be redirected.
func (f *fetchWork) fetchInRack(ctx context.Context, r *redirects) error {
	f.req.StaysWithLeader = f.s.Now().Before(r.pausedUntil)
	err := f.fetch(ctx)
	if err == nil {
		r.observe(f.refs, f.s.Now())
	}
	return err
}
