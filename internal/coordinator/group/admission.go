package group

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// This file decides which requests may make the groups larger. A request that needs no more memory is never rejected.
// Above the limit of the account, the others share its headroom:
//
//	up to                      who may grow
//	-----                      ------------
//	the limit                  every group, also a new one
//	half of the headroom       every group that exists
//	three quarters of it       a group that has gained at most an eighth of the headroom above the limit
//	all of it                  such a group, with state that ends by itself: members, and transactions
//
// So one runaway group leaves room for the others, and offsets, which stay for days, leave room for members to restart.
// The last two rows count only what groups have gained above the limit, so they also hold on a broker that has loaded
// more than its limit.

// ErrMemoryFull wraps the account's error when a request is rejected for lack of memory. Clients retry.
var ErrMemoryFull = errors.New("cannot store more for the group")

// A growth is the memory that a request would add to a group.
type growth struct {
	bytes    int64
	isNew    bool // the group did not exist before the request
	isCommit bool
	lasting  bool // it stays until it is deleted or expires
	by       statebudget.Creator
}

func (s *Shard) isFull() bool { return s.o.Memory.Used() > s.o.Memory.Limit() }

// admit returns an error if a group may not grow. g may be nil. It counts nothing.
func (s *Shard) admit(g *group, more growth) error {
	account := s.o.Memory
	if more.bytes <= 0 || account.Limit() == statebudget.NoLimit {
		return nil
	}
	s.reclaimIfShort()
	creator := more.by
	isRoutine := !more.isNew && !more.lasting && (more.isCommit || !account.Short())
	if isRoutine { // ordinary rebalances and transactions would hide the client that creates the state
		creator = statebudget.Creator{}
	}
	err := account.Admit(more.bytes, creator)
	if err == nil || !more.isNew && s.fitsHeadroom(g, more) {
		return nil
	}
	account.Warn(s.log, err, more.by)
	return fmt.Errorf("%w: %w", ErrMemoryFull, err)
}

func (s *Shard) fitsHeadroom(g *group, more growth) bool {
	account := s.o.Memory
	headroom := account.Headroom()
	if account.Used()+more.bytes-account.Limit() <= headroom/2 {
		return true
	}
	ofGroup := more.bytes
	if g != nil {
		ofGroup += g.footprint.overdraft
	}
	ofAllMax := headroom
	if more.lasting {
		ofAllMax -= headroom / 4
	}
	return ofGroup <= headroom/8 && s.o.overdraft.Load()+more.bytes <= ofAllMax
}

// admitJoin decides on a JoinGroup request to a classic group. g is nil if the group does not exist.
func (s *Shard) admitJoin(g *group, r *JoinRequest) error {
	const uuidLength = 37 // with its dash
	joining := member{id: r.MemberID, instanceID: r.InstanceID}
	joining.update(r)
	more := growth{bytes: joining.bytes(), isNew: g == nil, by: statebudget.Creator{Principal: r.Principal, ClientID: r.ClientID}}
	if g == nil {
		more.bytes += groupBytes + memberTablesBytes + coordinator.Allocated(len(r.Group)+len(r.ProtocolType))
		return s.admit(nil, more)
	}
	old := g.byID[r.MemberID]
	if r.InstanceID != nil {
		old = g.static[*r.InstanceID]
	}
	if old == nil {
		more.bytes += coordinator.Allocated(uuidLength + len(r.ProtocolType))
	} else {
		joining.id, joining.assignment = old.id, old.assignment
		more.bytes = joining.bytes() - old.bytes()
	}
	return s.admit(g, more)
}

// admitAssignments decides on the assignments that the leader of a classic group has sent.
func (s *Shard) admitAssignments(g *group, r *SyncRequest) error {
	more := growth{by: r.By}
	for _, m := range g.members {
		more.bytes += coordinator.Allocated(len(r.Assignments[m.id])) - coordinator.Allocated(len(m.assignment))
	}
	return s.admit(g, more)
}

// admitChange decides on a change that was applied to a consumer, share or streams group, and is not counted yet.
func (s *Shard) admitChange(m epochMembership, c appliedChange) error {
	if c.exempt {
		return nil
	}
	g := c.g
	isNew := c.creates && g.isUnwritten() && len(g.offsets) == 0 && g.pending == 0
	return s.admit(g, growth{bytes: m.bytes() - g.footprint.membership, isNew: isNew, by: c.by})
}

// ordinaryMetadataMax is the size up to which the metadata of an offset varies in ordinary use. Kafka Streams stores
// timestamps there, and franz-go the member ID.
const ordinaryMetadataMax = 128

// commitGrowth returns what storing offsets adds to a group, which is nil if it does not exist.
func (s *Shard) commitGrowth(g *group, id string, list []CommitOffset, isPending bool) (more growth) {
	var stored offsets
	if g != nil {
		stored = g.offsets
	} else {
		more.isNew = !slices.Contains(s.expected, hashGroupID(id))
		more.bytes = groupBytes + coordinator.Allocated(len(id))
	}
	if len(stored) == 0 || isPending {
		more.bytes += offsetTableBytes
	}
	if isPending {
		more.bytes += transactionBytes
	}
	var ofTopic []*offset
	for i := range list {
		c := &list[i]
		if i == 0 || c.Topic != list[i-1].Topic {
			ofTopic = stored[c.Topic]
			if ofTopic == nil || isPending {
				more.bytes += topicEntryBytes(c.Topic)
			}
		}
		if len(c.Metadata) > s.cfg.OffsetMetadataMax {
			continue
		}
		bytes, lasting := c.growth(ofTopic)
		if isPending { // it is stored in addition to the committed offset
			bytes = offsetBytes + coordinator.Allocated(len(c.Metadata))
		}
		more.bytes += bytes
		more.lasting = more.lasting || lasting
	}
	return more
}

// growth returns the memory that c adds to the committed offsets of its topic.
func (c *CommitOffset) growth(stored []*offset) (bytes int64, lasting bool) {
	bytes = coordinator.Allocated(len(c.Metadata))
	i, exists := search(stored, c.Partition)
	if !exists {
		return offsetBytes + bytes, true
	}
	bytes = max(bytes-coordinator.Allocated(len(stored[i].metadata)), 0)
	return bytes, bytes > 0 && len(c.Metadata) > ordinaryMetadataMax
}

// admitCommit decides on a commit, and returns the memory that it may add. If only some offsets need more memory, it
// rejects those in errs, so that the group keeps its progress in the others.
func (s *Shard) admitCommit(g *group, r *CommitRequest, errs []error) (bytes int64, _ []error, err error) {
	more := s.commitGrowth(g, r.Group, r.Offsets, r.Transaction != nil)
	more.by, more.isCommit = r.By, true
	err = s.admit(g, more)
	switch {
	case err == nil:
		return more.bytes, errs, nil
	case g == nil || r.Transaction != nil:
		return 0, nil, err
	}
	for i := range r.Offsets {
		if bytes, _ := r.Offsets[i].growth(g.offsets[r.Offsets[i].Topic]); bytes > 0 {
			errs = withError(errs, i, err)
		}
	}
	return 0, errs, nil
}

// expectedMax limits Shard.expected.
const expectedMax = 64

func hashGroupID(id string) uint32 { return crc32.ChecksumIEEE([]byte(id)) }

// expect records that a client has fetched the offsets of a group that does not exist. A consumer that assigns its own
// partitions creates its group only with its first commit, which must succeed even if a flood has begun since it started.
func (s *Shard) expect(id string) {
	hash := hashGroupID(id)
	if s.o.Memory.Limit() == statebudget.NoLimit || s.o.Memory.Short() || slices.Contains(s.expected, hash) {
		return
	}
	if len(s.expected) == expectedMax {
		s.expected = slices.Delete(s.expected, 0, 1)
	}
	s.expected = append(s.expected, hash)
}

// arrived ends the effect of expect for a group that has been created.
func (s *Shard) arrived(id string) {
	if len(s.expected) > 0 {
		hash := hashGroupID(id)
		s.expected = slices.DeleteFunc(s.expected, func(other uint32) bool { return other == hash })
	}
}
