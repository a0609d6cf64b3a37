package catalog

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

type partitionKey struct {
	topicID uuid.UUID
	index   int32
}

func keyOf(p remote.Partition) partitionKey { return partitionKey{p.TopicID, p.Index} }

// A partition is the replayed state of one user partition, including changes that are not published yet.
type partition struct {
	// Invariant: byID and View.segments have the same entries. byID may be nil if there are none.
	View
	byID    map[uuid.UUID]*entry
	changed bool // it is in shard.changed

	byIDPeak  int   // the most entries that byID has had
	rareBytes int64 // the sum of the entries in byID
	counted   int64 // its part of shard.counted
}

// A position says how far a partition of __remote_log_metadata has been replayed.
type position struct {
	next int64 // the first offset that is not replayed

	// These identify the last replayed batch, if next is above 0.
	base  int64
	epoch int32
	crc   uint32

	skipped int64 // malformed records since the last checkpoint

	// checkpoint is the start of the last complete checkpoint, or 0. The records before it are not needed.
	checkpoint int64

	// missedBefore is above 0 if the replay has missed records before that offset, and no checkpoint has replaced them.
	missedBefore int64

	// verified means that the position matches the log of the leader in leaderEpoch. A snapshot stores neither.
	verified    bool
	leaderEpoch int32
}

func (p position) verifiedIn(leaderEpoch int32) bool {
	return p.verified && p.leaderEpoch == leaderEpoch
}

// A shard is the replay of one partition of __remote_log_metadata. It has one writer at a time.
type shard struct {
	index   int32
	failure failure // of reading the partition

	salvaging atomic.Bool // the tailer skips corrupt batches

	// These belong to the writer.
	partitions map[partitionKey]*partition
	changed    []*partition
	at         position
	decoded    change
	memory     *statebudget.Account
	counted    int64 // the memory of the published partitions

	// mu guards the published state. It is not held while records are applied or other locks are taken.
	//
	// Invariant: views and at change together, and lag behind the writer's fields until publish. Only reset lowers
	// at.next or clears ready, and it also drops all views.
	mu struct {
		sync.Mutex
		views map[partitionKey]*View
		at    position
		ready bool // the replay has reached the end of the log once
	}
}

func newShard(index int32) *shard {
	s := &shard{index: index, partitions: map[partitionKey]*partition{}}
	s.mu.views = map[partitionKey]*View{}
	return s
}

// allowed reports whether a segment may move from one state to another (Kafka class RemoteLogSegmentState).
func allowed(from, to remote.State) bool {
	return to == from || to == from+1 || from == remote.CopyStarted && to == remote.DeleteStarted
}

// apply applies a decoded record. Like Kafka, it drops an invalid transition and an update of an unknown segment, which
// retries and former leaders cause.
func (s *shard) apply(c *change) error {
	p := s.partitions[keyOf(c.Partition)]
	switch {
	case c.kind == kindSegment && c.State != remote.CopyStarted:
		return fmt.Errorf("segment %s is added in state %d", c.ID, c.State)
	case c.kind == kindSegment:
		if p == nil {
			p = s.newPartition(c.Partition, 0)
		}
		if p.byID[c.ID] != nil {
			return nil
		}
		p.put(newEntry(&c.Segment))
	case p == nil:
		return nil
	case c.kind == kindPartitionDeletion:
		if c.State != partitionDeletionFinished {
			return nil
		}
		p.segments, p.highest, p.byID = nil, nil, nil
		p.byIDPeak, p.rareBytes = 0, 0
	default:
		e := p.byID[c.ID]
		missedStart := c.State == remote.DeleteFinished && s.at.missedBefore > 0
		if e == nil || !allowed(e.state, c.State) && !missedStart {
			return nil
		}
		p.update(e, &c.Segment)
	}
	s.touch(p)
	return nil
}

func (s *shard) newPartition(name remote.Partition, segments int) *partition {
	p := &partition{partition: name, byID: make(map[uuid.UUID]*entry, segments)}
	s.partitions[keyOf(name)] = p
	return p
}

func (s *shard) touch(p *partition) {
	if !p.changed {
		p.changed, s.changed = true, append(s.changed, p)
	}
}

func (p *partition) put(e *entry) {
	if p.byID == nil {
		p.byID = map[uuid.UUID]*entry{}
	}
	p.rareBytes += e.rareBytes() - p.byID[e.id].rareBytes()
	p.byID[e.id], p.segments = e, p.segments.put(e)
	p.byIDPeak = max(p.byIDPeak, len(p.byID))
}

func (p *partition) update(e *entry, to *remote.Segment) {
	if e.state == remote.CopyFinished && to.State > remote.CopyFinished {
		p.recordDeleted(e)
	}
	if to.State == remote.DeleteFinished {
		delete(p.byID, e.id)
		p.segments = p.segments.remove(e)
		p.rareBytes -= e.rareBytes()
		p.shrink()
		return
	}
	p.put(e.updated(to))
	if to.State == remote.CopyFinished {
		var buf [1]checkpoint.EpochEntry
		epochs := e.epochs(&buf)
		for i, epoch := range epochs {
			p.raise(epoch.Epoch, epochEnd(epochs, i, e.end))
		}
	}
}

// recordDeleted updates the result of View.LastDeleted.
func (p *partition) recordDeleted(e *entry) {
	if p.deleted == nil || cmp.Or(cmp.Compare(e.lastEpoch(), p.deleted.lastEpoch()), cmp.Compare(e.end, p.deleted.end)) > 0 {
		p.deleted = e
	}
}

// raise raises the highest offset of a leader epoch.
func (p *partition) raise(epoch int32, offset int64) {
	if highest, ok := p.Highest(epoch); !ok || offset > highest {
		p.highest = p.highest.put(&entry{start: int64(epoch), end: offset})
	}
}

// publish makes the applied records visible, and returns the views that have changed.
func (s *shard) publish() []*View {
	views := make([]*View, len(s.changed))
	for i, p := range s.changed {
		views[i], p.changed = &View{p.partition, p.segments.seal(), p.highest.seal(), p.deleted}, false
		bytes := p.bytes()
		s.count(bytes - p.counted)
		p.counted = bytes
	}
	s.changed = s.changed[:0]
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range views {
		s.mu.views[keyOf(v.partition)] = v
	}
	s.mu.at = s.at
	return views
}

// reset discards all records, and reports whether the shard was ready.
func (s *shard) reset(at position) (wasReady bool) {
	s.partitions, s.changed, s.at = map[partitionKey]*partition{}, nil, at
	s.count(-s.counted)
	s.mu.Lock()
	defer s.mu.Unlock()
	wasReady = s.mu.ready
	s.mu.views, s.mu.at, s.mu.ready = map[partitionKey]*View{}, at, false
	return wasReady
}

func (s *shard) setReady() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.ready = true
}

// progress returns the published position.
func (s *shard) progress() (at position, ready bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.at, s.mu.ready
}

// view returns the published state of p, and whether the shard is ready.
func (s *shard) view(p remote.Partition) (*View, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.mu.views[keyOf(p)]; v != nil {
		return v, s.mu.ready
	}
	return &View{partition: p}, s.mu.ready
}

// published returns the published views and the position that they reflect.
func (s *shard) published() (views []*View, at position, ready bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.mu.views {
		views = append(views, v)
	}
	return views, s.mu.at, s.mu.ready
}
