package quorum

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// A voterLog adapts the log for a voter with peers. It returns a placeholder for the last entry of the snapshot,
// because a follower compares that entry's term when the next entry differs from the leader's. A leader never sends the
// placeholder, because it lacks the entry before it.
type voterLog struct {
	*metalog.Log
	q *Quorum
}

// GetLog implements raft.LogStore.
func (l voterLog) GetLog(index uint64, log *raft.Log) error {
	err := l.Log.GetLog(index, log)
	s := l.q.snapshots.Newest()
	endsSnapshot := index == s.Index && index > 1
	if errors.Is(err, raft.ErrLogNotFound) && endsSnapshot {
		*log = raft.Log{Index: index, Term: uint64(s.End.Epoch), Type: raft.LogNoop}
		return nil
	}
	readFailed := err != nil && !errors.Is(err, raft.ErrLogNotFound)
	if readFailed && l.q.link != nil {
		// raft would panic on a read error. Instead this node stops writing, sending and applying, and the broker shuts
		// down.
		l.q.store.Fail(err)
		l.q.link.Close()
		l.q.machine.setBroken(err)
		*log = raft.Log{Index: index, Type: raft.LogNoop}
		return nil
	}
	return err
}

// StoreLogs implements raft.LogStore. A leader whose log has failed, as on a full disk, resigns before raft steps
// down, so that the other voters need not wait for the fetch timeout.
func (l voterLog) StoreLogs(logs []*raft.Log) error {
	err := l.store(logs)
	q := l.q
	// An error that has not failed the store, such as a proposal of an earlier epoch, is no reason to resign.
	logFailed := err != nil && q.store.Err() != nil
	if logFailed && q.network != nil {
		<-q.network.ready // q.raft may not be set yet
		if q.raft.State() == raft.Leader && !q.log.IsOnlyVoter() {
			q.abdicate(err)
		}
	}
	return err
}

// store stores entries. The first entry of this node's own leadership is the only no-op without bytes.
func (l voterLog) store(logs []*raft.Log) error {
	if first := logs[0]; first.Type == raft.LogNoop && len(first.Data) == 0 {
		// quorum-state must name this leader before the log does. Kafka would otherwise win the same epoch again.
		if err := l.q.state.RecordElectionWon(int32(first.Term)); err != nil {
			return err
		}
	}
	return l.Log.StoreLogs(logs)
}
