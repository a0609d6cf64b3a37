package quorum

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// errNoPeers is the error of any request from a standalone node to another voter.
var errNoPeers = errors.New("a standalone node has no other voters")

// A standaloneTransport is the transport of a standalone node. It has no connections.
type standaloneTransport struct {
	addr     raft.ServerAddress
	requests chan raft.RPC
}

func newStandaloneTransport(addr raft.ServerAddress) *standaloneTransport {
	return &standaloneTransport{addr: addr, requests: make(chan raft.RPC, 1)}
}

// electNow starts an election without waiting for the election timer, by sending the request of a leadership transfer.
// The only voter wins at once.
func (t *standaloneTransport) electNow(id raft.ServerID) {
	t.requests <- raft.RPC{
		Command: &raft.TimeoutNowRequest{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(t.addr)},
		RespChan: make(chan raft.RPCResponse, 1),
	}
}

// Consumer implements raft.Transport.
func (t *standaloneTransport) Consumer() <-chan raft.RPC { return t.requests }

// LocalAddr implements raft.Transport.
func (t *standaloneTransport) LocalAddr() raft.ServerAddress { return t.addr }

// AppendEntriesPipeline implements raft.Transport.
func (t *standaloneTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, errNoPeers
}

// AppendEntries implements raft.Transport.
func (t *standaloneTransport) AppendEntries(
	raft.ServerID,
	raft.ServerAddress,
	*raft.AppendEntriesRequest,
	*raft.AppendEntriesResponse,
) error {
	return errNoPeers
}

// RequestVote implements raft.Transport.
func (t *standaloneTransport) RequestVote(
	raft.ServerID,
	raft.ServerAddress,
	*raft.RequestVoteRequest,
	*raft.RequestVoteResponse,
) error {
	return errNoPeers
}

// RequestPreVote implements raft.WithPreVote.
func (t *standaloneTransport) RequestPreVote(
	raft.ServerID,
	raft.ServerAddress,
	*raft.RequestPreVoteRequest,
	*raft.RequestPreVoteResponse,
) error {
	return errNoPeers
}

// InstallSnapshot implements raft.Transport.
func (t *standaloneTransport) InstallSnapshot(
	raft.ServerID,
	raft.ServerAddress,
	*raft.InstallSnapshotRequest,
	*raft.InstallSnapshotResponse,
	io.Reader,
) error {
	return errNoPeers
}

// EncodePeer implements raft.Transport.
func (t *standaloneTransport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(addr)
}

// DecodePeer implements raft.Transport.
func (t *standaloneTransport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport.
func (t *standaloneTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// TimeoutNow implements raft.Transport.
func (t *standaloneTransport) TimeoutNow(
	raft.ServerID,
	raft.ServerAddress,
	*raft.TimeoutNowRequest,
	*raft.TimeoutNowResponse,
) error {
	return errNoPeers
}
