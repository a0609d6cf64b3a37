package metalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// quorumStateData is the content of quorum-state (Kafka schema QuorumStateData). Version 0 is for voters from the
// configuration, and version 1 for voters in the log.
type quorumStateData struct {
	ClusterID        *string   `json:"clusterId,omitempty"` // version 0, always empty
	LeaderID         int32     `json:"leaderId"`
	LeaderEpoch      int32     `json:"leaderEpoch"`
	VotedID          int32     `json:"votedId"`
	VotedDirectoryID *uuidText `json:"votedDirectoryId,omitempty"` // version 1
	AppliedOffset    *int64    `json:"appliedOffset,omitempty"`    // version 0, always 0
	CurrentVoters    []voterID `json:"currentVoters,omitempty"`    // version 0
	DataVersion      int16     `json:"data_version"`
}

func (d *quorumStateData) voters() (ids []int32) {
	for _, v := range d.CurrentVoters {
		ids = append(ids, v.VoterID)
	}
	return ids
}

// enterEpoch moves to an epoch in which no leader is known and no vote was given.
func (d *quorumStateData) enterEpoch(epoch int32) {
	d.LeaderEpoch = epoch
	d.LeaderID = NoNode
	d.VotedID = NoNode
}

type voterID struct {
	VoterID int32 `json:"voterId"`
}

type uuidText string

// NoNode is the node id that stands for no leader or no vote.
const NoNode = -1

// A QuorumState is the quorum-state file. It implements raft.StableStore, whose three keys map to the epoch and the
// vote. A known leader counts as this node's vote, because Kafka drops the vote once it knows the leader. All methods
// may be called concurrently.
//
// Epoch and vote are durable before raft responds to any request. The exception is a new epoch of the only voter: no
// other node hears of it, and it is written with the vote that follows at once.
type QuorumState struct {
	fs     vfs.FS
	path   string
	nodeID int32
	log    *Log // for the current voters
	fail   *failure
	found  quorumStateData // the file's content at startup; epoch 0 without a leader if it was missing

	// disconnect and mayStand are set by Attach. They are nil on a node that has no connections to other voters.
	disconnect func()
	mayStand   func() error

	newest atomic.Int32 // data.LeaderEpoch, for readers that must not wait for the disk
	vote   atomic.Int32 // see Vote

	// mu guards data, and is held while the file is written. newest and vote change only with data, in setLocked.
	//
	// Invariant: data.LeaderEpoch never decreases. SetUint64 rejects a lower epoch, and the caller of RecordLeader must
	// not pass one. data is also ahead of the file if the log had a later epoch at startup, or if writeEpochLocked has
	// hidden a write error.
	mu   sync.Mutex
	data quorumStateData // the file's content, except for a new epoch of the only voter
}

// The keys that raft uses.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// newQuorumState returns the state for a missing file. epoch is the last epoch in the log.
func newQuorumState(fsys vfs.FS, dir string, log *Log, epoch int32) *QuorumState {
	s := &QuorumState{
		fs:     fsys,
		path:   filepath.Join(dir, checkpoint.QuorumState),
		nodeID: log.nodeID,
		log:    log,
		fail:   log.fail,
	}
	s.found = quorumStateData{LeaderID: NoNode, VotedID: NoNode}
	s.setLocked(quorumStateData{LeaderID: NoNode, VotedID: NoNode, LeaderEpoch: epoch})
	s.fillVersion0()
	return s
}

// openQuorumState reads the file, which may be missing. epoch is the last epoch in the log, which overrides an older
// one in the file.
func openQuorumState(fsys vfs.FS, dir string, log *Log, epoch int32) (*QuorumState, error) {
	s := newQuorumState(fsys, dir, log, epoch)
	b, err := vfs.ReadFile(fsys, s.path, 1<<20)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return s, nil
	case err != nil:
		return nil, err
	}
	if s.found, err = parseQuorumState(b); err != nil {
		return nil, corruptFile(s.path, err)
	}
	data := s.found
	if data.LeaderEpoch < epoch {
		// With the older epoch, this node could be elected in an epoch that its log already has.
		data.enterEpoch(epoch)
	}
	s.setLocked(data)
	s.fillVersion0()
	return s, nil
}

// fillVersion0 sets the fields that only version 0 has.
func (s *QuorumState) fillVersion0() {
	if s.data.DataVersion == 0 {
		var empty string
		var zero int64
		s.data.ClusterID = &empty
		s.data.AppliedOffset = &zero
		s.data.CurrentVoters = nil
		for _, id := range idsOf(s.log.static) {
			s.data.CurrentVoters = append(s.data.CurrentVoters, voterID{id})
		}
	}
}

func parseQuorumState(b []byte) (d quorumStateData, err error) {
	d = quorumStateData{LeaderID: NoNode, VotedID: NoNode} // for fields that the file lacks
	if err := json.Unmarshal(b, &d); err != nil {
		return d, err
	}
	switch {
	case d.DataVersion < 0 || d.DataVersion > 1:
		return d, fmt.Errorf("data_version %d, want 0 or 1", d.DataVersion)
	case d.LeaderEpoch < 0 || d.LeaderID < NoNode || d.VotedID < NoNode:
		return d, fmt.Errorf("negative epoch %d, leader %d or vote %d", d.LeaderEpoch, d.LeaderID, d.VotedID)
	}
	return d, nil
}

// writeLocked replaces the file's content with data.
func (s *QuorumState) writeLocked(data quorumStateData) error {
	sharesDynamicQuorum := s.log.KRaftVersion() > 0 && !s.log.IsOnlyVoter()
	lacksStaticVoters := len(s.log.static.Servers) == 0 // Kafka rejects a version 0 file without voters
	if sharesDynamicQuorum || lacksStaticVoters {
		data.DataVersion = 1
		data.ClusterID = nil
		data.AppliedOffset = nil
		data.CurrentVoters = nil
	}
	if data.DataVersion == 1 {
		directory := uuidText(directoryIn(s.log.Voters(), data.VotedID).String())
		data.VotedDirectoryID = &directory
	}
	b, err := json.Marshal(data)
	if err != nil {
		return err
	}
	if err := s.fail.get(); err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(s.fs, s.path, b); err != nil {
		s.fail.set(err)
		return err
	}
	s.setLocked(data)
	return nil
}

// checkEpochLocked checks that a voter does not lower its epoch, which would let it vote in an epoch a second time. An
// observer may lower its epoch, when it follows voters that were restored.
func (s *QuorumState) checkEpochLocked(data quorumStateData) error {
	if data.LeaderEpoch < s.data.LeaderEpoch {
		return fmt.Errorf("%s: the epoch would fall from %d to %d", s.path, s.data.LeaderEpoch, data.LeaderEpoch)
	}
	return nil
}

// Attach supplies the hooks of a voter that has connections to other voters. disconnect must close those connections
// for good; see writeEpochLocked. An error from mayStand prevents this node's vote for itself. Call it before raft
// starts.
func (s *QuorumState) Attach(disconnect func(), mayStand func() error) {
	s.disconnect = disconnect
	s.mayStand = mayStand
}

// RecordLeader stores the leader that an observer follows.
func (s *QuorumState) RecordLeader(id, epoch int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := s.data
	data.enterEpoch(epoch)
	data.LeaderID = id
	return s.writeLocked(data)
}

// RecordElectionWon stores that this node leads the epoch. If Kafka found only the vote in the file, it would consider
// the election open and win the same epoch again.
func (s *QuorumState) RecordElectionWon(epoch int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := s.data
	if data.LeaderEpoch != epoch || data.VotedID != s.nodeID {
		return nil // a later epoch has begun, or the file already names the leader
	}
	data.LeaderID = s.nodeID
	data.VotedID = NoNode
	return s.writeLocked(data)
}

// voteLocked returns the node that has this node's vote in the current epoch.
func (s *QuorumState) voteLocked() int32 {
	if s.data.VotedID != NoNode {
		return s.data.VotedID
	}
	// Kafka drops the vote once it knows the leader. This node may have voted, so it must not vote for another node.
	return s.data.LeaderID
}

func (s *QuorumState) setLocked(data quorumStateData) {
	s.data = data
	s.newest.Store(data.LeaderEpoch)
	if data.LeaderID == s.nodeID {
		data.VotedID = s.nodeID // the file of a leader does not record its vote
	}
	s.vote.Store(data.VotedID)
}

// Vote returns the node that this node has voted for in the newest epoch, or NoNode. It does not wait for a write in
// progress.
func (s *QuorumState) Vote() int32 { return s.vote.Load() }

// Epoch returns the newest epoch. It does not wait for a write in progress.
func (s *QuorumState) Epoch() int32 { return s.newest.Load() }

// SetUint64 implements raft.StableStore.
func (s *QuorumState) SetUint64(key []byte, value uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	current := uint64(s.data.LeaderEpoch)
	isLaterEpoch := value > current && value < 1<<31 // an epoch has 31 bits, and a term 64
	switch {
	case string(key) == keyCurrentTerm && value == current:
		return nil // the vote of this epoch must stay
	case string(key) == keyCurrentTerm && isLaterEpoch:
		data := s.data
		data.enterEpoch(int32(value))
		if !s.log.IsOnlyVoter() {
			return s.writeEpochLocked(data)
		}
		// No other node hears of the epoch, and the vote that follows at once writes it.
		s.setLocked(data)
		return nil
	case string(key) == keyLastVoteTerm && value == current:
		return nil // LastVoteCand follows
	}
	return fmt.Errorf("quorum-state: raft cannot set %s to %d in epoch %d", key, value, s.data.LeaderEpoch)
}

// writeEpochLocked makes a new epoch durable. A write error is hidden from raft, which would panic. Instead this node
// is disconnected from the other voters, so that it sends nothing that depends on the epoch. The store has failed by
// then, which stops the broker.
func (s *QuorumState) writeEpochLocked(data quorumStateData) error {
	if invariant.Enabled() {
		invariant.Assert(s.checkEpochLocked(data))
	}
	err := s.writeLocked(data)
	if err == nil || s.disconnect == nil || s.fail.get() == nil {
		// An error may be hidden only if this node can be disconnected, and if the failed store stops the broker.
		return err
	}
	s.disconnect()
	s.setLocked(data)
	return nil
}

// GetUint64 implements raft.StableStore.
func (s *QuorumState) GetUint64(key []byte) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch string(key) {
	case keyCurrentTerm:
		return uint64(s.data.LeaderEpoch), nil
	case keyLastVoteTerm:
		if s.voteLocked() != NoNode {
			return uint64(s.data.LeaderEpoch), nil
		}
		return 0, nil
	}
	return 0, fmt.Errorf("quorum-state: raft requested the unknown key %s", key)
}

// Set implements raft.StableStore. The only voter becomes the leader by voting for itself.
func (s *QuorumState) Set(key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, err := ParseAddress(raft.ServerAddress(value))
	if string(key) != keyLastVoteCand || err != nil {
		return fmt.Errorf("quorum-state: raft cannot set %s to %q", key, value)
	}
	// raft cannot count its own vote unless this call succeeds, so an error keeps the node from standing.
	if id == s.nodeID && s.mayStand != nil {
		if err := s.mayStand(); err != nil {
			return err
		}
	}
	if id == s.voteLocked() {
		return nil // a repeated vote, which must not erase a known leader
	}
	data := s.data
	data.VotedID = id
	data.LeaderID = NoNode
	if id == s.nodeID && s.log.IsOnlyVoter() {
		// The election is won, and storing that now saves RecordElectionWon a second write.
		data.VotedID = NoNode
		data.LeaderID = id
	}
	return s.writeLocked(data)
}

// Get implements raft.StableStore.
func (s *QuorumState) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if vote := s.voteLocked(); string(key) == keyLastVoteCand && vote != NoNode {
		return []byte(AddressOf(vote)), nil
	}
	return nil, nil
}

// AddressOf returns raft's address for a node, which is its node id.
func AddressOf(nodeID int32) raft.ServerAddress {
	return raft.ServerAddress(strconv.Itoa(int(nodeID)))
}

// ParseAddress is the inverse of AddressOf.
func ParseAddress(a raft.ServerAddress) (nodeID int32, err error) {
	n, err := strconv.ParseInt(string(a), 10, 32)
	return int32(n), err
}
