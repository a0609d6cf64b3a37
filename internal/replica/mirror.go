package replica

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
)

// The leader of a mirrored partition follows the partition's leader in another cluster, with the same fetchers that
// followers use. This file has what package mirror tells a partition and learns from it. mirrorfetch.go has the steps
// that differ from a follower's, mirrorcompare.go compares the two logs, and mirrorend.go has recovery and promotion.
// See docs/decisions/0058-mirroring.md.

// A Source is the other cluster of a mirror.
type Source struct {
	// Follow configures the fetchers. Its Leader connects to a broker of the source, as a consumer.
	Follow FollowOptions
	Quota  throttle.Throttler

	// Changed must not block. It is called when a partition has failed, and after errors that new metadata of the
	// source may end.
	Changed func()
	// Skip is called before a partition continues after the offsets [first, end), which the source has deleted. It must
	// confirm that the source's topic is still the same, and store the range. A *MirrorFailure fails the partition.
	Skip func(p *Partition, first, end int64) error
	// TombstonesKept returns the topic's delete.retention.ms at the source. It may have been lowered while the copy was
	// behind, so the value must be recent.
	TombstonesKept func(p *Partition) (time.Duration, error)
	// RequireRepair is called before a partition appends batches up to end, between which tombstones may have expired.
	// It must store that.
	RequireRepair func(p *Partition, end, sourceEnd int64) error
	// DeposedMax is how long the mirror can go on fetching from a broker that has lost its leadership without knowing
	// it.
	DeposedMax time.Duration
}

// A MirrorOrder tells a leader from where to copy.
type MirrorOrder struct {
	Source        *Source
	Broker, Epoch int32 // the partition's leader at the source, and its leader epoch or NoEpoch

	CaughtUp mirrorstate.CaughtUp // as stored
}

// A MirrorStatus is what a leader knows about its copy. Times are Unix milliseconds.
type MirrorStatus struct {
	// Verified means that the partition is being fetched, and that its log is a prefix of the source's.
	Verified bool

	// The source's log start offset and high watermark at the time Contact, which is 0 if they are unknown.
	SourceStart, SourceEnd, Contact int64
	// SourceEpoch is the leader epoch in which the source has reported them, or NoEpoch.
	SourceEpoch int32
	// Confirmed is a time at which the source's broker was still the leader, because its high watermark has advanced
	// since.
	Confirmed int64
	// FirstStart is the SourceStart at which an empty log began. Its first batch may have records that were deleted
	// before.
	FirstStart int64
	// Fetched is when the partition's fetcher last reached the source. That request may have been for other partitions.
	Fetched int64

	// CaughtUp is the latest time at which this leader's log is known to have had all of the source's records or none,
	// or 0.
	CaughtUp      int64
	Current       int64 // when it last had all records of the broker that it fetches from, or 0
	LastTimestamp int64 // of the last batch that this leader has copied, or 0

	Err     error          // why the last fetch has failed; it is retried
	Failure *MirrorFailure // why the partition must not continue

	// compactedAt is the source's high watermark in the last response from which compaction had removed records.
	compactedAt int64
}

// A MirrorFailure is an error after which a mirrored partition needs an operator.
type MirrorFailure struct {
	Reason    string
	CopyAgain bool // no part of the log can be kept
}

func (f *MirrorFailure) Error() string { return f.Reason }

// A mirrorCopy is the state of a mirrored partition while this broker leads it.
type mirrorCopy struct {
	order atomic.Pointer[MirrorOrder] // nil while the partition is not to be fetched

	// mu is never held during another call.
	mu struct {
		sync.Mutex
		MirrorStatus
		fetcher *fetcher // that has last run a step for the partition
	}
}

// A sourceContact is the outcome of a fetcher's last request to a source.
type sourceContact struct {
	sent     int64 // of the last request that has succeeded
	complete int64 // likewise, unless the source has withheld the response
	err      error
}

// Mirror makes the leader of a mirrored partition copy as o says. With nil it stops. Calls for one partition must not
// be concurrent. It never waits for a disk.
func (p *Partition) Mirror(o *MirrorOrder) {
	c := p.mirror.Load()
	if c == nil && o == nil {
		return
	}
	if c == nil {
		c = new(mirrorCopy)
		p.mirror.Store(c)
	}
	old := c.order.Swap(o)
	startsOrStops := (old == nil) != (o == nil)
	orderChanges := old != nil && o != nil && *old != *o
	if startsOrStops || orderChanges {
		p.topic.manager.fetchers.follow(p)
	}
}

// mirrorOrder returns nil unless a partition in state s must be fetched from a source.
func (p *Partition) mirrorOrder(s *PartitionState) *MirrorOrder {
	c := p.mirror.Load()
	t := p.topic.mirror.Load()
	// The topic's state ends the copying as soon as a promotion begins, even if the order has not been withdrawn yet.
	copying := t != nil && t.State == mirroring.Mirroring
	// Only the leader fetches from the source. The other replicas follow the leader.
	if c == nil || !copying || !s.Leading {
		return nil
	}
	return c.order.Load()
}

// MirrorStatus returns what the leader knows about its copy. It never waits for a disk.
func (p *Partition) MirrorStatus() MirrorStatus {
	c := p.mirror.Load()
	log := p.log.Load()
	if c == nil || log == nil {
		return MirrorStatus{}
	}
	corruption := p.beyondRepair(log) // before c.mu, which is never held during another call
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.mu.MirrorStatus
	if f := c.mu.fetcher; f != nil {
		contact := f.contact.Load()
		s.Fetched = contact.sent
		// A fetch session omits the partitions that have not changed, so each complete response shows that a log with
		// all of the source's records still has them all.
		if s.Verified && log.Offsets().End >= s.SourceEnd {
			s.Contact = max(s.Contact, contact.complete)
			// A deposed leader of the source also looks idle, while its successor may compact records that the copy
			// lacks. So the last DeposedMax counts only as far as it is confirmed.
			s.CaughtUp = max(s.CaughtUp, s.Confirmed, s.Contact-f.source.DeposedMax.Milliseconds())
			s.Current = s.Contact
		}
		if contact.err != nil {
			s.Verified = false // the next connection may reach another log
			s.Err = contact.err
		}
	}
	status := *s
	// Without this, a copy with a corrupt range would report no lag and could be promoted.
	if status.Failure == nil && corruption != nil {
		status.Verified = false
		status.Failure = corruption
	}
	return status
}

// beyondRepair returns a failure if the log has a corrupt range, and no other replica from which to repair it.
func (p *Partition) beyondRepair(log *commitlog.Log) *MirrorFailure {
	s := p.state.Load()
	isOnlyReplica := s.Leading && s.leadership == nil
	if !isOnlyReplica {
		return nil
	}
	for _, q := range log.Quarantine() {
		// A range that is empty or below the log start offset has no record that a consumer could miss.
		if q.End > max(q.First, log.Offsets().LogStart) {
			reason := fmt.Sprintf("the offsets %d to %d are corrupt or missing in the only replica", q.First, q.End-1)
			return &MirrorFailure{Reason: reason, CopyAgain: true}
		}
	}
	return nil
}

// update does nothing if c is nil.
func (c *mirrorCopy) update(change func(*MirrorStatus)) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		change(&c.mu.MirrorStatus)
	}
}

// unassign records that the partition has left its fetcher or has another source epoch.
func (c *mirrorCopy) unassign() {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.fetcher = nil
		c.mu.Verified = false
		c.mu.Err = nil
	}
}

// applyMirrors updates which of the hosted topics are mirrored. It runs before the partitions change, so a topic is
// read-only when the leader epoch of a failback begins, and is no longer fetched when that of a promotion does.
func (m *Manager) applyMirrors(d *metadata.Delta) {
	for _, changed := range mirrorstate.ChangedTopics(d) {
		if t := m.topics.findID(changed.ID); t != nil {
			t.setMirror(mirrorstate.TopicOf(d.After, changed))
		}
	}
}

// setMirror stores the topic's mirror state. Before it makes the topic writable, it waits for the calls of asIdleMirror
// that are running, because they rely on a read-only topic.
func (t *Topic) setMirror(s *mirrorstate.Topic) {
	becomesWritable := t.mirror.Load().ReadOnly() && !s.ReadOnly()
	if becomesWritable {
		for p := range t.Partitions {
			// Only leaders have such calls, so the disk of a follower need not delay the metadata.
			if p.State().Leading {
				p.follows.Lock()
				defer p.follows.Unlock()
			}
		}
	}
	// The epoch is kept when the mirror is deleted, because a replica's log may not have passed the promotion yet. See
	// forgetCopiedProducers.
	if s != nil {
		t.promotion.Store(s.Epoch)
	}
	t.mirror.Store(s)
	if !s.ReadOnly() {
		for p := range t.Partitions {
			p.mirror.Store(nil)
		}
	}
}

// checkWritable decides whether clients and coordinators may change the partition.
func (p *Partition) checkWritable(origin record.Origin) error {
	t := p.topic.mirror.Load()
	switch {
	case !t.ReadOnly():
		return nil
	case origin == record.Coordinator:
		return ErrMirroredMarker
	case t.State == mirroring.Promoting:
		return ErrPromoting
	}
	return fmt.Errorf("%w; promote it with: gregor mirror promote %s", ErrMirrored, t.Mirror)
}
