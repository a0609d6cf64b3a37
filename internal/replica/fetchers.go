package replica

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
)

// A fetcherKey identifies a fetcher. The partitions of one leader are spread over num.replica.fetchers fetchers.
type fetcherKey struct {
	leader int32
	index  int
	source *Source // nil for a leader in this cluster
}

// fetchers is the set of running fetchers. (Kafka class ReplicaFetcherManager.)
type fetchers struct {
	m    *Manager
	done sync.WaitGroup

	stepBytes atomic.Int64 // see Manager.StepMemory

	// mu guards the fields below, Partition.fetcher and Partition.followedIn. Lock order: mu, then fetcher.mu.
	//
	// Invariant: for each fetcher in running, partitions is above 0 and counts the Partitions that point to it. A
	// fetcher that has left running is canceled but may still run steps, concurrently with a new one for its key.
	mu struct {
		sync.Mutex
		running map[fetcherKey]*runningFetcher
		closed  bool

		perLeader int // num.replica.fetchers; 0 until SetFetchers overrides FollowOptions
	}
}

// A runningFetcher is a fetcher with its partition count. It stops when its last partition is removed.
type runningFetcher struct {
	*fetcher
	partitions int
}

// follow assigns a partition to the fetcher that its state calls for, or to none.
func (fs *fetchers) follow(p *Partition) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	key, epoch, shouldFetch := fs.wantedLocked(p)
	if old := p.fetcher; old != nil && (!shouldFetch || old.key != key) {
		fs.leaveLocked(p, old)
	}
	if shouldFetch {
		fs.joinLocked(p, key, epoch)
	}
}

// wantedLocked returns the fetcher that a partition needs, and the epoch of the leader from which it fetches.
func (fs *fetchers) wantedLocked(p *Partition) (key fetcherKey, epoch int32, ok bool) {
	s := p.State()
	self := fs.m.o.NodeID
	order := p.mirrorOrder(s)
	switch {
	case fs.mu.closed:
		return key, 0, false
	case order != nil:
		return fetcherKey{leader: order.Broker, source: order.Source}, order.Epoch, true
	case fs.m.o.Follow.Leader == nil:
		return key, 0, false // this broker replicates nothing
	case !s.hasLeaderToFollow() || s.Leader == self:
		return key, 0, false
	case fs.isLeaving(s):
		return key, 0, false // it cannot rejoin the ISR, so its fetches would only load the new leader
	case p.idlesWithdrawn(s):
		// The replica cannot write, but a Kafka leader would add it to the ISR of an idle partition again.
		return key, 0, false
	}
	return fs.keyOf(p, s), s.LeaderEpoch, true
}

// isLeaving reports whether this broker is in controlled shutdown and outside the partition's ISR. It cannot rejoin the
// ISR (KIP-841), so its fetches would only load the new leader.
func (fs *fetchers) isLeaving(s *PartitionState) bool {
	o := &fs.m.o
	b := fs.m.Image().Broker(o.NodeID)
	// The image may still have the registration of this broker's previous process, whose shutdown is over.
	shuttingDown := b != nil && b.InControlledShutdown && b.Epoch == o.Follow.BrokerEpoch()
	return shuttingDown && !slices.Contains(s.ISR, o.NodeID)
}

func (fs *fetchers) leaveLocked(p *Partition, f *runningFetcher) {
	p.fetcher = nil
	p.assignment.Add(1) // fences the steps that f has queued for the partition
	p.mirror.Load().unassign()
	f.partitions--
	if f.partitions == 0 {
		f.cancel()
		delete(fs.mu.running, f.key)
		return
	}
	f.change(followChange{p: p, remove: true})
}

func (fs *fetchers) joinLocked(p *Partition, key fetcherKey, epoch int32) {
	if p.fetcher == nil {
		p.fetcher = fs.fetcherLocked(key)
		p.fetcher.partitions++
	} else if p.followedIn == epoch {
		return // only the ISR has changed
	}
	p.followedIn = epoch
	assignment := p.assignment.Add(1)
	p.mirror.Load().unassign()
	p.fetcher.change(followChange{p: p, epoch: epoch, assignment: assignment})
}

// fetcherLocked returns the fetcher for key, and starts it if necessary.
func (fs *fetchers) fetcherLocked(key fetcherKey) *runningFetcher {
	f := fs.mu.running[key]
	if f == nil {
		f = &runningFetcher{fetcher: newFetcher(fs.m, key)}
		if fs.mu.running == nil {
			fs.mu.running = map[fetcherKey]*runningFetcher{}
		}
		fs.mu.running[key] = f
		fs.done.Go(f.run)
	}
	return f
}

// keyOf assigns a partition to a fetcher. Kafka takes the remainder of the partition's number. But leaders are assigned in
// turn, so with as many fetchers as brokers, all partitions of a leader would get the same one.
func (fs *fetchers) keyOf(p *Partition, s *PartitionState) fetcherKey {
	// Multiples of the golden ratio spread evenly, whatever the step between the numbers. (Fibonacci hashing.)
	const goldenRatio = 0x9e3779b9
	fraction := crc32c.Checksum([]byte(p.topic.Name)) + uint32(p.index)*goldenRatio
	count := max(cmp.Or(fs.mu.perLeader, fs.m.o.Follow.FetchersPerLeader), 1)
	return fetcherKey{leader: s.Leader, index: int(uint64(fraction) * uint64(count) >> 32)}
}

// background runs task on a goroutine that close waits for. It returns false and does nothing after close.
func (fs *fetchers) background(task func()) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if !fs.mu.closed {
		fs.done.Go(task)
	}
	return !fs.mu.closed
}

// close stops all fetchers and waits for them.
func (fs *fetchers) close() {
	fs.mu.Lock()
	fs.mu.closed = true
	for _, f := range fs.mu.running {
		f.cancel()
	}
	fs.mu.Unlock()
	fs.done.Wait()
}

// SetFetchers changes num.replica.fetchers and spreads the followed partitions over new fetchers. It must not run
// concurrently with Apply. It does not wait for the old fetchers, because Partition.assignment fences their steps.
func (m *Manager) SetFetchers(count int) {
	fs := &m.fetchers
	fs.mu.Lock()
	if fs.mu.perLeader == count {
		fs.mu.Unlock()
		return
	}
	fs.mu.perLeader = count
	var moved []*Partition
	m.Partitions(func(p *Partition) {
		// The setting does not apply to the fetchers of a mirror's source.
		if p.fetcher != nil && p.fetcher.source == nil {
			fs.leaveLocked(p, p.fetcher)
			moved = append(moved, p)
		}
	})
	fs.mu.Unlock()
	for _, p := range moved {
		fs.follow(p)
	}
}
