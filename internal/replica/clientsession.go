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
}

// next makes requested the session's full set of partitions, and fills q with the differences from the leader's copy.
func (s *clientSession) next(requested []RequestedPartition, q *LeaderFetch) {
	s.amend(requested, q)
	if len(s.known) > len(requested) {
		s.forget(requested, q)
	}
	slices.SortFunc(q.Forgotten, PartitionID.compare)
}

// amend is like next, but leaves the partitions that are not in requested unchanged.
func (s *clientSession) amend(requested []RequestedPartition, q *LeaderFetch) {
	q.SessionID, q.SessionEpoch = s.id, s.epoch
	q.Partitions, q.Forgotten = q.Partitions[:0], q.Forgotten[:0]
	if s.epoch == InitialEpoch {
		s.known = make(map[PartitionID]RequestedPartition, len(requested))
	}
	for _, a := range requested {
		if known, ok := s.known[a.PartitionID]; !ok || known != a {
			q.Partitions = append(q.Partitions, a)
			s.known[a.PartitionID] = a
		}
	}
	slices.SortFunc(q.Partitions, func(a, b RequestedPartition) int { return a.compare(b.PartitionID) })
}

// forget removes the partitions that are not in requested from the session, and lists them in q.
func (s *clientSession) forget(requested []RequestedPartition, q *LeaderFetch) {
	sent := make(map[PartitionID]struct{}, len(requested))
	for _, a := range requested {
		sent[a.PartitionID] = struct{}{}
	}
	for id := range s.known {
		if _, ok := sent[id]; !ok {
			q.Forgotten = append(q.Forgotten, id)
			delete(s.known, id)
		}
	}
}

// remove removes partitions from the session after amend, and lists those that it had in q.
func (s *clientSession) remove(ids []PartitionID, q *LeaderFetch) {
	for _, id := range ids {
		if _, ok := s.known[id]; ok {
			q.Forgotten = append(q.Forgotten, id)
			delete(s.known, id)
		}
	}
	slices.SortFunc(q.Forgotten, PartitionID.compare)
}

// handleResponse updates the session from a response and reports whether the response may be used. It may not if it has
// a session error, lacks partitions of a full fetch, or has partitions that were not requested.
func (s *clientSession) handleResponse(a *LeaderResponse) bool {
	known := func(p ResponsePartition) bool { _, ok := s.known[p.PartitionID]; return ok }
	foreign := slices.ContainsFunc(a.Partitions, func(p ResponsePartition) bool { return !known(p) })
	full := s.epoch == InitialEpoch
	switch {
	case a.Err != nil && full, foreign, full && len(a.Partitions) != len(s.known):
		s.restart(0)
		return false
	case a.Err != nil:
		s.restart(s.afterError(a.Err))
		return false
	case a.SessionID == 0: // the leader's session cache is full
		s.restart(0)
	case !full && a.SessionID != s.id:
		s.restart(0)
		return false
	default:
		s.id, s.epoch = a.SessionID, nextSessionEpoch(s.epoch)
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
		return 1
	}
	return epoch + 1
}
