package replica

import (
	"errors"
	"math"
	"slices"
)

// A clientSession is the follower's side of an incremental fetch session (KIP-227). The leader remembers the requested
// partitions, so the follower sends only changes. It is pure. (Kafka class FetchSessionHandler.)
type clientSession struct {
	// id and epoch are those of the next request. If epoch is InitialEpoch, that is a full fetch, and id is the session
	// that it closes, or 0.
	id, epoch int32
	known     map[PartitionID]RequestedPartition // the leader's copy, provided that every request has arrived
	dropped   []PartitionID                      // in known, but no longer followed
}

// next adds or updates the requested partitions, removes the forgotten ones, and fills q with the differences from the
// leader's copy. forgotten must include dropped.
func (s *clientSession) next(requested []RequestedPartition, forgotten []PartitionID, q *LeaderFetch) {
	q.SessionID = s.id
	q.SessionEpoch = s.epoch
	q.Partitions = q.Partitions[:0]
	q.Forgotten = append(q.Forgotten[:0], forgotten...)
	for _, id := range forgotten {
		delete(s.known, id)
	}
	s.dropped = nil
	if s.epoch == InitialEpoch {
		s.known = make(map[PartitionID]RequestedPartition, len(requested))
	}
	for _, a := range requested {
		if known, ok := s.known[a.PartitionID]; !ok || known != a {
			q.Partitions = append(q.Partitions, a)
			s.known[a.PartitionID] = a
		}
	}
	// The request lists the partitions grouped by topic.
	slices.SortFunc(q.Partitions, func(a, b RequestedPartition) int { return a.compare(b.PartitionID) })
	slices.SortFunc(q.Forgotten, PartitionID.compare)
}

// handleResponse updates the session from a response and reports whether the response may be used. It may not if it has
// a session error, lacks partitions of a full fetch, or has partitions that were not requested.
func (s *clientSession) handleResponse(a *LeaderResponse) bool {
	known := func(p ResponsePartition) bool { _, ok := s.known[p.PartitionID]; return ok }
	foreign := slices.ContainsFunc(a.Partitions, func(p ResponsePartition) bool { return !known(p) })
	full := s.epoch == InitialEpoch
	switch {
	case a.Err != nil && full: // the leader has created no session that the next fetch could close
		s.restart(0)
		return false
	case foreign: // the leader's copy of the session differs from this one
		s.restart(0)
		return false
	case full && len(a.Partitions) != len(s.known): // only an incremental response may omit partitions
		s.restart(0)
		return false
	case a.Err != nil:
		s.restart(s.afterError(a.Err))
		return false
	case a.SessionID == 0: // the leader's session cache is full
		s.restart(0)
	case !full && a.SessionID != s.id: // the response has the changes of another session
		s.restart(0)
		return false
	default:
		s.id = a.SessionID
		s.epoch = nextSessionEpoch(s.epoch)
	}
	return true
}

// afterError returns the ID of the session that the next full fetch should close, or 0 if the leader no longer has it.
func (s *clientSession) afterError(err error) int32 {
	if errors.Is(err, ErrSessionNotFound) {
		return 0
	}
	return s.id
}

// failed records that the leader's copy of the session is unknown. The next fetch replaces the session with a new one.
func (s *clientSession) failed() { s.restart(s.id) }

func (s *clientSession) restart(instead int32) { *s = clientSession{id: instead, epoch: InitialEpoch} }

func nextSessionEpoch(epoch int32) int32 {
	if epoch == math.MaxInt32 {
		return 1 // 0 would start a new session, and -1 would close it
	}
	return epoch + 1
}
