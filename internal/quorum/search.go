package quorum

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A search finds an observer's next leader while its fetches fail or are overdue. It requests the leader from all
// controllers concurrently, so that a frozen one delays nothing. gregor's voters hold such a request until they know a
// new leader (see Quorum.Fetch); Kafka's respond at once and are polled.
type search struct {
	ctx    context.Context // ends when a leader is found
	cancel context.CancelFunc
	timer  *time.Timer // starts the requests; nil without fast failover
	found  atomic.Pointer[LeaderAndEpoch]
}

// prepareSearch returns a search that starts by itself when a fetch that is sent now is overdue. The caller must call
// end.
func (o *observer) prepareSearch(ctx context.Context) *search {
	s := new(search)
	q := o.q
	s.ctx, s.cancel = context.WithCancel(ctx)
	if q.opts.peers.FastFailover == nil {
		return s
	}
	known := *o.leader.Load()
	after := known.Epoch
	if known.ID == metalog.NoNode {
		// The leader of the known epoch is unknown too, so the search accepts it.
		after = max(0, after-1)
	}
	q.done.Add(1) // end releases it if the timer has not fired
	s.timer = time.AfterFunc(observerWait+3*q.opts.peers.pace(), func() {
		defer q.done.Done()
		for _, address := range q.Addresses() {
			q.done.Go(func() { s.request(q.opts.peers, address, after) })
		}
	})
	return s
}

// start starts the requests now, unless they are running.
func (s *search) start() {
	if s.timer != nil && s.timer.Stop() {
		s.timer.Reset(0)
	}
}

// end cancels the requests, and returns the leader that was found, or nil.
func (s *search) end(q *Quorum) *LeaderAndEpoch {
	s.cancel()
	if s.timer != nil && s.timer.Stop() {
		q.done.Done()
	}
	return s.found.Load()
}

// request requests the leader from one controller until the leader of an epoch after the given one is found.
func (s *search) request(p *peers, address string, after int32) {
	source, disconnect := p.FastFailover.Connect()
	defer disconnect()
	r := FetchRequest{
		Replica:       Identity{NodeID: metalog.NoNode},
		Epoch:         after,
		HighWatermark: -1,
		MaxBytes:      1,
		MaxWait:       observerWait,
	}
	for retry := backoff.Exponential(p.RetryBackoff, max(p.RetryBackoff, p.pace())); s.ctx.Err() == nil; {
		next := time.Now().Add(retry.Next())
		within, cancel := context.WithTimeout(s.ctx, observerWait+p.RequestTimeout)
		a, _ := source.Fetch(within, address, r) // the leader comes with an error
		cancel()
		if a.Leader.supersedes(after) {
			s.found.CompareAndSwap(nil, &a.Leader)
			s.cancel()
		}
		_ = backoff.Sleep(s.ctx, time.Until(next)) // the loop checks ctx
	}
}

// supersedes reports whether l is a known leader of an epoch after the given one.
func (l LeaderAndEpoch) supersedes(epoch int32) bool {
	return l.ID != metalog.NoNode && l.Epoch > epoch
}
