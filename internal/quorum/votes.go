package quorum

import (
	"io"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// A voteRecorder is a transport that reports granted votes to the log.
type voteRecorder struct {
	raft.Transport
	log *metalog.Log
}

// RequestVote implements raft.Transport.
func (t voteRecorder) RequestVote(
	id raft.ServerID,
	target raft.ServerAddress,
	args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse,
) error {
	err := t.Transport.RequestVote(id, target, args, resp)
	if voter, addressErr := metalog.ParseAddress(target); err == nil && addressErr == nil && resp.Granted {
		t.log.RecordVote(args.Term, voter)
	}
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t voteRecorder) RequestPreVote(
	id raft.ServerID,
	target raft.ServerAddress,
	args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	if p, ok := t.Transport.(raft.WithPreVote); ok {
		return p.RequestPreVote(id, target, args, resp)
	}
	return errNoPeers
}

// Close implements raft.WithClose.
func (t voteRecorder) Close() error {
	if c, ok := t.Transport.(io.Closer); ok {
		return c.Close()
	}
	return nil
}
