package api

import (
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// isolatedTimeout limits how long a Produce request waits for replication while this broker is isolated.
const isolatedTimeout = time.Second

// errIsolated closes the connection of a producer. After an error code, most clients would request their metadata on the
// same connection, and this broker would name itself as the leader again.
const errIsolated = wire.UnavailableError("cannot replicate a Produce request because this broker reaches neither the controller nor its followers")

func (s *Server) isolated() bool { return s.Isolated != nil && s.Isolated() }

// limitedTimeout returns how long the request may wait for replication.
func (p *produceWork) limitedTimeout() time.Duration {
	if p.s.isolated() {
		return min(p.timeout, isolatedTimeout)
	}
	return p.timeout
}

// waitError returns the error to report for a wait that has failed with err, and sets wait.moved.
func (p *produceWork) waitError(wait *produceWait, err error) error {
	switch {
	case errors.Is(err, replica.ErrTimedOut) && p.s.isolated():
		return errIsolated
	case errors.Is(err, replica.ErrUnknownTopicOrPartition) && p.s.Replicas.TopicByID(wait.p.TopicID()) != nil:
		err = replica.ErrNotLeaderOrFollower // a reassignment has removed the replica
	}
	wait.moved = errors.Is(err, replica.ErrNotLeaderOrFollower)
	return err
}

// appendedTagsAt is the distance from the error code of an appended partition to its empty tag section in a flexible
// response. In between are three 64-bit fields, the empty list of record errors and the null message.
const appendedTagsAt = 2 + 3*8 + 1 + 1

// insertLeaders adds the current leader (KIP-951) to each partition that has moved or was prompted while the request was
// waiting, and rewrites the list of endpoints at the end of the response.
func (p *produceWork) insertLeaders(w *wire.Response) {
	old, copied := slices.Clone(w.At(0)[:p.tagsMark]), 0
	w.Rewind(0)
	for _, wait := range p.waits {
		if !wait.moved && !wait.prompted {
			continue
		}
		leader, epoch := p.leaderHint(nil, wait.p.TopicID(), wait.p.ID().Partition, wait.prompted)
		if leader < 0 {
			continue
		}
		at := wait.mark + appendedTagsAt
		w.Buf = append(append(w.Buf, old[copied:at]...), 1) // one tag
		w.Buf = appendLeaderTag(w.Buf, 0, leader, epoch)
		copied = at + 1
	}
	w.Buf = p.s.appendNodeEndpoints(append(w.Buf, old[copied:]...), p.leader, p.silent, p.listener)
}
