package quorum

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// A raft index has a meaning only on one voter, because Kafka stores none and each voter counts from the start of its
// own log. Every request that refers to an entry therefore also carries the entry's position, which is its end offset
// and epoch. This file adds the positions, and translate.go converts them to the receiver's indexes
// (docs/decisions/0001).
//
// raft's messages cannot be extended, so a position follows the sender's address in one of their fields.
//
//	AppendEntriesRequest.Leader    the entry before the first one in the request, followed by the leader's ancestry
//	AppendEntriesResponse.Addr     where the follower's log may still match, if it lacks that entry
//	InstallSnapshotRequest.Leader  the end of the snapshot
//	RequestVoteRequest.Candidate   the end of the candidate's log
//	RequestPreVoteRequest.Addr     the same

const (
	positionSeparator = '@'
	positionSize      = 8 + 4
)

// joinPosition returns a copy of address that is followed by a position.
func joinPosition(address []byte, at OffsetAndEpoch) []byte {
	b := append(slices.Clip(address), positionSeparator)
	b = binary.BigEndian.AppendUint64(b, uint64(at.Offset))
	return binary.BigEndian.AppendUint32(b, uint32(at.Epoch))
}

// splitPosition is the inverse of joinPosition. ok is false if the field has no position.
func splitPosition(field []byte) (address []byte, at OffsetAndEpoch, ok bool) {
	address, b, _ := bytes.Cut(field, []byte{positionSeparator})
	if len(b) < positionSize {
		return field, at, false
	}
	at.Offset = int64(binary.BigEndian.Uint64(b))
	at.Epoch = int32(binary.BigEndian.Uint32(b[8:]))
	return address, at, true
}

// ancestryIn returns the ancestry that follows the position in a field, if any.
func ancestryIn(field []byte) metalog.Ancestry {
	_, b, _ := bytes.Cut(field, []byte{positionSeparator})
	return metalog.DecodeAncestry(b[min(len(b), positionSize):])
}

// positionOf returns the position of an entry in the log or at the end of the snapshot.
func (q *Quorum) positionOf(index, term uint64) (OffsetAndEpoch, error) {
	at, ok := q.log.EndOf(index)
	if index == 0 {
		return at, nil // the position before the first entry
	}
	if !ok {
		s := q.snapshots.Newest()
		at = s.End
		ok = s.Index == index
	}
	// With another term, the entry has been replaced since raft built the request.
	if !ok || uint64(at.Epoch) != term {
		return at, fmt.Errorf("entry %d of epoch %d: %w", index, term, raft.ErrLogNotFound)
	}
	return at, nil
}

// candidatePosition returns the position of the entry that raft regards as its last. After a received snapshot has
// replaced that entry, the log ends with the snapshot.
func (q *Quorum) candidatePosition(index, term uint64) OffsetAndEpoch {
	at, err := q.positionOf(index, term)
	if err != nil {
		return q.snapshots.Newest().End
	}
	return at
}

// sendAppend sends a request with its position. If the follower reports where its log may match, resp.LastLog is set to
// this node's index of that entry.
func (q *Quorum) sendAppend(
	t *raft.NetworkTransport,
	target raft.ServerAddress,
	req raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	if !isHeartbeat(&req) {
		at, err := q.positionOf(req.PrevLogEntry, req.PrevLogTerm)
		if err != nil {
			return err
		}
		//lint:ignore SA1019 raft no longer reads this field, so it carries gregor's position
		req.Leader = append(joinPosition(req.Addr, at), q.log.Ancestry().Since(at.Epoch).Encode()...)
	}
	if err := t.AppendEntries(raft.ServerID(target), target, &req, resp); err != nil {
		return q.stopIfReplaced(target, err)
	}
	if _, at, ok := splitPosition(resp.Addr); ok {
		resp.LastLog = q.resumeAfter(at)
	}
	return nil
}

// resumeAfter returns the index of the last entry that a log with the given end can share with this one. It returns 0,
// which selects the snapshot, if that entry is no longer here.
func (q *Quorum) resumeAfter(end OffsetAndEpoch) uint64 {
	offset := min(end.Offset, q.log.EndOfEpoch(end.Epoch, q.snapshots.Newest().End).Offset)
	index, _ := q.log.IndexUpTo(offset)
	return index
}

// positionSnapshot adds its position to a request.
func (q *Quorum) positionSnapshot(req *raft.InstallSnapshotRequest) error {
	at, err := q.positionOf(req.LastLogIndex, req.LastLogTerm)
	req.Leader = joinPosition(req.Addr, at)
	return err
}

// positionVote returns a copy of a request, with its position.
func (q *Quorum) positionVote(req raft.RequestVoteRequest) *raft.RequestVoteRequest {
	//lint:ignore SA1019 raft no longer reads this field, so it carries gregor's position
	req.Candidate = joinPosition(req.Addr, q.candidatePosition(req.LastLogIndex, req.LastLogTerm))
	return &req
}

// positionPreVote returns a copy of a request, with its position.
func (q *Quorum) positionPreVote(req raft.RequestPreVoteRequest) *raft.RequestPreVoteRequest {
	req.Addr = joinPosition(req.Addr, q.candidatePosition(req.LastLogIndex, req.LastLogTerm))
	return &req
}
