package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/purgatory"
)

// Fetch reads the partitions in order. If they have less than MinBytes, it waits until they have enough, one of them
// returns an error, MaxWait passes or ctx is done. It stores the results in the elements of parts. The caller owns
// their slices.
func (m *Manager) Fetch(ctx context.Context, req *FetchRequest, parts []*FetchPartition) error {
	set := fetchSet{op: m.operations.Get().(*purgatory.Operation), active: parts}
	req.session = nil
	err := m.fetch(ctx, req, &set, len(parts))
	for _, f := range parts {
		f.watch.Stop()
	}
	set.collect() // the pool must not keep the partitions
	m.operations.Put(set.op)
	return err
}

// FetchSession is Fetch for the partitions of a session. It appends those that it has read to list. The results of the
// others would be what the client was last sent.
func (m *Manager) FetchSession(
	ctx context.Context, req *FetchRequest, s *Session, list []*FetchPartition,
) ([]*FetchPartition, error) {
	req.session = s
	s.begin(req, m.nowMs())
	err := m.fetch(ctx, req, &s.fetchSet, s.Len())
	return append(list, s.active...), err
}

// fetch serves a request for size partitions, of which it reads the active ones.
func (m *Manager) fetch(ctx context.Context, req *FetchRequest, set *fetchSet, size int) error {
	if req.Follower != nil {
		// All followers share this value, so avoid the write if it would change nothing.
		if now := m.nowMs(); now != m.followerFetchMs.Load() {
			m.followerFetchMs.Store(now)
		}
	}
	inFollowerSession := req.Follower != nil && req.session != nil
	if size == 0 && !inFollowerSession {
		return nil
	}
	m.admit(req, set.active)
	if req.Follower == nil {
		awaitElections(ctx, set.active)
		err := m.awaitBytes(ctx, req, set)
		if req.awaitsScan && !req.longPolls() {
			// Such a client would conclude from an empty response that the offsets have no records.
			failAwaitedScans(set.active)
		}
		return err
	}
	// A prefetch keeps one partition from delaying the others. It returns no records at first, so the follower must be
	// willing to wait.
	req.prefetches.enabled = req.MinBytes > 0 && size > 1
	if debt := m.leaderQuota.Debt(); debt > 0 {
		req.MaxWait = min(req.MaxWait, debt, throttleRecheck) // throttled partitions may be readable by then
	}
	err := m.awaitBytes(ctx, req, set)
	m.chargeLeaderQuota(req.Follower.ID, set.active)
	return err
}

// admit resolves and authorizes the partitions. As in Kafka, the outcome holds until the response.
func (m *Manager) admit(req *FetchRequest, parts []*FetchPartition) {
	for _, f := range parts {
		m.resolve(req, f)
		if req.Gate == nil {
			continue
		}
		if err := req.Gate.Admit(f); err != nil {
			f.partition = nil
			f.unresolved = err
		}
	}
}

func (m *Manager) awaitBytes(ctx context.Context, req *FetchRequest, set *fetchSet) error {
	unfencings := m.unfencings.Load()
	bytes, complete := set.read(req, true)
	wait := m.waitOf(req, bytes)
	if complete || wait <= 0 {
		return nil
	}
	if req.Output != nil {
		// The responses to the connection's earlier requests must not wait with this fetch.
		if err := req.Output.Flush(); err != nil {
			Release(set.active)
			return err
		}
	}
	defer m.delayedFetches.Enter().Leave()
	for deadline := time.Now().Add(wait); !complete; {
		set.op.Expect(int64(max(req.MinBytes-bytes, 1)))
		reason := set.op.Wait(ctx, deadline)
		Release(set.active) // the next read replaces all results
		set.collect()
		bytes, complete = set.read(req, false)
		if req.awaitsRemote && reason == purgatory.Expired {
			m.o.RemoteReader.Stats.ExpiredFetches.Add(1)
		}
		mayJoin := req.Follower != nil && m.unfencings.Load() != unfencings // its next fetch may add it to the ISR
		complete = complete || mayJoin
		// Check the deadline after a signal too, so that a stream of signals cannot extend the wait.
		complete = complete || reason != purgatory.Signalled || time.Until(deadline) < 0
	}
	return nil
}

// A fetchSet holds the partitions that a fetch reads. Without a session, those are all of the request.
type fetchSet struct {
	op       *purgatory.Operation // tracks the partitions
	active   []*FetchPartition
	unsorted bool // active may be out of turn, or have partitions that the session has forgotten
}

// collect adds the idle partitions that have changed to the active ones.
func (set *fetchSet) collect() {
	set.op.Changed(func(item any) { set.activate(item.(*FetchPartition)) })
	if set.unsorted {
		set.active = slices.DeleteFunc(set.active, func(f *FetchPartition) bool { return f.session.topic == nil })
		slices.SortFunc(set.active, func(a, b *FetchPartition) int {
			return cmp.Compare(a.session.turn, b.session.turn)
		})
		set.unsorted = false
	}
}

// read reads the active partitions once, and reports whether the fetch must respond.
func (set *fetchSet) read(req *FetchRequest, first bool) (bytes int, complete bool) {
	if req.session != nil && req.isInterrupted() {
		req.session.activateAll() // the response needs a partition to tell the client why
	}
	for _, f := range set.active {
		if f.partition == nil {
			f.watch.Stop()
			continue
		}
		// Watch before reading, so that a change after the read wakes the fetch.
		set.op.Track(&f.partition.fetches[req.Isolation], &f.watch, f)
	}
	bytes, respond := read(req, set.active, first)
	return bytes, respond || req.hasEnough(bytes) || req.isInterrupted()
}
