package quorum

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// Shutdown is Close with a limit on the waits for other voters, which otherwise depend on the quorum's timeouts.
// Proposals in flight and the transfer of the leadership get half of the time until ctx's deadline. The rest is for the
// disk.
func (q *Quorum) Shutdown(ctx context.Context) error {
	hasVoters := q.network != nil && q.raft != nil
	if deadline, ok := ctx.Deadline(); ok && hasVoters {
		defer time.AfterFunc(time.Until(deadline)/2, q.abandonVoters).Stop()
	}
	return q.Close()
}

// abandonVoters ends all waits for other voters. A heartbeat without a sender makes a leader step down, which fails its
// uncommitted proposals as the end of its lease would. raft's Shutdown could leave them waiting forever.
func (q *Quorum) abandonVoters() {
	if q.raft.State() == raft.Leader {
		q.network.call(&raft.AppendEntriesRequest{
			ProtocolVersion: raft.ProtocolVersionMax,
			Term:            q.raft.CurrentTerm(),
		})
	}
	q.link.Close()
}
